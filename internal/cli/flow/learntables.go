package flow

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/learn"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

const (
	// fewToRead is how many tables are all read once more at the end, for their latest writes.
	fewToRead = 16
	// mostShapes bounds the queries whose table is remembered.
	mostShapes = 100_000
	// strayMemory is after how long a table is looked for again that some queries did not have.
	strayMemory = time.Minute
)

// watchedTable is a table in the folder of a learn.
type watchedTable struct {
	name    string
	root    string // of its catalog
	content api.Table
	readIn  *Session // the round in which that was read
	problem error    // why it could not be read
	logged  string

	seen      *learn.Table       // nil: nothing was
	health    report.TableHealth // when it was first seen
	key       integrity.Key
	history   inspect.Writes // as it was last reported
	uses      []rule.Use     // of this log
	announced bool
}

func (t *watchedTable) isSeen() bool {
	return t.seen != nil && (len(t.seen.Calls) > 0 || len(t.seen.Notes) > 0)
}

// collect takes the log's queries so far. It reads tables only for new shapes, now and then, and at the end.
func (l *Learner) collect(ctx context.Context, last bool) error {
	queries := l.Log.Take()
	all := l.surveyed.IsZero() || last && len(l.tables) <= fewToRead || !last && time.Since(l.surveyed) > usage.Heartbeat
	if all || len(l.owners) > mostShapes {
		l.owners = map[string]*watchedTable{}
		l.logged = l.logged[:min(len(l.logged), usage.MaxTables)]
	}
	if time.Since(l.disowned) > strayMemory {
		maps.DeleteFunc(l.owners, func(_ string, t *watchedTable) bool { return t == nil })
		l.disowned = time.Now()
	}
	unknown := only(queries, func(q planlog.Query) bool {
		_, known := l.owners[q.Shape()]
		return !known
	})
	if all || len(unknown) > 0 {
		if err := l.readTables(ctx, unknown, all); err != nil && (last || len(queries) > 0 || len(l.tables) > 0) {
			l.Log.PutBack(queries)
			return err
		}
	}
	if all {
		l.surveyed = time.Now()
	}
	l.distribute(queries, last)
	return nil
}

func (l *Learner) distribute(queries []planlog.Query, last bool) {
	byTable := map[*watchedTable][]planlog.Query{}
	for _, q := range queries {
		t := l.owners[q.Shape()]
		byTable[t] = append(byTable[t], q)
		if t != nil && q.Table == "" {
			l.placed += q.Count
		}
	}
	for _, t := range l.tables {
		if t.seen == nil {
			continue
		}
		t.seen.Logged = t.logged
		t.seen.Refresh(t.content, len(l.tables) == 1)
		l.add(t, t.seen.AddQueries(byTable[t]...))
		if last && l.Wrapped {
			l.add(t, t.seen.End())
		}
		hasNewKey := len(t.key.Columns) == 0 && len(t.seen.Key) > 0
		if hasNewKey {
			t.key.Columns = t.seen.Key
		}
		if hasNewKey || !reflect.DeepEqual(t.history, t.writes()) {
			t.history = t.writes()
			l.add(t, t.seen.SetHistory(t.history, t.key, t.content.At))
		}
	}
}

// readTables finds the tables of some queries, and reads them with their history. It also reads the new ones, or all.
func (l *Learner) readTables(ctx context.Context, queries []planlog.Query, all bool) error {
	if err := l.listTables(ctx); err != nil {
		return err
	}
	anywhere := slices.ContainsFunc(queries, func(q planlog.Query) bool { return q.Table == "" && l.ownerByIndex(q) == nil })
	l.inspect(ctx, func(t *watchedTable) bool { return all || t.readIn == nil || anywhere && t.seen != nil })
	owners := l.findOwners(queries)
	queried := map[*watchedTable]bool{}
	for _, t := range owners {
		queried[t] = true
	}
	l.inspect(ctx, func(t *watchedTable) bool { return queried[t] })
	rules, err := l.Master.Rules(ctx)
	if err != nil {
		return err
	}
	l.rules = rules.Rules
	isNew := func(t *watchedTable) bool {
		return t.seen == nil && t.problem == nil && (queried[t] || len(t.writes().Conditions) > 0 || t.writes().Upserts > 0)
	}
	l.eachTable(ctx, isNew, l.describe)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	// A table that could not be read is tried again with its next query.
	unread := slices.ContainsFunc(l.tables, func(t *watchedTable) bool { return t.readIn == nil })
	maps.DeleteFunc(owners, func(_ string, t *watchedTable) bool { return t == nil && unread || t != nil && t.seen == nil })
	maps.Copy(l.owners, owners)
	return nil
}

// listTables keeps what is known of those that are still there.
func (l *Learner) listTables(ctx context.Context) error {
	if err := l.StartReader(ctx); err != nil {
		return err
	}
	found, _, err := (&selection{l.Session, l.Session.Folder.String()}).tables(ctx)
	if err != nil {
		return err
	}
	known := map[string]*watchedTable{}
	for _, t := range l.tables {
		known[t.name] = t
	}
	l.tables = nil
	for _, t := range found {
		if t.Outcome == outcomeNotStarted {
			l.tables = append(l.tables, cmp.Or(known[t.Table], &watchedTable{name: t.Table, root: l.Catalog.Root}))
			delete(known, t.Table)
		}
	}
	maps.DeleteFunc(l.owners, func(_ string, t *watchedTable) bool { return t != nil && known[t.name] != nil })
	return nil
}

func (l *Learner) inspect(ctx context.Context, which func(*watchedTable) bool) {
	l.eachTable(ctx, func(t *watchedTable) bool { return t.readIn != l.Session && which(t) }, func(ctx context.Context, t *watchedTable) error {
		content, err := l.Master.Inspect(ctx, api.Inspect{Table: t.name, Writes: true})
		if err == nil {
			t.content = content
			t.readIn = l.Session
		}
		return err
	})
}

// eachTable reads some tables, and warns of those that fail.
func (l *Learner) eachTable(ctx context.Context, which func(*watchedTable) bool, read func(context.Context, *watchedTable) error) {
	some := only(l.tables, which)
	inParallel(len(some), readsAtOnce, func(i int) { some[i].problem = read(ctx, some[i]) })
	for _, t := range some {
		if p, refused := errors.AsType[*api.Problem](t.problem); refused && p.Code == refuse.CodeLanceTooNew {
			l.warn(t.name, reason.LanceTooNew.With(p.Detail))
		} else if t.problem != nil && ctx.Err() == nil {
			l.warn(t.name, reason.Unreadable.With("it was not read: "+t.problem.Error()))
		}
	}
}

// describe begins to follow a table.
func (l *Learner) describe(ctx context.Context, t *watchedTable) (err error) {
	if t.health, err = l.Master.TableHealth(ctx, t.name); err != nil {
		return err
	}
	if why := t.health.BlockedWhy; why.Code == reason.LanceTooNew { // none of the indexes would be built
		return &api.Problem{Code: refuse.CodeLanceTooNew, Detail: why.Detail}
	}
	t.key.Columns = t.health.Observed.Into(cmp.Or(rule.Find(l.rules, t.health.Rule), &rule.Rule{})).Key()
	t.seen = learn.NewTable(t.health.Name, t.content, t.health.OldestReader)
	t.seen.Fragments = t.health.Health.Fragments
	return nil
}

// writes are none until the table was read.
func (t *watchedTable) writes() inspect.Writes {
	if t.content.Writes == nil {
		return inspect.Writes{}
	}
	return *t.content.Writes
}
