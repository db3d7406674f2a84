package cli

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

func (a *cli) jobRetryCmd() *cobra.Command {
	var body api.Retry
	var wait bool
	var timeout time.Duration
	cmd := a.leaf(&cobra.Command{
		Use:        "retry JOB",
		SuggestFor: []string{"rerun", "restart", "resubmit"},
		Short:      "Submit a failed or cancelled job again",
		Long: `Submit a failed or cancelled job again. The new job has the same request, and works on the table as it is now.

A retry never applies a change twice, and never drops or replaces an index that was built or updated after the first
job was submitted. It is refused then, and also while the first job runs or after it succeeded.

` + exitWait,
		Example: `  lancemaster job retry 7 --wait`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		id, err := parseID[job.ID]("job", args[0])
		if err != nil {
			return err
		}
		body.RequestID = cmp.Or(body.RequestID, client.NewRequestID())
		return a.withClient(func(c *client.Client) error {
			answer, err := c.Retry(ctx, id, body)
			if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == refuse.CodeOutcomeUnknown {
				p.Step = remedy.Do("run it again with: --request-id " + body.RequestID)
			}
			if err != nil {
				return err
			}
			if answer.Job == nil || !wait {
				return a.print(answer, func(out *page) { submitted(out, answer) })
			}
			a.note("job %d retries job %d: %s", answer.Job.ID, id, text.Change(*answer.Job))
			return a.wait(ctx, c, *answer.Job, timeout)
		})
	})
	cmd.Flags().BoolVar(&wait, "wait", false, "wait for the new job, and exit by its outcome")
	cmd.Flags().StringVar(&body.RequestID, "request-id", "", "makes the command idempotent: the same id gives the same new job")
	timeoutFlag(cmd, &timeout)
	return cmd
}
