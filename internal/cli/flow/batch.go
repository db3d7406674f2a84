package flow

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// What became of a table, beside the outcomes of a submission.
const (
	outcomeSkipped                          = intake.SubmissionSkipped // on purpose
	outcomeRefused    intake.SubmissionKind = "refused"                // by the master
	outcomeNotStarted intake.SubmissionKind = "not_started"            // a quota was full, or the command ended first
)

// TableOutcome is what became of one table of a pattern. After a wait, its job is as it ended.
type TableOutcome struct {
	Table string `json:"table"`
	api.Submitted
	Code refuse.Code `json:"code,omitzero"` // of a refusal
}

// Text is what there is to say of it.
func (t TableOutcome) Text() string {
	switch {
	case len(t.Advice) > 0:
		return t.Advice[0].Message
	case t.Removes != nil:
		return Joined("deletes "+text.Expiry(*t.Removes), t.Detail)
	case t.Job != nil && t.Job.State.Terminal():
		return Joined(text.Happened(*t.Job), t.Detail)
	}
	return t.Detail
}

// BatchResult is what became of the tables of a pattern.
type BatchResult struct {
	Pattern string         `json:"pattern"`
	Tables  []TableOutcome `json:"tables"`
}

// Batch is one kind of job for all tables of a pattern.
type Batch struct {
	Waiter
	Master  *client.Client
	Request intake.Submission
	Wait    bool
	Timeout time.Duration
}

// answerGrace is how long a command that is ended still waits to learn which jobs it has started.
const answerGrace = 3 * time.Second

// Run starts the jobs, and waits for them if it is asked to.
func (b *Batch) Run(ctx context.Context, arg string) (_ *BatchResult, err error) {
	var result BatchResult
	if result.Pattern, err = Namer(b.Master).Wildcard(ctx, arg); err != nil {
		return nil, err
	}
	if result.Tables, err = matchingTables(ctx, b.Master, result.Pattern, arg); err != nil {
		return nil, err
	}
	var tasks []*task
	for _, t := range result.Tables {
		tasks = append(tasks, &task{request: b.requestFor(t.Table), Submitted: t.Submitted})
	}
	send := &sender{watch: b.watch(b.Master), options: api.Batch{WholeQuota: true, RefuseLocked: true}, detach: !b.Wait, grace: answerGrace, answered: b.checkQuota}
	err = within(ctx, b.Timeout, func(ctx context.Context) error {
		return send.run(ctx, only(tasks, func(t *task) bool { return t.Outcome == outcomeNotStarted }))
	})
	for i, t := range tasks {
		result.Tables[i].Submitted = t.Submitted
		if t.refusal != nil {
			result.Tables[i].Submitted = api.Submitted{Outcome: outcomeRefused, Detail: t.refusal.Detail}
			result.Tables[i].Code = t.refusal.Code
		}
	}
	switch {
	case err == nil:
		err = b.verdict(result.Tables)
	case errors.Is(err, context.Canceled):
		err = exit.With(exit.Failed, "the command was ended; the jobs that it has started go on")
	case errors.Is(err, context.DeadlineExceeded):
		err = exit.With(exit.TimedOut, "%s have passed; the jobs that were started go on", times.Duration(b.Timeout)).
			Next("", remedy.Lancemaster("job", "list")...)
	}
	return &result, Resumable(err, b.Request.RequestID)
}

// requestFor gives each table a request id of its own, the same in each run.
func (b *Batch) requestFor(table string) intake.Submission {
	request := b.Request
	request.Table = table
	request.HeedRules = true
	request.FitTable = true
	if request.RequestID != "" {
		request.RequestID = api.DerivedID(request.RequestID, table)
	}
	if request.Mutation == mutation.Cleanup && b.Wait {
		request.Step = cmp.Or(request.Step, job.StepVersions)
	}
	return request
}

// checkQuota ends a command that does not wait once a quota is full.
func (b *Batch) checkQuota(_ context.Context, _ int, quota *api.Problem) error {
	if quota == nil || b.Wait {
		return nil
	}
	return quota.Then(remedy.Do("run it again with --wait, which starts the others as jobs end, and with --request-id " + b.Request.RequestID))
}

// verdict is the exit status of the worst outcome. A table that was skipped is no failure.
func (b *Batch) verdict(tables []TableOutcome) error {
	ended := func(state job.State) func(TableOutcome) bool {
		return func(t TableOutcome) bool { return b.Wait && t.Job != nil && t.Job.State == state && !text.Noop(*t.Job) }
	}
	for _, bad := range []struct {
		status int
		what   string
		is     func(TableOutcome) bool
	}{
		{exit.Damaged, "an index gives wrong rows or distances", func(t TableOutcome) bool {
			return t.Job != nil && text.Checked(*t.Job) && len(text.WrongIndexes(*t.Job)) > 0
		}},
		{exit.Unknown, "the outcome is unknown", ended(job.StateUnknown)},
		{exit.NotCommitted, "the job was not committed", ended(job.StateNotCommitted)},
		{exit.Failed, "no job was started", func(t TableOutcome) bool { return t.Outcome == outcomeRefused && t.Code != refuse.CodeLanceTooNew }},
	} {
		if found := only(tables, bad.is); len(found) > 0 {
			return exit.With(bad.status, "%s for %s; %s: %s", bad.what, safetext.Counted(len(found), "table"), found[0].Table, found[0].Text())
		}
	}
	if found := only(tables, func(t TableOutcome) bool { return t.Code == refuse.CodeLanceTooNew }); len(found) > 0 {
		why := reason.LanceTooNew.Withf("no job was started for %s; %s: %s", safetext.Counted(len(found), "table"), found[0].Table, found[0].Text())
		return &exit.Error{Status: exit.NeedsAttention, Why: why}
	}
	return nil
}
