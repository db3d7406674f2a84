package flow

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/learn"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
)

// watchedTable is a table in the folder of a learn.
type watchedTable struct {
	name    string
	content api.Table
	problem error // why it could not be read
	logged  string
	queries []planlog.Query

	seen *learn.Table // nil: nothing was
	rule *rule.Rule   // its present one; may be nil
}

// readTables reads all tables of the folder with their history, and gives each its queries.
func (l *learner) readTables(ctx context.Context) error {
	found, _, err := (&selection{l.Session, l.Session.Folder.String()}).tables(ctx)
	if err != nil {
		return err
	}
	for _, t := range found {
		if t.Outcome == outcomeNotStarted {
			l.tables = append(l.tables, &watchedTable{name: t.Table})
		}
	}
	l.eachTable(func(t *watchedTable) (err error) {
		t.content, err = l.Master.Inspect(ctx, api.Inspect{Table: t.name, Writes: true})
		return err
	})
	l.assignQueries()
	rules, err := l.Master.Rules(ctx)
	if err != nil {
		return err
	}
	l.eachTable(func(t *watchedTable) error { return l.describe(ctx, t, rules.Rules) })
	return ctx.Err()
}

// eachTable reads the tables, and leaves out those that fail.
func (l *learner) eachTable(read func(*watchedTable) error) {
	inParallel(len(l.tables), readsAtOnce, func(i int) { l.tables[i].problem = read(l.tables[i]) })
	l.tables = slices.DeleteFunc(l.tables, func(t *watchedTable) bool {
		if p, refused := errors.AsType[*api.Problem](t.problem); refused && p.Code == refuse.CodeLanceTooNew {
			l.warn(t.name, reason.LanceTooNew.With(p.Detail))
		} else if t.problem != nil {
			l.warn(t.name, reason.Unreadable.With("it was not read: "+t.problem.Error()))
		}
		return t.problem != nil
	})
}

// assignQueries gives each query of the log to its table.
func (l *learner) assignQueries() {
	var places []learn.Place
	for _, t := range l.tables {
		at := local.Folder(t.content.Locator)
		places = append(places, learn.Place{Table: t.name, Paths: []string{loggedPath(at), loggedPath(at.Resolved())}})
	}
	queries := l.Log.Queries()
	var logged []string
	for i, q := range queries {
		if slices.ContainsFunc(places, func(p learn.Place) bool { return slices.Contains(p.Paths, q.Logged) }) {
			queries[i].Table = q.Logged // its name has a percent sign
		} else if target, err := filepath.EvalSymlinks("/" + q.Table); err == nil && l.Session.Folder.OnDisk() {
			queries[i].Table = strings.TrimPrefix(target, "/")
		}
		logged = append(logged, queries[i].Table)
	}
	slices.Sort(logged)
	names := learn.Match(slices.Compact(logged), places, func(path string) bool { return local.IsFolder("/" + path + "/_versions") })
	for _, q := range queries {
		i := slices.IndexFunc(l.tables, func(t *watchedTable) bool { return t.name == names[q.Table] })
		if i < 0 {
			l.noteElsewhere(q.Table)
			continue
		}
		l.tables[i].queries = append(l.tables[i].queries, q)
		if !slices.Contains(places[i].Paths, q.Table) {
			l.tables[i].logged = "/" + q.Table
		}
	}
	for _, q := range l.Log.Tableless() {
		l.assignByIndex(q)
	}
}

// loggedPath is a table's path as a plan has it.
func loggedPath(table local.Folder) string {
	if dir, local := uri.LocalPath(string(table)); local {
		return strings.TrimPrefix(dir, "/")
	}
	address, err := url.Parse(string(table))
	if err != nil {
		return string(table)
	}
	return strings.TrimPrefix(address.Path, "/")
}

func (l *learner) noteElsewhere(path string) {
	if path = "/" + path; strings.HasSuffix(path, lance.Suffix) && !slices.Contains(l.result.Elsewhere, path) {
		l.result.Elsewhere = append(l.result.Elsewhere, path)
	}
}

// assignByIndex gives a query whose plan names only indexes to the one table that has them.
func (l *learner) assignByIndex(q planlog.Query) {
	used := slices.DeleteFunc(append([]string{q.Index}, q.ScalarIndexes...), func(name string) bool { return name == "" })
	owners := slices.DeleteFunc(slices.Clone(l.tables), func(t *watchedTable) bool {
		if q.Segment != "" {
			return !slices.ContainsFunc(t.content.Indexes, func(x api.Index) bool { return x.UUID == q.Segment })
		}
		return slices.ContainsFunc(used, func(name string) bool {
			return !slices.ContainsFunc(t.content.Indexes, func(x api.Index) bool { return x.Name == name })
		})
	})
	if len(used) > 0 && len(owners) == 1 {
		owners[0].queries = append(owners[0].queries, q)
		l.result.Log.Unreadable -= q.Count
	}
}

// describe collects the calls of a table that has any, and finds its rule.
func (l *learner) describe(ctx context.Context, t *watchedTable, rules []rule.Rule) error {
	writes := t.writes()
	if len(t.queries) == 0 && len(writes.Conditions) == 0 && writes.Upserts == 0 {
		return nil
	}
	health, err := l.Master.TableHealth(ctx, t.name)
	if err != nil {
		return err
	}
	if why := health.Blocker(); why.Code == reason.LanceTooNew { // none of the indexes would be built
		return &api.Problem{Code: refuse.CodeLanceTooNew, Detail: why.Detail}
	}
	t.rule = rule.Find(rules, health.Rule)
	t.seen = learn.NewTable(health.Name, t.content, health.OldestReader)
	t.seen.Logged = t.logged
	for _, q := range t.queries {
		t.seen.AddQuery(q)
	}
	for _, c := range writes.Conditions {
		t.seen.AddDeletes(c.Deletes, c.Condition)
	}
	if writes.Upserts > 0 {
		t.seen.AddUpserts(writes.Upserts, t.rule.Key(), false)
	}
	return nil
}

// writes are none where the master is of an older release.
func (t *watchedTable) writes() inspect.Writes {
	if t.content.Writes == nil {
		return inspect.Writes{}
	}
	return *t.content.Writes
}

// lacksKey reports whether the table has upserts, and only its rows can tell their key.
func (t *watchedTable) lacksKey() bool { return t.writes().Upserts > 0 && len(t.rule.Key()) == 0 }

// findKeys has a worker read the keys of upserts. All else that was learned holds without them.
func (l *learner) findKeys(ctx context.Context) {
	tables := slices.DeleteFunc(slices.Clone(l.tables), func(t *watchedTable) bool { return !t.lacksKey() })
	var tasks []*task
	for _, t := range tables {
		tasks = append(tasks, &task{request: intake.Submission{Table: t.name, Mutation: mutation.Verify, Options: job.Options{Integrity: integrity.Options{KeyOnly: true}}}})
	}
	limited, cancel := context.WithTimeout(ctx, keyTime)
	defer cancel()
	err := l.CancelLeftovers(limited)
	if err == nil {
		err = l.carryOut(limited, tasks...)
	}
	const unknown = "the key of its upserts is not known: "
	for i, t := range tables {
		j := tasks[i].Job
		switch failure := l.failure(tasks[i]); {
		case failure != nil:
			failure.Why.Detail = unknown + failure.Why.Text()
			l.warn(t.seen.Name, failure.Why)
		case j == nil || !settled(*j):
			l.warn(t.seen.Name, reason.NoWorker.With(fmt.Sprintf("%sno worker has read it: %v", unknown, err)))
		case j.Report() != nil && j.Report().Key != nil:
			l.addKey(t, *j.Report().Key)
		}
	}
}

func (l *learner) addKey(t *watchedTable, key integrity.Key) {
	t.seen.AddUpserts(t.writes().Upserts, key.Columns, key.Guessed)
	if len(key.Columns) == 0 && len(key.Candidates) > 0 {
		l.warn(t.seen.Name, reason.WritesScan.With(fmt.Sprint("its upserts may match rows by any of ", key.Candidates)).
			Then(remedy.Do("give the right one key: true in the rule")))
	}
}
