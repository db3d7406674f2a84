// Package view writes the results of flows and the answers of masters as pages for people.
package view

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// Progress shows on stderr what becomes of jobs. It implements [flow.Observer].
type Progress struct {
	*output.Console
	Detail Detail
}

// Detail says which jobs get lines where there are no progress bars.
type Detail int

// The details.
const (
	SlowJobs   Detail = iota // those that take a while, and each that a master which stays has started
	EachStage                // of the one job that is waited for
	EachEnd                  // slow jobs, and the end of each
	OnlyBars                 // none: the command has a line for each job
	NoProgress               // not even bars
)

// Submitted implements [flow.Observer].
func (p Progress) Submitted(j api.Job) {
	if !p.HasBars() {
		p.Note("job %d: %s", j.ID, text.Change(j))
	}
}

// Open implements [flow.Observer].
func (p Progress) Open(jobs ...api.Job) {
	switch {
	case p.Detail == NoProgress:
	case p.HasBars(), p.Detail == EachStage:
		p.Progress(jobs...)
	case p.Detail != OnlyBars:
		p.Progress(slices.DeleteFunc(jobs, func(j api.Job) bool { return j.Waiting() || p.Elapsed(j) <= output.LogInterval })...)
	}
}

// Ended implements [flow.Observer].
func (p Progress) Ended(j api.Job) {
	if p.Detail == EachEnd {
		p.Note("job %d, %s: %s", j.ID, text.TableName(j.Target), stateOf(flow.TableOutcome{Submitted: api.Submitted{Job: &j}}))
	}
}

// Waits implements [flow.Observer].
func (p Progress) Waits(id job.ID, why reason.Reason) {
	p.Note("job %d waits: %s; next: %v", id, why.Message, why.Step)
}

// Behind implements [flow.Observer].
func (p Progress) Behind(holder api.Job) {
	p.Note("waiting for job %d, which locks %s: %s", holder.ID, holder.Target.Locks(), text.Change(holder))
}

// Offline implements [flow.Observer].
func (p Progress) Offline() { p.Note("no master answers for now; still waiting") }

// Batch shows what became of the tables of a pattern.
func Batch(out *output.Page, b *flow.BatchResult, dryRun bool) {
	list := out.Table("TABLE", "JOB", "STATE", "DETAIL")
	counts := map[string]int{}
	var states []string
	for _, t := range b.Tables {
		var id string
		if t.Job != nil && t.Job.ID != 0 {
			id = fmt.Sprint(t.Job.ID)
		}
		state := stateOf(t)
		list.Row(t.Table, id, state, t.Text())
		if counts[state] == 0 {
			states = append(states, state)
		}
		counts[state]++
	}
	list.End()
	for i, state := range states {
		states[i] = fmt.Sprintf("%d %s", counts[state], state)
	}
	out.Printf("%s: %s\n", safetext.Counted(len(b.Tables), "table"), strings.Join(states, ", "))
	if dryRun {
		out.Line("This is a preview: nothing was started.")
	}
}

func stateOf(t flow.TableOutcome) string {
	switch {
	case t.Outcome == intake.SubmissionDryRun && len(t.Advice) > 0:
		return "would be refused"
	case t.Outcome == intake.SubmissionDryRun:
		return "would start"
	case t.Outcome == intake.SubmissionNoop, t.Job != nil && text.Noop(*t.Job):
		return "nothing to do"
	case t.Job != nil:
		return text.State(*t.Job)
	}
	return strings.ReplaceAll(string(t.Outcome), "_", " ")
}
