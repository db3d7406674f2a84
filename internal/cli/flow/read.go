package flow

import (
	"context"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// readLimit bounds a command that only reads a journal, with its wait for a run that has it.
const readLimit = 2 * time.Minute

// Read makes a call to the master of a folder, if one is given, and else to the usual one. It starts no job.
func Read[T any](ctx context.Context, s *Session, folder []string, call func(context.Context) (T, error)) (T, error) {
	s.Limit = readLimit
	return withJournal(ctx, s, folder, call)
}

// withJournal is Read within the session's own time limit.
func withJournal[T any](ctx context.Context, s *Session, folder []string, call func(context.Context) (T, error)) (answer T, err error) {
	if len(folder) == 0 {
		if s.Options.Data != "" {
			return answer, exit.Usagef("--data needs the folder of the journal's tables, too")
		}
		if err := s.Dial(); err != nil {
			return answer, err
		}
		defer s.Master.Close()
		return call(ctx)
	}
	s.Need = local.ReadJournal
	s.Resumes = "if a run has the journal, ask again when it has ended"
	find := func(ctx context.Context) error { return s.FindMasterOfJob(ctx, folder) }
	err = s.Run(ctx, find, func(ctx context.Context) (err error) {
		answer, err = call(ctx)
		return err
	})
	return answer, err
}

// Status waits until the session's own master has read its tables. That master has no worker, which is no fault.
func Status(ctx context.Context, s *Session) (api.Status, error) {
	giveUp := s.Now().Add(readLimit / 4)
	for {
		status, err := s.Master.Status(ctx)
		if err != nil {
			return status, err
		}
		if s.Own == nil {
			return withOutages(ctx, s.Master, status), nil
		}
		if !status.Summary.Incomplete || s.Now().After(giveUp) {
			return status.WithoutWorkers(), nil
		}
		if err := sleep(ctx, askEvery); err != nil {
			return status, err
		}
	}
}

// withOutages adds the stores that do not answer now, as the doctor does. The leader notices only at its next listing.
func withOutages(ctx context.Context, c *client.Client, status api.Status) api.Status {
	if status.Summary.Rules == 0 || slices.ContainsFunc(status.Troubles, func(t report.Trouble) bool { return t.Table == "" }) {
		return status
	}
	var d Diagnosis
	d.examineCatalogs(ctx, c)
	outages := slices.DeleteFunc(d.Warnings, func(w members.Warning) bool { return !w.Urgent })
	status.Warnings = slices.Insert(status.Warnings, 0, outages...)
	return status
}

// Job reads one.
func (s *Session) Job(ctx context.Context, id job.ID) (api.Job, error) {
	j, err := s.Master.Job(ctx, id)
	if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == refuse.CodeNotFound && s.FindsByFolder() {
		p.Step = remedy.Run("a later job of its kind may have replaced it in the list", s.Command("job", "list"))
	}
	return j, err
}

// ListJobs lists the open jobs first, however old they are.
func ListJobs(ctx context.Context, c *client.Client, query url.Values) (api.Jobs, error) {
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
