package visit

import (
	"cmp"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
)

// reconcile plans a table, and journals its status if that has changed. Before any task is ordered, the table is inspected
// for what could make it harmful. For a table whose newest manifest is damaged, it returns both that error and a plan.
func (v *Visit) reconcile() (*planner.Plan, error) {
	previous := v.Cache
	if v.events.Ended == RewindingJob {
		v.forget()
	}
	if v.forJob || !v.CatchUp.IsZero() {
		v.shareListing()
	}
	err := v.open()
	if lance.CodeOf(err) == lance.ManifestDamaged {
		return v.reconcileUnopened(err)
	}
	if lance.Deleted(err) {
		_ = v.env.NoteGone(v.ctx, v.Target.TableKey(), v.Input.Record) // else the sweep does
	}
	if err != nil {
		return nil, err
	}
	plan := v.weighKept(v.planUnderHolds(v.plan))
	due := planner.Candidates(plan.Tasks, v.ReadAt)
	files := v.auditDue(len(due) > 0)
	v.indexSum = checksumOf(v.Input.Manifest.Indexes)
	history := v.splitDue(plan, previous) || v.historyDue(plan, due) || v.writerDue(plan, files) || v.upsertsDue(plan) || v.rollbackDue(plan)
	if files || history {
		v.forJob = v.forJob || len(due) > 0 && v.inspected.IsZero()
		if err := v.inspect(files, history); err != nil {
			return nil, err
		}
		if files && !v.pinsDue() {
			v.readPins()
		}
		plan = v.weighKept(v.plan())
	}
	v.noticeOthers(previous, plan)
	plan.Remember(v.toRemember(plan))
	if err := v.store(plan, due); err != nil {
		return nil, err
	}
	return &plan, nil
}

func (v *Visit) reconcileUnopened(damaged error) (*planner.Plan, error) {
	plan := v.planUnderHolds(func() planner.Plan { return v.planUnopened(damaged) })
	if plan.Transition {
		v.revision = plan.Status.Rev()
		if err := v.env.Note(v.ctx, v.Target.TableKey(), job.NoteTable{Status: plan.Status}); err != nil {
			return nil, err
		}
	}
	return &plan, withCure(damaged, plan)
}

// withCure gives the error of a table that does not open its next step, with what is known of the damage.
func withCure(damaged error, plan planner.Plan) error {
	cured := &lance.Error{Code: lance.ManifestDamaged, Reason: damaged.Error(), Step: plan.Blocked.Step}
	if known := plan.Blocked.Detail; known != "" {
		cured.Reason += "; " + known
	}
	return cured
}

// Failure says why a table could not be read, and what to do.
func Failure(err error) reason.Reason {
	why := report.ReasonOf(err)
	return why.Then(lance.NextOf(err).Or(why.Step))
}

// forget drops what was cached of the table's versions, whose numbers will be used again.
func (v *Visit) forget() {
	v.Cache = Cache{Evidence: planner.Evidence{ChangedAt: v.ChangedAt}, HoldFiles: v.HoldFiles}
}

// open reads the status, and then the manifest. In this order, a job that ends in between shows in the revision.
func (v *Visit) open() (err error) {
	in := &v.Input
	*in = planner.Input{Table: v.Target.FullName(v.policy.Catalogs), Rule: v.Rule, Settings: v.policy.Settings, DeletionPause: v.policy.DeletionPause}
	in.SettingsChanged = times.Millis(v.env.settingsChanged.Load())
	v.env.State.Read(func(l *job.Live) { in.Usage = l.Observed().Of(in.Table) })
	v.Rule = in.Usage.Into(v.Rule)
	in.Rule = v.Rule
	if in.Record, err = v.env.State.TableRecord(v.Target.TableKey()); err != nil {
		return err
	}
	in.Status = in.Record.PlannerStatus()
	if v.loop != nil && v.Target.Name != "" {
		if in.Status, err = v.loop.lineages.inherit(v.env, v.Target.TableKey(), in.Status); err != nil {
			return err
		}
	}
	v.revision = in.Status.Rev()
	in.Manifest, err = v.Manifest()
	if err != nil {
		return err
	}
	pinned := in.Record.Last(mutation.Pin).Time().After(v.ReadAt)
	v.take(in.Manifest)
	if pinned || v.pinsDue() {
		v.readPins()
	}
	return v.supplement()
}

// take notes which version was read.
func (v *Visit) take(d *lance.Dataset) {
	now := v.env.Now()
	if d.Version < v.Version || d.Version == v.Version && !d.Stored.Equal(v.stored) { // it was created again
		v.forget()
	}
	if d.Timestamp.Before(now) && !d.Timestamp.Before(v.Written) {
		v.Written = d.Timestamp
	} else if v.Version != d.Version { // the writer's clock is ahead, or behind that of an earlier commit
		v.Written = times.Earlier(cmp.Or(d.Stored, now), now)
	}
	v.OnlyVersion = v.OnlyVersion && v.Version == d.Version
	v.CatalogChanged = v.policy.Catalog(v.Target.Catalog).UpdatedAt
	v.Mismatch = mismatchOf(v.Rule, d)
	v.Version = d.Version
	v.scheme = d.NamingScheme
	v.stored = d.Stored
	v.ReadAt = now
	v.restored = false
}

func (v *Visit) plan() planner.Plan { return planner.For(v.planInput()) }

func (v *Visit) planUnopened(damaged error) planner.Plan {
	v.forget()
	v.ReadAt = v.env.Now()
	v.CatalogChanged = v.policy.Catalog(v.Target.Catalog).UpdatedAt
	return planner.ForUnopened(v.planInput(), damaged.Error())
}

func (v *Visit) planInput() planner.Input {
	v.fleet.Tell(&v.Evidence)
	v.Input.Evidence = v.Evidence
	v.Input.Lot = pace.Lot(v.Target.Locator, v.Tables, v.ReadAt)
	v.Input.Now = v.ReadAt
	v.Input.Holds = v.policy.HoldsOn(v.Target).With(v.HoldFiles)
	v.Input.Level = v.policy.Level
	v.Input.CatchUp = v.CatchUp
	v.Input.Asked = rule.AskedFor(v.Asked, v.Input.Table)
	return v.Input
}

// store journals a transition. While an optimize is under way it waits: the job's end credits the indexes with their rows,
// and must find them as they were.
func (v *Visit) store(plan planner.Plan, due []planner.Task) error {
	var note job.NoteTable
	if facts := v.Input.Record.SafetyFacts(); v.inspected.Equal(v.Began) {
		note.Writers = v.History.Recent(facts.Writers, v.ReadAt)
		note.SetWriters = !facts.Remembers(note.Writers)
		// Cleanup removes the versions that tell of the builds. A running optimize may look like one.
		if !slices.Equal(facts.AppBuilds, plan.AppBuilds) && !v.optimizing() {
			note.SetAppBuilds = true
			note.AppBuilds = plan.AppBuilds
		}
	}
	deferred := plan.Transition && v.optimizing()
	if plan.Transition && !deferred {
		note.Status = plan.Status
		v.revision = plan.Status.Rev()
	}
	if !deferred {
		v.ChangedAt = v.Began
	}
	if p := v.point(plan.Report); v.worthKeeping(p, note.Status != nil, due) {
		note.Point = &p
	}
	if note.Status == nil && !note.SetWriters && !note.SetAppBuilds && note.Point == nil {
		return nil
	}
	return v.env.Note(v.ctx, v.Target.TableKey(), note)
}

func (v *Visit) optimizing() (found bool) {
	v.env.State.Read(func(l *job.Live) {
		key := v.Target.TableKey()
		found = l.UnresolvedAtTable(key) > 0 && slices.ContainsFunc(l.Running(), func(r *job.Record) bool {
			return r.Spec.Mutation == mutation.Optimize && r.HoldsSlot() && r.Target.TableKey() == key
		})
	})
	return found
}

// toRemember returns what the journal is to remember of a plan.
func (v *Visit) toRemember(plan planner.Plan) (seen job.LastSeen) {
	seen.Name = safetext.Cut(v.Target.Name, safetext.MaxName)
	for _, x := range cmp.Or(plan.Status, &job.PlannerStatus{}).Indexes {
		if slices.Contains(plan.AppManaged, x.Name) && len(seen.AppManaged) < job.MaxAppManaged {
			seen.AppManaged = append(seen.AppManaged, x.Name)
		}
	}
	t := report.Table{Outlook: report.OutlookOf(plan)}
	for _, trouble := range t.Troubles(v.ReadAt) {
		if trouble.Condition == report.Attention {
			seen.Troubles = append(seen.Troubles, trouble.Code)
		}
	}
	slices.Sort(seen.Troubles)
	return seen
}
