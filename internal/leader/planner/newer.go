package planner

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/readers"
)

// newerWriter returns the table's application if its Lance is newer than the workers', and that is all. Else it returns 0.
func (p *planner) newerWriter() readers.LanceVersion {
	writer := max(p.Manifest.Writer, p.History.LastWriter(p.Record.SafetyFacts().Writers).Version)
	if p.novelty.Code != "" || !writer.IsNewer() {
		return 0
	}
	return writer
}

// despiteNovelty returns the tasks that the workers' Lance can do.
func (p *planner) despiteNovelty(tasks []Chore) []Chore {
	return slices.DeleteFunc(tasks, func(c Chore) bool { return !p.novelty.Allows(c.Mutation) })
}
