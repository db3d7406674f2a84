package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/compat"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/value"
)

func (a *cli) jobCmd() *cobra.Command {
	return a.group(&cobra.Command{
		Use:   "job",
		Short: "List, follow, explain, cancel and retry jobs",
		Long: `List, follow, explain, cancel and retry jobs. A job builds, drops or checks an index, or maintains a table.

A job is PENDING, then RUNNING, and ends COMMITTED (it succeeded), NOT_COMMITTED (it failed, was cancelled or had
nothing to do) or, rarely, UNKNOWN. Until then, no other job can change the same index. If a worker is lost, its
job goes to another one.

After NOT_COMMITTED a build or a drop has changed no index. Maintenance commits in steps, and the steps that it had
committed stay.`,
		Example: `  lancemaster job list --state failed
  lancemaster job explain 7
  lancemaster job retry 7 --wait`,
	}, a.jobListCmd(), a.jobShowCmd(), a.jobExplainCmd(), a.jobHistoryCmd(), a.jobWatchCmd(), a.jobWaitCmd(),
		a.jobRetryCmd(), a.jobCancelCmd(), a.jobReleaseSlotCmd(), a.jobForceReleaseCmd())
}

func (a *cli) jobListCmd() *cobra.Command {
	s := a.lookBack()
	cmd := a.leaf(&cobra.Command{
		Use:   "list [DIR|URI]",
		Short: "List jobs, with how long each took and what happened",
		Long: `List jobs: those that need an operator first, then the unfinished ones, then the newest. TOOK is the time that workers
spent on a job. NOTHING_TO_DO is a NOT_COMMITTED job that found no work, and DONE a COMMITTED check, which changes
nothing. DAMAGED is a COMMITTED verify that found damage. -o wide adds why each job was ordered, and the details of
the protocol.

A job is listed when it meets all the conditions given. --state failed lists the jobs that ended without success and
were not cancelled. --since and --until take a time like 2026-03-01T12:00:00Z, or how long ago, like 24h.

` + lookBackHelp,
		Example: `  lancemaster job list ~/tables
  lancemaster job list --state failed --search items
  lancemaster job list --since 24h -o json`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		return s.read(ctx, args, func(ctx context.Context) error {
			query, err := a.jobQuery(cmd)
			if err != nil {
				return err
			}
			return show(a, func(c *client.Client) (api.Jobs, error) {
				return a.line.ListJobs(query,
					func(q url.Values) (api.Jobs, error) { return fullPage(ctx, c, q) },
					func(q url.Values) (api.Jobs, error) { return listJobs(ctx, c, q) })
			}, jobTable)
		})
	})
	f := cmd.Flags()
	f.StringSlice("state", nil, "pending, running, committed, not_committed, unknown or failed; or several")
	f.String("search", "", "only those with this text in the name of their table or index, in any case")
	f.Bool("open", false, "only jobs that still lock something or occupy a worker; =false: only the others")
	f.Bool("unresolved", false, "only jobs that still lock their index or table; =false: only the others")
	f.String("catalog", "", "only this catalog's")
	f.String("table", "", "only this table's")
	f.String("index", "", "only those of the index with this name")
	f.String("backend", "", "only those sent to the worker or backend with this id")
	f.String("since", "", "only those submitted at or after this time")
	f.String("until", "", "only those submitted before this time")
	f.Int("limit", 100, "jobs at most, 1 to 1000")
	a.complete(cmd, "state", "PENDING", "RUNNING", "COMMITTED", "NOT_COMMITTED", "UNKNOWN", "failed")
	return a.staleRead(s.addDataFlag(cmd))
}

// jobQuery turns the flags given into the parameters of the API, which have their names.
func (a *cli) jobQuery(cmd *cobra.Command) (url.Values, error) {
	query := url.Values{}
	var err error
	cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		given := f.Value.String()
		switch {
		case err != nil || !f.Changed && f.Name != "limit" || f.Name == "stale" || f.Name == "data" || compat.IsOldFlag(f):
			return
		case given == "" || given == "[]": // as by a script's variable that is not set
			err = usagef("--%s is empty; give it a value or leave it out", f.Name)
		case f.Name == "state":
			given = strings.Trim(given, "[]")
		case f.Name == "table":
			given, err = a.table(cmd.Context(), given)
		case f.Name == "since", f.Name == "until":
			given, err = a.instant("--"+f.Name, given)
		}
		query.Set(f.Name, given)
	})
	return query, err
}

// instant reads an RFC 3339 time, or how long ago it was.
func (a *cli) instant(flag, s string) (string, error) {
	d, err := value.Duration(strings.TrimSuffix(s, " ago"))
	if errors.As(err, new(*value.AmbiguousError)) {
		return "", usagef("%s: %v", flag, err)
	}
	if err == nil && d >= 0 {
		return times.Millis(a.now().Add(-d).UnixMilli()).String(), nil
	}
	at, err := value.Instant(s)
	if err != nil {
		return "", usagef("%s %q is neither a time like 2026-03-01T12:00:00Z nor how long ago, like 24h", flag, s)
	}
	return at.Format(time.RFC3339Nano), nil
}

// listJobs lists the open jobs first, however old they are.
func listJobs(ctx context.Context, c *client.Client, query url.Values) (api.Jobs, error) {
	if query.Has("open") {
		return fullPage(ctx, c, query)
	}
	query.Set("open", "true")
	out, err := fullPage(ctx, c, query)
	slices.SortStableFunc(out.Jobs, func(x, y api.Job) int { return attention(x) - attention(y) })
	limit, _ := strconv.Atoi(query.Get("limit")) // it is the value of a flag for numbers
	if err != nil || len(out.Jobs) >= limit {
		return out, err
	}
	query.Set("open", "false")
	query.Set("limit", strconv.Itoa(limit-len(out.Jobs)))
	closed, err := fullPage(ctx, c, query)
	out.Jobs = slices.DeleteFunc(out.Jobs, func(open api.Job) bool { // it has ended between the two requests
		return slices.ContainsFunc(closed.Jobs, func(j api.Job) bool { return j.ID == open.ID })
	})
	return api.Jobs{Jobs: append(out.Jobs, closed.Jobs...), Next: closed.Next}, err
}

// fullPage reads on where a master has cut its search short.
func fullPage(ctx context.Context, c *client.Client, query url.Values) (api.Jobs, error) {
	query = maps.Clone(query)
	limit, _ := strconv.Atoi(query.Get("limit")) // it is the value of a flag for numbers
	out, err := c.Jobs(ctx, query)
	for err == nil && out.Next != "" && len(out.Jobs) < limit {
		query.Set("page_token", out.Next)
		query.Set("limit", strconv.Itoa(limit-len(out.Jobs)))
		var more api.Jobs
		more, err = c.Jobs(ctx, query)
		out = api.Jobs{Jobs: append(out.Jobs, more.Jobs...), Next: more.Next}
	}
	return out, err
}

// attention sorts jobs: those that wait for a person come first.
func attention(j api.Job) int {
	switch {
	case j.State == job.StateUnknown:
		return 0
	case j.Refresh.State == job.RefreshFailed:
		return 1
	}
	return 2
}

func jobTable(out *page, list api.Jobs) {
	t := newTable(out, "JOB", "KIND", "STATE", "AGE", "TOOK", "TABLE", "INDEX").
		wide("TYPE", "COLUMN", "REFRESH", "HOLDS", "BACKEND", "RESULT", "BY", "ADDRESS", "WHY").last("WHAT HAPPENED")
	for _, j := range list.Jobs {
		refresh, backend, result, took := "", "", "", ""
		if j.Refresh.State != job.RefreshNotRequired {
			refresh = j.Refresh.State.String()
		}
		if j.Dispatch.Dispatched() {
			backend, took = fmt.Sprint(j.Dispatch.BackendID), text.Duration(text.Took(j, out.now))
		}
		if j.Result != nil {
			result = text.Result(j.Result)
		}
		t.row(j.ID, j.Spec.Mutation, text.State(j), out.age(j.CreatedAt), took, text.TableName(j.Target), j.Target.IndexName,
			text.IndexType(j), j.Spec.Column, refresh, holds(j), backend, result, j.Creator, j.Target.Locator, text.Why(j), happened(j))
	}
	t.end()
	if list.Next != "" {
		fmt.Fprintf(out, "There are more jobs: add a filter, or raise --limit.\n")
	}
}

// happened is a job's line in a list, which begins with what needs an operator.
func happened(j api.Job) string {
	line := text.Happened(j)
	if percent, known := text.Percent(j); known {
		line += fmt.Sprintf(", %d%%", int(percent))
	}
	if j.Refresh.State == job.RefreshFailed {
		return "the catalog's metadata could not be refreshed; " + line
	}
	return line
}

// holds says what a job keeps others from.
func holds(j api.Job) string {
	return strings.Trim(map[bool]string{true: "name"}[j.FenceHeld]+","+map[bool]string{true: "slot"}[j.SlotHeld], ",")
}
