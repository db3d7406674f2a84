package planner

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/application"
	"github.com/lancemaster/lancemaster/internal/job/lease"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
)

// Input is all that a plan depends on.
type Input struct {
	Table    string             // as commands name it
	Rule     *rule.Rule         // with what was learned
	Usage    *usage.Table       // may be nil
	Manifest *lance.Dataset     // as a reader that is Whole returns it
	Record   *job.TableRecord   // may be nil
	Status   *job.PlannerStatus // may be nil
	Evidence
	Settings settings.Settings
	Hold     job.DeletionHold
	Leases   lease.Leases // the holds of batch jobs on the table
	Now      time.Time
	// SettingsChanged ends the backoffs of tasks that admission has refused, since a setting may have been the cause.
	SettingsChanged times.Millis
}

// Evidence is what is known of a table beside its manifest and its status. The zero value says that nothing is.
type Evidence struct {
	History inspect.History
	Loss    inspect.Loss
	// Audited is when the files were last listed, which has found Loss.
	Audited time.Time
	// Written stands in for the manifest's timestamp, as the writer's clock may be ahead.
	Written time.Time
	// ChangedAt is the earliest time at which rows can have come that the status does not know of.
	ChangedAt time.Time
	// FirstWritten is when version 1 was written, if it is there. OnlyVersion says that there is no old version at all.
	FirstWritten time.Time
	OnlyVersion  bool
	// Retained stands in for job.SafetyFacts.RetainedSince until the journal has that.
	Retained time.Time
	// CatalogChanged ends backoffs as a change of the rule does, since new credentials may help.
	CatalogChanged times.Millis
	// StoredBytes are those of all of the table's files, if somebody has counted them.
	StoredBytes int64
	// UnsizedRowBytes is what a row took in fragments without a noted size, when the files were last listed.
	UnsizedRowBytes float64
	// SparedSince is when the oldest job was admitted for which a cleanup spares versions, or zero.
	SparedSince time.Time
	// UnnamedBuilds are those of the jobs that AuthorEvidence names which have built an index that nobody had named.
	UnnamedBuilds []job.ID
	// LateDelete is the transaction file of the last commit that was seen to delete from a fragment that was gone.
	LateDelete string
	// NoChecks says that there are workers, and none of them measures indexes.
	NoChecks bool
	// NoVerify is the same for verifying and repairing tables.
	NoVerify bool
	// CatchUp is when somebody asked for all that is pending, or zero. Then each task that only waits for its turn is due, once.
	CatchUp time.Time
	// Asked is what that caller itself says of deletions.
	Asked rule.Asked
}

// Plan is how a table is, and what it needs.
type Plan struct {
	Usage    *usage.Table // that of the input
	Leases   lease.Leases // likewise
	Report   health.Report
	Problems []health.Problem // the worst first
	Quality  []IndexQuality
	// Tasks are in the order in which to do them: what is compacted first is indexed only once.
	Tasks        []Chore
	Blocked      reason.Reason // what is damaged or needs a newer Lance; most work stops until a person has acted
	TooNew       reason.Reason // Blocked, unless damage comes first
	Damage       reason.Reason // Blocked, if a verification has found it
	OldestReader readers.LanceVersion
	NewerWriter  readers.LanceVersion // the application's, if the table can be maintained although that is newer than the workers'
	// VerifyAt is when the next routine verification is due, or zero. It is among the tasks only from then on.
	VerifyAt time.Time
	Erasure  Deadline
	// Indexable means that a new vector index would not be refused: the table is whole, and some type is safe for its application.
	Indexable bool
	// IndexesKey means that upserts may use an index of ours, so the history matters.
	IndexesKey bool
	// Application is the one that the table's columns show, or the zero value.
	Application application.Application
	Engine      readers.Engine // that writes the table, if one is known to
	// Warnings say what a person should know of its indexes, and fail nothing.
	Warnings reason.Notices
	// UnchosenRetention is that of a rule which learn has made, until its first cleanup. Otherwise it is 0.
	UnchosenRetention times.Duration
	// AppBuilds are the application's recent builds, and AppManaged the indexes that are left to it because of them.
	AppBuilds  []job.AppBuild
	AppManaged []string
	// Prunable are the indexes that the rule does not name, once those that it names are in use.
	Prunable []string
	// Status is that of the input, brought up to date. Transition says that it differs, and should be stored.
	Status     *job.PlannerStatus
	Transition bool
}

// Remember adds to the status what reports will need after a failover.
func (p *Plan) Remember(seen job.LastSeen) {
	if seen.Equal(cmp.Or(p.Status, &job.PlannerStatus{}).Seen) {
		return
	}
	if !p.Transition {
		p.Status = p.Status.Clone().Next()
		p.Transition = true
	}
	p.Status.Seen = seen
}

// attention is after how many failures in a row a person is asked to look.
const attention = 3

// planner is the work on one plan.
type planner struct {
	Input
	report  health.Report
	status  *job.PlannerStatus
	reader  readers.LanceVersion
	app     application.Application
	novelty lance.Novelty
	wanted  []rule.Index // of the rule, with the names that they have in the table
	missing []missing
	extra   []string // indexes that the rule does not ask for
	managed []string // indexes that the application keeps replacing
	floor   int64    // below which segments and fragments are merged eagerly

	qualities []IndexQuality
	given     *rule.Rule // before the table's own retention has lengthened it
}

// For returns the plan for a table.
func For(in Input) Plan {
	in.Written = times.Earlier(cmp.Or(in.Written, in.Manifest.Timestamp), in.Now)
	p := &planner{Input: in, report: health.Of(in.Manifest), status: in.Status.Clone(), given: in.Rule}
	p.Rule = in.Rule.ForRetention(in.Manifest.Retention)
	p.reader = job.OldestReader(in.History.Recent(in.Record.SafetyFacts().Writers, in.Now), in.Rule)
	p.app = in.Manifest.Application()
	p.novelty = in.Manifest.Novelty()
	p.compare()
	appBuilds := p.appBuilds()
	p.managed = p.appManaged(appBuilds)
	p.observe()
	p.observeLeases()
	p.floor = p.mergeFloor()
	p.qualities = Qualities(in.Rule, in.Manifest, p.status)
	out := Plan{Report: p.report, Problems: p.report.Problems(in.StoredBytes), Blocked: p.blocked(), OldestReader: p.reader, Prunable: p.prunable()}
	out.Quality, out.Problems = p.qualities, append(out.Problems, p.qualityProblems()...)
	drops, unsafe := p.unsafeIndexes()
	out.Problems = slices.Concat(p.lockOut(), drops, p.unsafeKeys(), p.slowedUpserts(), p.bypassedIndexes(), out.Problems)
	out.IndexesKey = len(p.keyIndexes()) > 0
	out.AppBuilds, out.AppManaged = appBuilds, p.managed
	if out.Tasks = p.tasks(); p.dropBackoffs(out.Tasks) {
		out.Tasks = p.tasks()
	}
	p.awaitHolds(out.Tasks)
	out.Problems = append(out.Problems, p.replacedIndexes(out.Tasks)...)
	slices.SortStableFunc(out.Problems, func(a, b health.Problem) int { return cmp.Compare(b.Degree, a.Degree) })
	out.Problems = slices.DeleteFunc(out.Problems, p.isPartitioning)
	out.Usage = in.Usage
	out.Leases = in.Leases
	out.Indexable = out.Blocked.Code == "" && p.mayIndex()
	out.Application = p.app
	out.TooNew = p.novelty.Reason
	out.NewerWriter = p.newerWriter()
	out.Warnings = slices.Concat(p.metricWarnings(), p.scaleWarnings(), UnknownColumns(in.Manifest, p.ownUses()), p.guessedMetrics(), p.holderWarnings())
	out.Warnings = slices.Concat(out.Warnings, unsafe, p.retentionWarnings())
	for i, q := range out.Quality {
		out.Quality[i].MetricSource = p.metricOf(p.index(q.Index).Column, q.Index).Source
	}
	out.UnchosenRetention = p.unchosenRetention()
	out.Damage = p.damage()
	out.Engine = cmp.Or(in.Manifest.Engine, in.History.Engine)
	out.speakToEngine()
	out.Erasure = p.deadline(out.Tasks)
	out.VerifyAt = p.nextVerification()
	out.Status, out.Transition = p.nextStatus()
	return out
}

// nextStatus returns that of the input, unless the plan has changed it.
func (p *planner) nextStatus() (_ *job.PlannerStatus, changed bool) {
	if reflect.DeepEqual(p.status.Next(), p.Status.Clone().Next()) {
		return p.Status, false
	}
	return p.status, true
}

func (p *planner) tasks() []Chore {
	builds := p.build()
	optimizes := p.optimize(builds)
	list := p.withErasure(p.compact(builds, optimizes), slices.Concat(builds, optimizes))
	cleanup, overdue := p.cleanup()
	cleanup = p.inSteps(p.erasing(cleanup))
	overdue = overdue || len(cleanup) > 0 && cleanup[0].Options.Erase && cleanup[0].Due(p.Now)
	cleanup = append(p.verify(cleanup), cleanup...)
	if overdue {
		list = slices.Concat(cleanup, list, p.measure(builds)) // or it would never have its turn while workers are busy
	} else {
		list = slices.Concat(list, cleanup, p.measure(builds))
	}
	list = slices.Concat(p.dropUnsafe(), p.dropSuperseded(), list)
	if p.damaged().Code != "" {
		list = p.despiteDamage(list)
	}
	for i := range list {
		p.judge(&list[i])
	}
	first := p.againstDamage()
	if len(first) == 0 {
		first = p.findKey()
	}
	if len(first) > 0 && first[0].Mutation == mutation.Verify { // one at a time; the next plan has the other, if it is still due
		list = slices.DeleteFunc(list, func(c Chore) bool { return c.Mutation == mutation.Verify })
	}
	for i := range first {
		p.schedule(&first[i])
	}
	list = p.despiteNovelty(slices.Concat(first, p.withoutRepeatedAdvice(list)))
	for i, c := range list {
		list[i].Wrong = c.Wrong && !c.Optional
		list[i].Refused = (c.Refused || c.Wrong) && !c.Optional
		list[i].WaitFor(c.Why.For(p.Table))
	}
	return list
}

// judge stops a task that must not be done, and schedules any other.
func (p *planner) judge(c *Chore) {
	kind := c.Mutation
	if kind == mutation.Drop {
		kind = mutation.Replace
	}
	if !p.Rule.Allows(kind) {
		c.Suspend(reason.RuleForbids.With("the rule says never " + strings.ToLower(kind.String())))
		c.Refused = false
		return
	}
	p.leaveAlone(c)
	if !c.Stuck {
		p.check(c)
	}
	if c.Stuck {
		c.At = times.MillisOf(p.Now)
	} else {
		p.schedule(c)
	}
}

// schedule puts a task off while it backs off, until the hours of the rule, and while deletions are held.
func (p *planner) schedule(c *Chore) {
	c.At = max(c.At, times.MillisOf(p.Now))
	for _, b := range p.status.Backoffs {
		if b.Cause != job.CausePreempted && !p.holdsBack(b, *c) {
			continue
		}
		c.TriedAt = max(c.TriedAt, b.TriedAt)
		if b.Declined() && c.build != nil {
			p.decline(c, b)
			return
		}
		if b.Cause == job.CauseRejected {
			c.At = times.MillisOf(p.Now)
			why := reason.IndexRejected.With(b.Why().Text() + "; it is tried again when the rule or half of the rows have changed")
			c.Escalate(why.Then(b.Why().Step))
			return
		}
		if b.TriedAt.Time().Before(p.CatchUp) && worthRetrying(b) {
			continue
		}
		c.notBefore(p.retryAt(b, *c), b.Why())
		if c.noTypeIsSafe(b) || b.Code == reason.ExposesBug || FailedItsTest(b.Mutation, b.Code) {
			c.Refused = !c.Due(p.Now)
			c.WaitFor(b.Why()) // the interval may end later, but is not the reason
		} else if needsPerson(b) {
			c.Wrong = true
			c.WaitFor(b.Why())
		} else if keepsFailing(b) {
			c.Refused = true
			c.WaitFor(b.Why())
		}
	}
	if !c.AnyHour {
		c.notBefore(p.Rule.Opens(c.At.Time()), reason.OutsideHours.With("work may begin only in the hours "+p.Rule.HoursText()))
	}
	if c.Due(p.Now) && !c.Wrong && !c.Refused {
		c.WaitFor(reason.Reason{})
	}
	c.asked = p.Asked.Covers(p.Rule, c.Mutation, c.Options.Erase)
	if !c.asked && p.Hold.Stops(job.ActorSystem, c.Mutation, c.Options.Erase) {
		c.Suspend(reason.DeletionsHeld.With(""))
	}
}

// worthRetrying reports whether a catch-up ignores a backoff, since its cause may be gone. A refusal costs little to repeat,
// except that of a build, which may come at its end. Each run may have another --job-memory.
func worthRetrying(b job.Backoff) bool {
	lasts := b.Code == reason.ExposesBug || FailedItsTest(b.Mutation, b.Code)
	if lasts && b.Index != "" { // it lasts for days; that of a job on all indexes holds back others, too
		return false
	}
	cheap := b.Outcome == job.OutcomeRefused && !b.Mutation.Builds() || b.Postponed()
	return b.Cause != job.CauseCancelled && (b.Failures < attention || cheap || b.OutOfMemory)
}

// needsPerson reports whether retries are unlikely to end a backoff.
func needsPerson(b job.Backoff) bool {
	if b.Cause != job.CauseFailed {
		return b.Cause == job.CausePermanent
	}
	// A compaction loses for as long as others write, which is no fault unless a deadline depends on it.
	mayHaveLost := b.Mutation == mutation.Compact && !b.Erasure && (b.Outcome == job.OutcomeConflict || b.Outcome == "" && !b.OutOfMemory)
	yields := b.Postponed() && !b.Erasure
	return b.Outcome == job.OutcomeRefused || b.Code == reason.LastingError || keepsFailing(b) && !mayHaveLost && !yields
}

func keepsFailing(b job.Backoff) bool { return b.Cause == job.CauseFailed && b.Failures >= attention }

// holdsBack reports whether a backoff is about a task. That of a job on all indexes is about each, until it was tried alone.
func (p *planner) holdsBack(b job.Backoff, c Chore) bool {
	if b.Mutation != c.Mutation || b.Index != "" || c.Index == "" {
		return b.SameTask(job.BackoffFor(c.Mutation, c.Index, c.Options, job.CurrentLevel))
	}
	return max(p.index(c.Index).OptimizedAt, p.status.Backoff(c.Mutation, c.Index).TriedAt) <= b.TriedAt
}

// index returns the status of an index. Beyond job.MaxIndexStatuses, it is empty.
func (p *planner) index(name string) job.IndexStatus {
	if x := p.status.Index(name); x != nil {
		return *x
	}
	return job.IndexStatus{}
}

func (p *planner) health(name string) (health.IndexHealth, bool) {
	if i := slices.IndexFunc(p.report.Indexes, func(x health.IndexHealth) bool { return x.Name == name }); i >= 0 {
		return p.report.Indexes[i], true
	}
	return health.IndexHealth{}, false
}

// interval is the least time between two jobs of the same kind. It must leave time to keep the rule.
func (p *planner) interval() time.Duration { return min(p.Settings.UpkeepInterval, p.Rule.MaxLag()/2) }

// paced returns when a task may be done again, after a pause.
func (p *planner) paced(last time.Time, pause time.Duration) time.Time {
	if last.Before(p.CatchUp) {
		return last
	}
	return last.Add(pause)
}

func (p *planner) last(m mutation.Kind) time.Time { return p.Record.Last(m).Time() }

// Overdue is by how much an index that is stale since a time lags more than a rule allows; 0 or less is on time. Only the
// hours in which the rule lets work begin count.
func Overdue(rule *rule.Rule, staleSince, now time.Time) time.Duration {
	if staleSince.IsZero() || !rule.Allows(mutation.Optimize) {
		return 0
	}
	return rule.OpenTime(staleSince, times.Later(now, staleSince)) - rule.MaxLag()
}
