package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/leader/explain"
)

func (a *cli) jobShowCmd() *cobra.Command {
	s := a.lookBack()
	return a.staleRead(s.addDataFlag(a.leaf(&cobra.Command{
		Use:        "show JOB [DIR|URI]",
		SuggestFor: []string{"get", "describe", "inspect", "status"},
		Short:      "Show a job: what happened, how long it took, and why it was ordered",
		Long:       "Show a job: what happened, how long it took, and why it was ordered. -o wide adds the details of the protocol.\n\n" + lookBackHelp,
		Example: `  lancemaster job show 7
  lancemaster job show 7 -o json`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		id, err := parseID[job.ID]("job", args[0])
		if err != nil {
			return err
		}
		return s.read(ctx, args[1:], func(ctx context.Context) error {
			return show(a, func(c *client.Client) (api.Job, error) { return s.job(ctx, c, id) }, s.jobCard)
		})
	})))
}

func (s *folderSession) job(ctx context.Context, c *client.Client, id job.ID) (api.Job, error) {
	j, err := c.Job(ctx, id)
	if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == refuse.CodeNotFound && s.findsByFolder() {
		p.Step = remedy.Do("a later job of its kind may have replaced it in the list: lancemaster job list " + safetext.Quoted(s.folder.String()) + s.sameMaster())
	}
	return j, err
}

// jobCard shows a job with commands that find the same journal.
func (s *folderSession) jobCard(out *page, j api.Job) {
	jobCard(out, j)
	card := s.byPath(notice{message: out.text.String()}, text.TableName(j.Target), j.Target.Locator).message
	if s.findsByFolder() {
		card = strings.ReplaceAll(card, fmt.Sprintf("lancemaster undo %d\n", j.ID), s.undoCommand(j.ID)+"\n")
	}
	out.text.Reset()
	out.text.WriteString(card)
	s.masterHint(out)
}

func jobCard(out *page, j api.Job) {
	fmt.Fprintf(out, "Job %d: %s\n", j.ID, text.Standing(j))
	c := newCard(out)
	if j.Failed() {
		c.add("error", j.Result.Cause())
		c.add("code", string(j.Why.Code))
	}
	c.add("request", text.Change(j))
	c.add("table", j.Target.Locator)
	c.add("why", text.Why(j))
	c.add("rule", j.Spec.Origin.Rule)
	jobTimes(out, c, j)
	if r := j.Result; r != nil && r.Commit.Version > 0 {
		c.addf("committed", "version %d of the table", r.Commit.Version)
	}
	for _, r := range j.LateResults {
		c.addf("late result", "%s, at %s: %s", r.Code.Meaning(), out.at(r.At), r.Message)
	}
	if f := j.Refresh.LastFailure; f != nil && j.Refresh.State != job.RefreshDone {
		c.addf("refresh", "attempt %d failed at %s: %s", j.Refresh.Attempt, out.at(f.At), f.Message)
		c.add("next attempt", out.at(j.NextRefreshAt))
	}
	if r := j.ForceRelease; r != nil {
		c.addf("released", "by %s at %s: %s", r.Actor, out.at(r.At), r.Note)
	}
	if out.wide {
		jobProtocol(out, c, j)
	}
	c.end()
	measurements(out, j)
	jobReport(out, j)
	if next := afterFailure(j); next != "" {
		fmt.Fprintf(out, "next: %s\n", next)
	}
}

// jobReport shows what a VERIFY or a REPAIR has found.
func jobReport(out *page, j api.Job) {
	r := j.Report()
	if r == nil {
		return
	}
	fmt.Fprintln(out)
	reportText(out, r, j.Spec.Integrity)
	if r.Repairable() {
		fmt.Fprintf(out, "next: %s\n", repairCommand(text.TableName(j.Target), j.Spec.Integrity, r))
	}
	if r.Repaired {
		fmt.Fprintf(out, "To take it back: lancemaster undo %d\n", j.ID)
	}
}

// jobTimes adds when a job ran, and the attempts that its first line does not tell of.
func jobTimes(out *page, c *card, j api.Job) {
	c.add("submitted", out.at(j.CreatedAt))
	d, earlier := j.Dispatch, j.Attempts
	switch took := text.Duration(text.Took(j, out.now)); {
	case !d.Dispatched():
	case j.State.Terminal():
		c.addf("took", "%s, on worker %d", took, d.BackendID)
		if n := len(earlier); n > 0 && earlier[n-1].EndedAt == j.Result.At {
			earlier = earlier[:n-1]
		}
	default:
		c.addf("worked", "%s so far", took)
		if !j.Waiting() {
			c.add("deadline", out.at(d.DeadlineAt))
		}
	}
	if j.Result != nil {
		c.add("ended", out.at(j.Result.At))
	}
	if out.wide {
		earlier = j.Attempts
	}
	for _, t := range earlier {
		c.addf(fmt.Sprintf("attempt %d", t.Number), "%s on worker %d, ended %s ago: %s",
			text.Duration(t.EndedAt.Time().Sub(t.StartedAt.Time())), t.BackendID, out.age(t.EndedAt), t.Message)
	}
}

// jobProtocol adds what matters to those who run or write backends.
func jobProtocol(out *page, c *card, j api.Job) {
	c.add("request id", j.RequestID)
	if d := j.Dispatch; d.Dispatched() {
		c.addf("backend", "%d, since %s", d.BackendID, out.at(d.StartedAt))
		c.addf("invocation", "%s, for process epoch %d", d.InvocationID, d.ProcessEpoch)
		if d.Proof.Proves() {
			c.addf("termination", "%s at %s", d.Proof, out.at(d.ProofAt))
		}
	}
	if r := j.Result; r != nil {
		c.addf("result", "%s: %s", text.Result(r), r.Message)
		c.add("outcome", r.Outcome)
		c.add("transaction", r.Commit.Transaction)
	}
	for _, r := range j.LateResults {
		c.add("late code", r.Code)
	}
	c.add("refresh state", j.Refresh.State)
	c.add("holds", holds(j))
	if r := j.SlotRelease; r != nil {
		c.addf("slot released", "by %s at %s: %s", r.Actor, out.at(r.At), r.Note)
	}
}

// afterFailure is the next step for a job that failed, or nothing.
func afterFailure(j api.Job) string {
	switch {
	case !j.Failed(), j.Report() != nil: // its report has the next step
		return ""
	case j.State == job.StateUnknown:
		return fmt.Sprintf("see what is known: lancemaster job explain %d", j.ID)
	case j.CheckRetry() == nil && j.Result.Outcome == job.OutcomeDamaged:
		return fmt.Sprintf("%s --read-data; then: lancemaster job retry %d", job.RepairCommand(text.TableName(j.Target)).String(), j.ID)
	case j.CheckRetry() == nil && j.Result.Outcome != job.OutcomeRejected: // the same request would miss its bounds again
		return fmt.Sprintf("once the cause is fixed: lancemaster job retry %d", j.ID)
	}
	return ""
}

func (a *cli) jobExplainCmd() *cobra.Command {
	return a.leaf(&cobra.Command{
		Use:   "explain JOB",
		Short: "Say what a job waits for or why it ended, and what to do",
		Long: `Say what a job waits for or why it ended, as the leader sees it now. "next" says what to do where something can be
done. -o wide and -o json add a code for each reason, and the details of the protocol. A submission that was refused
made no job: see what stands in its way with lancemaster index create --dry-run.`,
		Example: `  lancemaster job explain 7`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		id, err := parseID[job.ID]("job", args[0])
		if err != nil {
			return err
		}
		return show(a, func(c *client.Client) (api.Explanation, error) { return c.Explain(ctx, id) }, func(out *page, x api.Explanation) {
			out.wide = out.wide || a.line.Old() // the first release showed the codes
			explanation(out, x)
		})
	})
}

// routine are the reasons that hold for most jobs. They are news only if something can be done about them.
var routine = []explain.Code{explain.Closed, explain.BackendAlive, explain.FenceHeld, explain.SlotHeld}

func explanation(out *page, x api.Explanation) {
	fmt.Fprintf(out, "Job %d: %s\n", x.Job.ID, text.Standing(x.Job))
	if !out.wide {
		fmt.Fprintf(out, "- %s; %s\n", text.Change(x.Job), text.Why(x.Job))
	}
	for _, r := range x.Reasons {
		switch {
		case out.wide && r.Detail != "":
			fmt.Fprintf(out, "%s: %s (%s)\n", r.Code, r.Message, r.Detail)
		case out.wide:
			fmt.Fprintf(out, "%s: %s\n", r.Code, r.Message)
		case r.Next != "" || !slices.Contains(routine, r.Code):
			fmt.Fprintf(out, "- %s\n", r.Message)
		}
		if r.Next != "" {
			fmt.Fprintf(out, "  next: %s\n", r.Next)
		}
	}
}

func (a *cli) jobHistoryCmd() *cobra.Command {
	return a.staleRead(a.leaf(&cobra.Command{
		Use:     "history JOB",
		Short:   "Show each step of a job: when, by whom, what happened",
		Example: `  lancemaster job history 7`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		id, err := parseID[job.ID]("job", args[0])
		if err != nil {
			return err
		}
		var j api.Job
		return show(a, func(c *client.Client) (api.History, error) {
			h, err := c.History(ctx, id)
			if err == nil {
				j, err = c.Job(ctx, id)
			}
			return h, err
		}, func(out *page, h api.History) { historyTable(out, h, j) })
	}))
}

func historyTable(out *page, h api.History, j api.Job) {
	t := newTable(out, "AGE", "AFTER", "STATE", "BY").wide("REFRESH", "STEP", "REASON", "AT", "REVISION", "RAFT-INDEX").last("WHAT HAPPENED")
	for _, e := range h.Events {
		t.row(out.age(e.At), text.Duration(e.At.Time().Sub(j.CreatedAt.Time())), e.To, text.Actor(e.Actor),
			e.ToRefresh, e.Kind, e.Reason, moment(e.At), e.Revision, e.Index, text.Step(e, &j))
	}
	t.end()
	if h.Dropped > 0 {
		fmt.Fprintf(out, "%s in between are no longer kept.\n", text.Counted(h.Dropped, "step"))
	}
}
