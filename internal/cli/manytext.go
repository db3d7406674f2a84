package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
)

func (b *batch) text(out *page) {
	list, counts := newTable(out, "TABLE", "JOB", "STATE", "DETAIL"), map[string]int{}
	var states []string
	for _, t := range b.Tables {
		id, state := "", t.state()
		if t.Job != nil && t.Job.ID != 0 {
			id = fmt.Sprint(t.Job.ID)
		}
		list.row(t.Table, id, state, t.detail())
		if counts[state]++; counts[state] == 1 {
			states = append(states, state)
		}
	}
	list.end()
	for i, state := range states {
		states[i] = fmt.Sprintf("%d %s", counts[state], state)
	}
	fmt.Fprintf(out, "%s: %s\n", text.Counted(len(b.Tables), "table"), strings.Join(states, ", "))
	if b.s.DryRun {
		fmt.Fprintln(out, "This is a preview: nothing was started.")
	}
}

func (t tableOutcome) state() string {
	switch {
	case t.Outcome == job.SubmissionDryRun && len(t.Advice) > 0:
		return "would be refused"
	case t.Outcome == job.SubmissionDryRun:
		return "would start"
	case t.Outcome == job.SubmissionNoop, t.Job != nil && text.Noop(*t.Job):
		return "nothing to do"
	case t.Job != nil:
		return text.State(*t.Job)
	}
	return strings.ReplaceAll(string(t.Outcome), "_", " ")
}

func (t tableOutcome) detail() string {
	switch {
	case len(t.Advice) > 0:
		return t.Advice[0].Message
	case t.Removes != nil:
		return joined("deletes "+text.Expiry(*t.Removes), t.Detail)
	case t.Job != nil && t.Job.State.Terminal():
		return joined(text.Happened(*t.Job), t.Detail)
	}
	return t.Detail
}

func joined(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), "; ")
}

// verdict is the exit status of the worst outcome. A table that was skipped is no failure.
func (b *batch) verdict() error {
	ended := func(t tableOutcome, state job.State) bool {
		return b.s.wait && t.Job != nil && t.Job.State == state && !text.Noop(*t.Job)
	}
	for _, bad := range []struct {
		status int
		what   string
		is     func(tableOutcome) bool
	}{
		{exitWrongRows, "an index gives wrong rows or distances", func(t tableOutcome) bool {
			return t.Job != nil && text.Checked(*t.Job) && len(text.WrongIndexes(*t.Job)) > 0
		}},
		{exitUnknown, "the outcome is unknown", func(t tableOutcome) bool { return ended(t, job.StateUnknown) }},
		{exitNotCommitted, "the job was not committed", func(t tableOutcome) bool { return ended(t, job.StateNotCommitted) }},
		{exitFailed, "no job was started", func(t tableOutcome) bool { return t.Outcome == outcomeRefused }},
	} {
		tables := slices.DeleteFunc(slices.Clone(b.Tables), func(t tableOutcome) bool { return !bad.is(t) })
		if len(tables) > 0 {
			first := tables[0]
			return &statusError{
				status: bad.status, message: fmt.Sprintf("%s for %s; %s: %s", bad.what, text.Counted(len(tables), "table"), first.Table, first.detail()),
			}
		}
	}
	return nil
}
