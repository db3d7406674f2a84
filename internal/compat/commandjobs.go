package compat

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// Today's list has the open jobs first. Its token for the next page says in which part it goes on, so that a script
// that passes it to --page-token sees each job once. A token without a mark goes on in the old order, the newest first.
const (
	markOpen   = "open."
	markClosed = "closed."
)

// runOldJobList finds out whether --table is DATABASE.TABLE, and not a name with a dot. It is if a job has these names,
// or if the catalog's tables have no names of their own.
func runOldJobList(ctx context.Context, l *Line, today func([]string) error) error {
	if err := l.filled("dataset", "refresh"); err != nil {
		return err
	}
	database, table, invalid := l.databaseAndTable()
	if catalog := l.text("catalog"); catalog != "" && invalid == nil && !strings.Contains(database, "/") {
		err := l.withClient(func(c *client.Client) error {
			list, err := c.Jobs(ctx, url.Values{"catalog": {catalog}, "database": {database}, "name": {table}, "limit": {"1"}})
			if err != nil {
				return err
			}
			k, _ := c.Catalog(ctx, catalog) // one that is gone has no root
			if slices.ContainsFunc(list.Jobs, l.inTable) || k.Root == "" && !strings.Contains(table, "/") || l.given("dataset") {
				l.old = true
				markOld(l.cmd.Flag("table"))
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return today(l.args)
}

func (l *Line) inTable(j api.Job) bool {
	return j.Target.Database+"."+j.Target.Table == l.text("table")
}

// ListJobs adds the old filters to a query, and lists a page of jobs. page asks for one page in the order of the API,
// and today for one in today's order.
func (l *Line) ListJobs(query url.Values, page, today func(url.Values) (api.Jobs, error)) (list api.Jobs, err error) {
	if err := l.filterJobs(query); err != nil {
		return list, err
	}
	limit, _ := strconv.Atoi(query.Get("limit")) // it is the value of a flag for numbers
	token := l.text("page-token")
	switch {
	case !l.old && query.Has("open"):
		return today(query)
	case !l.old:
		list, err = today(query)
		return markToken(list, limit), err
	case strings.HasPrefix(token, markOpen):
		list, err = page(resumed(query, "true", token[len(markOpen):]))
		list.Next = markOpen + list.Next
		if list.Next == markOpen {
			list.Next = markClosed
		}
	case strings.HasPrefix(token, markClosed):
		if list, err = page(resumed(query, "false", token[len(markClosed):])); list.Next != "" {
			list.Next = markClosed + list.Next
		}
	default:
		list, err = page(resumed(query, query.Get("open"), token))
	}
	if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == refuse.CodeInvalid && !l.given("page-token", "dataset") {
		return list, l.program.Usagef("%s", p.Detail) // the program itself checked the other flags
	}
	if query.Has("database") { // a master of 0.2.0 ignores that filter
		list.Jobs = slices.DeleteFunc(list.Jobs, func(j api.Job) bool { return !l.inTable(j) })
	}
	if err == nil && list.Next != "" && !l.forPrograms() {
		l.note("next page: add --page-token %s", list.Next)
	}
	return list, err
}

func (l *Line) filterJobs(query url.Values) error {
	if l.given("table") && IsOldFlag(l.cmd.Flag("table")) {
		database, table, err := l.databaseAndTable()
		if err != nil {
			return err
		}
		query.Set("database", database)
		query.Set("name", table)
	}
	if l.given("refresh") {
		query.Set("refresh_state", strings.Join(l.list("refresh"), ","))
	}
	if !l.given("dataset") {
		return nil
	}
	if query.Has("table") {
		return l.program.Usagef("--dataset goes with --table only if that is DATABASE.TABLE, with --catalog")
	}
	address, err := l.dataset()
	query.Set("table", address)
	return err
}

func resumed(query url.Values, open, token string) url.Values {
	for name, value := range map[string]string{"open": open, "page_token": token} {
		if value != "" {
			query.Set(name, value)
		}
	}
	return query
}

// markToken marks the token of a page in today's order. Without open jobs, both orders are the same.
func markToken(list api.Jobs, limit int) api.Jobs {
	n := len(list.Jobs)
	switch {
	case n == 0 || !list.Jobs[0].IsOpen:
	case list.Jobs[n-1].IsOpen && list.Next != "":
		list.Next = markOpen + list.Next
	case list.Next != "" || list.Jobs[n-1].IsOpen && n >= limit:
		list.Next = markClosed + list.Next
	}
	return list
}
