package planner

import (
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// clockSkew is how far a worker's clock may be ahead, so that its commit seems to come after the end of its job.
const clockSkew = time.Minute

// appBuilds returns the recent builds of the application. Those that may be an optimize of ours count only after the last.
func (p *planner) appBuilds() []job.AppBuild {
	optimized := p.last(job.MutationOptimize)
	for _, b := range p.status.Backoffs {
		if b.Mutation == job.MutationOptimize { // a job that failed may have committed, too
			optimized = job.Later(optimized, b.RetryAt.Time())
		}
	}
	return p.History.AppBuilds(p.Care.Known().AppBuilds, optimized.Add(clockSkew))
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
var replacingLibraries = []struct {
	index   string
	columns []string
}{
	{"text_idx", []string{"id", "doc_id", "metadata._node_content"}}, // llama-index
	{"payload_idx", []string{"id", "vector", "payload"}},             // agno
}

func (p *planner) libraryReplaces(x health.IndexHealth) bool {
	lacks := func(path string) bool {
		_, err := p.Manifest.Column(path)
		return err != nil
	}
	for _, library := range replacingLibraries {
		if x.Type == job.IndexInverted && x.Name == library.index && !slices.ContainsFunc(library.columns, lacks) {
			return true
		}
	}
	return false
}

// leaveAlone stops a task that would make the application's next replacement of an index lose its commit. Lance does not
// retry that, so the handle fails until it is reopened.
func (p *planner) leaveAlone(c *Chore) {
	switch {
	case len(p.managed) == 0, c.Mutation.Kind().ReadOnly:
	case slices.Contains(p.managed, c.Index):
		c.Stuck, c.Wrong = true, false
		c.Waits = "the application keeps replacing this index, and would lose that commit against ours"
	case c.Mutation == job.MutationCompact && !p.Rule.FreshHandles:
		c.Stuck, c.Wrong = true, false
		c.Waits = "the application keeps replacing index " + p.managed[0] + ", which fails on an open handle after a compaction;" +
			" have it refresh its handles, then give the rule --fresh-handles"
	}
}
