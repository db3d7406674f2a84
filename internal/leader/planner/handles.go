package planner

import (
	"cmp"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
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

// appBuilds returns the recent builds of the application. Those that may be an optimize of ours count only after the last.
func (p *planner) appBuilds() []job.AppBuild {
	optimized := cmp.Or(p.last(mutation.Optimize), p.Now.Add(-firstSight))
	for _, b := range p.status.Backoffs {
		if b.Mutation == mutation.Optimize { // a job that failed may have committed, too
			optimized = times.Later(optimized, b.RetryAt.Time())
		}
	}
	return p.History.AppBuilds(p.Record.SafetyFacts().AppBuilds, optimized.Add(clockSkew))
}

// appManaged returns the indexes that the application keeps replacing.
func (p *planner) appManaged(builds []job.AppBuild) (names []string) {
	for _, x := range p.report.Indexes {
		if job.KeepsReplacing(builds, x.Name, x.Type) || !p.Rule.FreshHandles && p.libraryReplaces(x) {
			names = append(names, x.Name)
		}
	}
	return names
}

// replacingLibraries replace a full-text index within their hybrid search. The history would show that only after a search
// has failed, so their tables are known by their columns.
var replacingLibraries = [][]string{
	{"id", "metadata._node_content"}, // llama-index
	{"id", "vector", "payload"},      // agno
}

// libraryReplaces reports whether an index is that of such a library. One that the rule asks for is ours.
func (p *planner) libraryReplaces(x health.IndexHealth) bool {
	if x.Type != indextype.Inverted || !slices.Contains(p.extra, x.Name) {
		return false
	}
	lacks := func(path string) bool {
		_, err := p.Manifest.Column(path)
		return err != nil
	}
	return slices.ContainsFunc(replacingLibraries, func(columns []string) bool { return !slices.ContainsFunc(columns, lacks) })
}

// leaveAlone stops a task that would make the application's next replacement of an index lose its commit. Lance does not
// retry that, so the handle fails until it is reopened.
func (p *planner) leaveAlone(c *Chore) {
	switch {
	case len(p.managed) == 0, c.Mutation.Def().ReadOnly:
	case slices.Contains(p.managed, c.Index):
		c.refuse("the application keeps replacing this index, and would lose that commit against ours;" +
			" leave it to the application, or have that build it only once")
	case c.Mutation == mutation.Compact && !p.Rule.FreshHandles:
		c.refuse("the application keeps replacing index " + p.managed[0] + ", which fails on an open handle after a compaction;" +
			" have it refresh its handles, then give the rule --fresh-handles")
	}
}
