package planner

import (
	"cmp"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

const (
	// clockSkew is how far a worker's clock may be ahead, so that its commit seems to come after the end of its job.
	clockSkew = time.Minute
	// firstSight is how far back doubtful builds count in a table that this journal has never optimized. Earlier ones are
	// more likely those of a cron job, or of a master with another journal.
	firstSight = 10 * time.Minute
)

// recentAppBuilds returns those of the application. Those that may be an optimize of ours count only after the last.
func (t *table) recentAppBuilds() []job.AppBuild {
	optimized := cmp.Or(t.last(mutation.Optimize), t.Now.Add(-firstSight))
	for _, b := range t.status.Backoffs {
		if b.Mutation == mutation.Optimize { // a job that failed may have committed, too
			optimized = times.Later(optimized, b.RetryAt.Time())
		}
	}
	return t.History.AppBuilds(t.Record.SafetyFacts().AppBuilds, optimized.Add(clockSkew))
}

// freshHandles reports whether the rule says that the application refreshes its handles, or that is known of it.
func (t *table) freshHandles() bool { return t.Rule.FreshHandles || t.app.FreshHandles() }

// appManaged returns the indexes that the application keeps replacing. extra are those that the rule does not ask for.
func (t *table) appManaged(builds []job.AppBuild, extra []string) (names []string) {
	for _, x := range t.report.Indexes {
		if job.KeepsReplacing(builds, x.Name, x.Type) || !t.freshHandles() && t.replacedInSearches(x) && slices.Contains(extra, x.Name) {
			names = append(names, x.Name)
		}
	}
	return names
}

// replacedInSearches reports whether a recognized application replaces an index within its searches. The history would show
// that only after one has failed.
func (t *table) replacedInSearches(x health.IndexHealth) bool {
	return t.app.ReplacesTextIndex && x.Type == indextype.Inverted
}

// leaveAlone stops a task that would make the application's next replacement of an index lose its commit. Lance does not
// retry that, so the handle fails until it is reopened. A fresh handle can only lose a race, as it can against optimize().
func (p *planner) leaveAlone(c *Task) {
	if len(p.managed) == 0 || c.Mutation.Def().ReadOnly {
		return
	}
	owner := cmp.Or(p.app.Name, "the application")
	switch managed := slices.Contains(p.managed, c.Index); {
	case managed && c.Mutation != mutation.Optimize:
		why := reason.IndexOfApplication.With(owner + " keeps replacing this index, and that commit would fail if lancemaster changed the index too")
		c.refuse(why.Then(remedy.Do("leave the index to the application, or have the application build it only once")))
	case p.freshHandles():
	case managed:
		c.refuse(reason.OpenHandles.With(owner + " keeps replacing this index; after an optimize, that would fail on a handle that is already open"))
	case c.Mutation == mutation.Compact:
		c.refuse(reason.OpenHandles.With(owner + " keeps replacing index " + p.managed[0] +
			"; after a compaction, that would fail on a handle that is already open"))
	}
}

// withoutRepeatedAdvice leaves out the optimize of a replaced index beside a compaction that is refused for the same index.
func (p *planner) withoutRepeatedAdvice(tasks []Task) []Task {
	leftAlone := func(c Task) bool {
		return c.State.IsRefusal() && !c.State.NeedsPerson() && len(p.managed) > 0 && !p.freshHandles()
	}
	if !slices.ContainsFunc(tasks, func(c Task) bool { return c.Mutation == mutation.Compact && leftAlone(c) }) {
		return tasks
	}
	return slices.DeleteFunc(tasks, func(c Task) bool { return c.Mutation == mutation.Optimize && c.Index == p.managed[0] && leftAlone(c) })
}
