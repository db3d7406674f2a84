package visit

import (
	"cmp"
	"context"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

const (
	// inspectEvery is how old the listing of a table's files, and its history, may be when a task is ordered.
	inspectEvery = 24 * time.Hour
	// youngVersion is an age at which no sensible cleanup removes a version.
	youngVersion = time.Hour
	// verifyMargin is how long before its end a verification may have listed the versions.
	verifyMargin = time.Hour
)

// historyDue reports whether to read who wrote the table. Between two readings, admission finds a new old writer.
func (v *Visit) historyDue(plan planner.Plan, due []planner.Task) bool {
	d, facts := v.Input.Manifest, v.Input.Record.SafetyFacts()
	replaced := slices.ContainsFunc(facts.Writers, func(w job.Writer) bool { // perhaps, by a newer one
		return d.Timestamp.After(w.At.Time()) && v.Began.Sub(w.At.Time()) >= job.WriterMemory
	})
	vanished := slices.ContainsFunc(facts.Creations, func(c job.Creation) bool { // by an overwrite, or not
		_, there, _ := d.FindIndex(c.Key)
		return !there
	})
	builds := slices.ContainsFunc(due, func(c planner.Task) bool { return c.Mutation.Builds() || c.Mutation == mutation.Drop })
	waiting := len(due) > 0 || len(plan.AppManaged) > 0 && d.Version != v.History.Version
	return replaced || vanished || builds || waiting && v.Began.Sub(v.inspected) >= inspectEvery || len(due) > 0 && v.indexReplaced()
}

// writerDue reports whether to read who wrote last: to confirm a lock-out, or to look for one beside an audit.
func (v *Visit) writerDue(plan planner.Plan, audit bool) bool {
	d := v.Input.Manifest
	if health.NeedsRepair(plan.Problems) {
		return d.Version != v.History.Version
	}
	return audit && v.History.Version == 0 && d.HasNewFlags()
}

// upsertsDue reports whether to look for upserts that have rewritten columns. A manifest shows those only until a compaction.
func (v *Visit) upsertsDue(plan planner.Plan) bool {
	d := v.Input.Manifest
	return plan.IndexesKey && d.Version != v.History.Version && (v.History.Version == 0 || d.DeadColumns)
}

// splitDue reports whether to look for an old application's optimize() of an index that must keep its partitions. The versions of
// its segments do not show that, and a cleanup may remove the evidence.
func (v *Visit) splitDue(plan planner.Plan, previous Cache) bool {
	if plan.Status == nil || previous.Version == v.Input.Manifest.Version || previous.indexSum == v.indexSum {
		return false
	}
	isUnsplit := func(x job.IndexStatus) bool { return x.Quality.IsUnsplit() }
	return v.Input.Manifest.Writer.Before(inspect.HeedsPartitionSize) && slices.ContainsFunc(plan.Status.Indexes, isUnsplit)
}

func checksumOf(segments []lance.Index) (sum uint32) {
	for _, x := range segments {
		sum += crc32.ChecksumIEEE([]byte(x.UUID))
	}
	return sum
}

// rollbackDue reports whether to look for a restore(), which may have discarded the version in which a job has found something wrong.
func (v *Visit) rollbackDue(plan planner.Plan) bool {
	if plan.Status == nil || v.Input.Manifest.Version == v.History.Version {
		return false
	}
	isAlarm := func(p health.Problem) bool { return slices.Contains(foundByJobs, p.Code) }
	hasFailed := func(b job.Backoff) bool { return !b.Declined() && !b.Postponed() }
	return plan.Blocked.Code == reason.TableDamaged || slices.ContainsFunc(plan.Problems, isAlarm) || slices.ContainsFunc(plan.Status.Backoffs, hasFailed)
}

// foundByJobs are the problems that no manifest shows.
var foundByJobs = []reason.Code{reason.IndexWrong, reason.IndexUnsafe, reason.IndexSlowsWrites, reason.RecallLow, reason.RecallPoor}

// indexReplaced reports whether all segments of an index are newer than the history that was read.
func (v *Visit) indexReplaced() bool {
	all := v.Input.Manifest.Indexes
	return slices.ContainsFunc(all, func(x lance.Index) bool {
		return !slices.ContainsFunc(all, func(s lance.Index) bool { return s.Name == x.Name && s.DatasetVersion < v.History.Version })
	})
}

// inspect lists the table's files, or reads its history, or both.
func (v *Visit) inspect(files, history bool) (err error) {
	if files {
		v.shareListing()
		v.Loss, err = paid(v, func(ctx context.Context) (inspect.Loss, error) { return v.env.Tables.Missing(ctx, v.Target) })
		v.Audited = v.Began
		v.unused = v.Loss.Unused
		if d := v.Input.Manifest; d != nil && d.UnsizedRows() > 0 {
			v.UnsizedRowBytes = float64(v.Loss.Unsized) / float64(d.UnsizedRows())
		}
	}
	if history && err == nil {
		v.History, err = paid(v, func(ctx context.Context) (inspect.History, error) { return v.env.Tables.History(ctx, v.Target) })
		v.inspected = v.Began
	}
	if err == nil && !files && v.Loss.String() != "" && v.History.Rollbacks.Last().Time().After(v.Audited) {
		return v.inspect(true, false) // only a discarded version may need those files
	}
	return err
}

// supplement finds out what a plan needs and no manifest says.
func (v *Visit) supplement() (err error) {
	v.readSegments()
	v.noteSpared()
	if err := v.findLateDelete(); err != nil {
		return err
	}
	if err := v.noteUnnamedBuilds(); err != nil {
		return err
	}
	if v.Input.Record.Last(mutation.Cleanup) != 0 {
		v.OnlyVersion = false
		return nil
	}
	// The first cleanup and the first verification count from version 1.
	awaitsFirst := v.Rule.Allows(mutation.Cleanup) || v.Input.Status == nil || v.Input.Status.Integrity.ReadAt == 0
	if v.Version <= 1 || !v.FirstWritten.IsZero() || v.OnlyVersion || !awaitsFirst {
		return nil
	}
	v.FirstWritten, err = paid(v, func(ctx context.Context) (time.Time, error) { // a copy changes the time of its file
		return v.env.Tables.Committed(ctx, v.Target, 1, v.scheme)
	})
	if err != nil || !v.FirstWritten.IsZero() {
		return err
	}
	before, err := v.written(v.Version - 1)
	v.OnlyVersion = before.IsZero()
	return err
}

// findLateDelete reads the versions that are new since the last reading, or else since the last verification.
func (v *Visit) findLateDelete() error {
	d := v.Input.Manifest
	if v.loop == nil || d.Version == v.searched {
		return nil
	}
	since := inspect.Since{Version: v.searched}
	if verified := v.Input.Status.Clone().Integrity.Last.At; verified != 0 {
		since.At = verified.Time().Add(-verifyMargin)
	}
	v.Compacted = d.HasLostFragments()
	if v.Compacted && (since.Version > 0 || !d.Stored.Before(since.At)) {
		found, err := paid(v, func(ctx context.Context) (string, error) { return v.env.Tables.LateDelete(ctx, v.Target, d, since) })
		if err != nil {
			return err
		}
		v.LateDelete = cmp.Or(found, v.LateDelete)
	}
	v.searched = d.Version
	return nil
}

// noteUnnamedBuilds reads the jobs that tell who has wanted the table's indexes, until the status has that.
func (v *Visit) noteUnnamedBuilds() error {
	v.UnnamedBuilds = nil
	for _, st := range cmp.Or(v.Input.Status, &job.PlannerStatus{}).Indexes {
		id := planner.AuthorEvidence(st)
		if id == 0 {
			continue
		}
		build, err := v.env.State.Job(id)
		if err != nil {
			return err
		}
		if build.BuiltUnnamed() {
			v.UnnamedBuilds = append(v.UnnamedBuilds, id)
		}
	}
	return nil
}

// noteSpared finds the oldest open job that needs an old version. A cleanup may outlast that job, so it still counts in the
// first reading after both have ended.
func (v *Visit) noteSpared() {
	var admitted time.Time
	cleaning := false
	v.env.State.Read(func(l *job.Live) {
		key := v.Target.TableKey()
		if l.UnresolvedAtTable(key) == 0 {
			return
		}
		for _, r := range l.Jobs() { // the oldest first
			switch {
			case r.State.Terminal() || r.Target.TableKey() != key:
			case r.Spec.Mutation == mutation.Cleanup:
				cleaning = true
			case r.Snapshot.DatasetVersion < v.Version:
				admitted = cmp.Or(admitted, r.CreatedAt.Time())
			}
		}
	})
	v.SparedSince = cmp.Or(v.spared, admitted)
	v.spared = admitted
	if cleaning {
		v.spared = v.SparedSince
	}
}

// readSegments fills in what old writers leave out of the manifest: the sizes of index segments for the space budget, and
// the definitions of the vector indexes that a rule may have to bring back. What fails is tried with the next reading.
func (v *Visit) readSegments() {
	d, known := v.Input.Manifest, v.segments
	segments := map[string]segment{}
	charged := len(v.Input.Status.Clone().Charges) > 0
	for i := range d.Indexes {
		x := &d.Indexes[i]
		s := known[x.UUID]
		if x.Bytes == lance.BytesUnknown && charged {
			if s.bytes == 0 {
				s.bytes, _ = paid(v, func(ctx context.Context) (int64, error) { return v.env.Tables.SegmentBytes(ctx, v.Target, x.UUID) })
			}
			if s.bytes > 0 {
				x.Bytes = s.bytes
			}
		}
		if d.Definitions[x.Name].Set == nil && (x.Vector() || x.TypeURL == "") && len(v.Rule.Indexes)+len(v.Rule.Learned) > 0 {
			if s.definition == nil {
				s.definition = v.definition(x.UUID)
			}
			if s.definition != nil {
				d.Define(x.Name, *s.definition)
			}
		}
		if s != (segment{}) {
			segments[x.UUID] = s
		}
	}
	v.segments = segments
}

func (v *Visit) definition(uuid string) *lance.Definition {
	x, err := paid(v, func(ctx context.Context) (lance.Definition, error) {
		return v.env.Tables.VectorDefinition(ctx, v.Target, uuid)
	})
	if err != nil {
		return nil
	}
	return &x
}

// noticeOthers sees what no job has done: somebody else maintains the table, too. That does no harm.
func (v *Visit) noticeOthers(previous Cache, plan planner.Plan) {
	if previous.Version == 0 || v.events.Ended != NoJob || v.hasJobs() {
		return
	}
	before, now := v.before.Report, plan.Report
	for _, was := range before.Indexes {
		if plan.Status.Clone().Index(was.Name) == nil && len(now.Indexes) < job.MaxIndexStatuses {
			v.note("removed index " + was.Name + ", which comes back only if the rule names its column")
		}
	}
	if previous.Version >= v.Version {
		return
	}
	for _, x := range now.Indexes {
		if slices.ContainsFunc(before.Indexes, func(was health.IndexHealth) bool {
			return was.Name == x.Name && x.Coverage != nil && was.Coverage != nil && x.Coverage.Fragments > was.Coverage.Fragments
		}) {
			v.note("optimizes its indexes")
		}
	}
	if now.Fragments < before.Fragments-1 && float64(now.Rows) > 0.9*float64(before.Rows) {
		v.note("compacts it")
	}
	if v.ReadAt.Sub(v.polled) < youngVersion && v.ReadAt.Sub(v.Input.Record.Last(mutation.Cleanup).Time()) > 2*youngVersion {
		if at, err := v.written(previous.Version); err == nil && at.IsZero() {
			v.note("removes versions that are less than an hour old, which can make jobs fail")
		}
	}
}

// note remembers the last few things that somebody else did.
func (v *Visit) note(what string) {
	const most = 16
	others := map[string]time.Time{}
	maps.Copy(others, v.Others)
	v.Others = others
	maps.DeleteFunc(v.Others, func(_ string, at time.Time) bool { return v.ReadAt.Sub(at) > KeepGone })
	if _, again := v.Others[what]; again || len(v.Others) < most {
		v.Others[what] = v.ReadAt
	}
}

func (v *Visit) hasJobs() (found bool) {
	v.env.State.Read(func(l *job.Live) { found = l.UnresolvedAtTable(v.Target.TableKey()) > 0 })
	return found
}
