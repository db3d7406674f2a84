package planner

import (
	"cmp"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/application"
	"github.com/lancemaster/lancemaster/internal/job/hold"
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
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/lance/pins"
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
	Settings      settings.Settings
	DeletionPause job.DeletionPause
	Holds         hold.List // of batch jobs on the table
	Level         int32     // the feature level in force
	Now           time.Time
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
	// CatalogChanged ends backoffs as a change of the rule does, since new credentials may help.
	CatalogChanged times.Millis
	// StoredBytes are those of all of the table's files, if somebody has counted them.
	StoredBytes int64
	// Kept is what tags, branches and clones keep. KeptRead says that somebody has looked.
	Kept     liveness.Kept
	KeptRead bool
	// UnsizedRowBytes is what a row took in fragments without a noted size, when the files were last listed.
	UnsizedRowBytes float64
	// SparedSince is when the oldest job was admitted for which a cleanup spares versions, or zero.
	SparedSince time.Time
	// UnnamedBuilds are those of the jobs that AuthorEvidence names which have built an index that nobody had named.
	UnnamedBuilds []job.ID
	// LateDelete is the transaction file of the last commit that was seen to delete from a fragment that was gone.
	LateDelete string
	Pins       pins.Expiry
	// NoChecks says that there are workers, and none of them measures indexes.
	NoChecks bool
	// NoVerify is the same for verifying and repairing tables.
	NoVerify bool
	// Lot is the table's place among all tables in today's draw. Work that nobody has asked for on an unchanged table is done
	// only for the first places.
	Lot int
	// CatchUp is when somebody asked for all that is pending, or zero. Then each task that only waits for its turn is due, once.
	CatchUp time.Time
	// Asked is what that caller itself says of deletions.
	Asked rule.Asked
}

// Plan is how a table is, and what it needs.
type Plan struct {
	Usage    *usage.Table // that of the input
	Holds    hold.List    // likewise
	Report   health.Report
	Problems []health.Problem // the worst first
	Quality  []IndexQuality
	// Tasks are in the order in which to do them: what is compacted first is indexed only once.
	Tasks        []Task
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
	Forgone  Forgone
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

// For returns the plan for a table.
func For(in Input) Plan {
	stored := tableOf(in)
	indexes := stored.compareIndexes()
	current := observed(stored, indexes)
	p, tasks := settle(plannerFor(current, indexes))
	return p.planWith(p.inEngineWords(p.awaitHolds(tasks)))
}

// planner has all that tasks follow from. None of its methods changes it.
type planner struct {
	*table // with a status that is up to date
	comparison
	floor     int64 // below which segments and fragments are merged eagerly
	qualities []IndexQuality
}

func plannerFor(t *table, indexes comparison) *planner {
	qualities := Qualities(t.given, t.Manifest, t.status)
	for i, q := range qualities {
		qualities[i].MetricSource = t.metricOf(t.index(q.Index).Column, q.Index).Source
	}
	return &planner{table: t, comparison: indexes, floor: t.mergeFloor(), qualities: qualities}
}

// settle returns the tasks, and the planner that has made them. Only tasks show which backoffs are spent, and without
// those the tasks may be others.
func settle(p *planner) (*planner, []Task) {
	tasks := p.tasks()
	if next := p.withoutSpentBackoffs(tasks); next != p {
		return next, next.tasks()
	}
	return p, tasks
}

// tasks returns all that the table needs, in the order in which to do it.
func (p *planner) tasks() []Task {
	first := p.firstOfAll()
	rest := p.despiteDamage(p.maintenance())
	if len(first) > 0 && first[0].Mutation == mutation.Verify { // one at a time; the next plan has the other, if it is still due
		rest = slices.DeleteFunc(rest, func(c Task) bool { return c.Mutation == mutation.Verify })
	}
	for i := range first {
		p.schedule(&first[i])
	}
	for i := range rest {
		p.judge(&rest[i])
	}
	return p.finish(p.despiteNovelty(slices.Concat(first, p.withoutRepeatedAdvice(rest))))
}

// firstOfAll returns the task on whose result the others depend, if there is one.
func (p *planner) firstOfAll() []Task {
	if tasks := p.againstDamage(); len(tasks) > 0 {
		return tasks
	}
	return p.findKey()
}

// maintenance returns the tasks of each kind of work, before they are judged.
func (p *planner) maintenance() []Task {
	drops := slices.Concat(p.unpin(), p.dropUnsafe(), p.dropSuperseded())
	builds := p.build()
	optimizes := p.optimize(builds)
	rewrites := p.withErasure(p.compact(builds, optimizes), slices.Concat(builds, optimizes))
	routine, overdue := p.cleanup()
	cleanups := p.inSteps(p.erasing(routine))
	erasesNow := len(cleanups) > 0 && cleanups[0].Options.Erase && cleanups[0].Due(p.Now)
	if overdue || erasesNow { // or it would never have its turn while workers are busy
		return slices.Concat(drops, p.verify(cleanups), cleanups, rewrites, p.measure(builds))
	}
	return slices.Concat(drops, rewrites, p.verify(cleanups), cleanups, p.measure(builds))
}

// finish names the table in the next steps. It also takes back the refusals of optional tasks, for which nobody has asked.
func (p *planner) finish(tasks []Task) []Task {
	for i := range tasks {
		c := &tasks[i]
		c.WaitFor(c.Why.For(p.Table))
		if c.Optional && c.State.Stopped() {
			c.State = Suspended
		} else if c.Optional {
			c.State = Scheduled
		}
	}
	return tasks
}

// planWith returns the plan that has some tasks.
func (p *planner) planWith(tasks []Task) Plan {
	blocked := p.blocked()
	status, changed := p.nextStatus()
	return Plan{
		Usage:        p.Usage,
		Holds:        p.Holds,
		Report:       p.report,
		Problems:     p.problems(tasks),
		Quality:      p.qualities,
		Tasks:        tasks,
		Blocked:      blocked,
		TooNew:       p.novelty.Reason,
		Damage:       p.damage(),
		OldestReader: p.reader,
		NewerWriter:  p.newerWriter(),
		VerifyAt:     p.nextVerification(),
		Erasure:      p.deadline(tasks),
		Indexable:    blocked.Code == "" && p.mayIndex(),
		IndexesKey:   len(p.keyIndexes()) > 0,
		Application:  p.app,
		Engine:       p.engine,
		Warnings:     p.warnings(),
		Forgone:      p.forgone(),
		AppBuilds:    p.appBuilds,
		AppManaged:   p.managed,
		Prunable:     p.prunable(),
		Status:       status,
		Transition:   changed,
	}
}

// problems returns what is wrong with the table, the worst first.
func (p *planner) problems(tasks []Task) []health.Problem {
	unsafe, _ := p.unsafeIndexes()
	list := slices.Concat(p.lockOut(), unsafe, p.unsafeKeys(), p.slowedUpserts(), p.bypassedIndexes(),
		p.report.Problems(p.StoredBytes-p.Kept.Stranded), p.qualityProblems(), p.replacedIndexes(tasks))
	slices.SortStableFunc(list, func(a, b health.Problem) int { return cmp.Compare(b.Degree, a.Degree) })
	for i := range list {
		p.reword(&list[i].Reason)
	}
	return slices.DeleteFunc(list, p.isPartitioning)
}

func (p *planner) warnings() reason.Notices {
	_, unsafe := p.unsafeIndexes()
	list := slices.Concat(p.metricWarnings(), p.scaleWarnings(), UnknownColumns(rule.OnlyTable(p.Table), p.Manifest, p.ownUses()),
		p.guessedMetrics(), p.erasureWarnings(), unsafe, p.retentionWarnings(), p.spaceWarnings())
	for i := range list {
		p.reword(&list[i].Reason)
	}
	return list
}

// Overdue is by how much an index that is stale since a time lags more than a rule allows; 0 or less is on time. Only the
// hours in which the rule lets work begin count.
func Overdue(rule *rule.Rule, staleSince, now time.Time) time.Duration {
	if staleSince.IsZero() || !rule.Allows(mutation.Optimize) {
		return 0
	}
	return rule.OpenTime(staleSince, times.Later(now, staleSince)) - rule.MaxLag()
}
