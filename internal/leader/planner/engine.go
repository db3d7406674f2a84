package planner

import (
	"github.com/lancemaster/lancemaster/internal/job/reason"
)

// reword puts a reason into the words of the engine that writes the table, if one is known to.
func (p *planner) reword(why *reason.Reason) {
	if p.engine != "" {
		why.Detail = p.engine.Words(why.Detail)
		why.Step = why.Reworded(p.engine.Words)
	}
}

// inEngineWords is reword for what tasks wait for.
func (p *planner) inEngineWords(tasks []Task) []Task {
	if p.engine == "" {
		return tasks
	}
	for i := range tasks {
		p.reword(&tasks[i].Why)
		tasks[i].Waits = p.engine.Words(tasks[i].Waits)
	}
	return tasks
}
