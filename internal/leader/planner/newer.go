package planner

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// newerWriter returns the table's application if its Lance is newer than the workers', and that is all. Else it returns 0.
func (p *planner) newerWriter() readers.LanceVersion {
	last := p.History.LastWriter(p.Record.SafetyFacts().Writers)
	if p.History.Newer.At >= last.At { // it has built an index or compacted
		last = p.History.Newer
	}
	writer := max(p.Manifest.Writer, last.Version)
	refused := slices.ContainsFunc(p.status.Backoffs, func(b job.Backoff) bool { return b.Code == reason.LanceTooNew })
	if p.novelty.Code != "" || refused || !writer.IsNewer() {
		return 0
	}
	return writer
}

// despiteNovelty returns the tasks that the workers' Lance can do.
func (p *planner) despiteNovelty(tasks []Task) []Task {
	return slices.DeleteFunc(tasks, func(c Task) bool { return !p.novelty.Allows(c.Mutation) })
}

// coversColumns reports whether an index holds the values of further columns. pylance reads such an index, and cannot write it.
func (p *planner) coversColumns(index string) bool {
	return slices.ContainsFunc(p.Manifest.Indexes, func(x lance.Index) bool { return x.Name == index && x.Covering })
}
