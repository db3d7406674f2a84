package planner

import (
	"cmp"
	"reflect"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/application"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// table is what is known of a table before any task is planned. Only the steps named observe change it, and only its status.
type table struct {
	Input
	given   *rule.Rule // before the table's own retention has lengthened it
	status  *job.PlannerStatus
	report  health.Report
	reader  readers.LanceVersion
	app     application.Application
	engine  readers.Engine
	novelty lance.Novelty
}

// tableOf returns the table of an input, with its status as it was stored.
func tableOf(in Input) *table {
	in.Manifest = in.Kept.Mark(in.Manifest)
	t := &table{
		Input: in, given: in.Rule, status: cmp.Or(in.Status, &job.PlannerStatus{}), report: health.Of(in.Manifest),
		reader: job.OldestReader(in.History.Recent(in.Record.SafetyFacts().Writers, in.Now), in.Rule),
		app:    in.Manifest.Application(), engine: cmp.Or(in.Manifest.Engine, in.History.Engine), novelty: in.Manifest.Novelty(),
	}
	t.Rule = in.Rule.ForRetention(in.Manifest.Retention)
	t.Written = times.Earlier(cmp.Or(in.Written, in.Manifest.Timestamp), in.Now)
	return t
}

// withOwnStatus returns a copy whose status may be changed.
func (t *table) withOwnStatus() *table {
	next := *t
	next.status = t.status.Clone()
	return &next
}

// nextStatus returns that of the input, unless the plan has changed it.
func (t *table) nextStatus() (_ *job.PlannerStatus, changed bool) {
	next := t.status.Clone().Next()
	if reflect.DeepEqual(next, t.Status.Clone().Next()) {
		return t.Status, false
	}
	return next, true
}

// index returns the status of an index. Beyond job.MaxIndexStatuses, it is empty.
func (t *table) index(name string) job.IndexStatus {
	if x := t.status.Index(name); x != nil {
		return *x
	}
	return job.IndexStatus{}
}

func (t *table) health(name string) (health.IndexHealth, bool) {
	if i := slices.IndexFunc(t.report.Indexes, func(x health.IndexHealth) bool { return x.Name == name }); i >= 0 {
		return t.report.Indexes[i], true
	}
	return health.IndexHealth{}, false
}

// interval is the least time between two jobs of the same kind. It must leave time to keep the rule.
func (t *table) interval() time.Duration { return min(t.Settings.UpkeepInterval, t.Rule.MaxLag()/2) }

// paced returns when a task may be done again, after a pause.
func (t *table) paced(last time.Time, pause time.Duration) time.Time {
	if last.Before(t.CatchUp) {
		return last
	}
	return last.Add(pause)
}

func (t *table) last(m mutation.Kind) time.Time { return t.Record.Last(m).Time() }
