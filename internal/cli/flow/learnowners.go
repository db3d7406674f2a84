package flow

import (
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/learn"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
)

// findOwners returns the table of each query's shape, or nil.
func (l *Learner) findOwners(queries []planlog.Query) map[string]*watchedTable {
	tables := only(l.tables, func(t *watchedTable) bool { return t.readIn != nil })
	var places []learn.Place
	for _, t := range tables {
		at := local.Folder(t.content.Locator)
		places = append(places, learn.Place{Table: t.name, Paths: []string{loggedPath(at), loggedPath(at.Resolved())}})
	}
	owners := map[string]*watchedTable{}
	paths := map[string]string{} // by shape
	for _, q := range queries {
		if q.Table == "" {
			owners[q.Shape()] = l.ownerByIndex(q)
		} else {
			paths[q.Shape()] = l.pathOf(q, places)
		}
	}
	l.logged = slices.AppendSeq(l.logged, maps.Values(paths))
	slices.Sort(l.logged)
	l.logged = slices.Compact(l.logged)
	names := learn.Match(l.logged, places, func(path string) bool { return local.IsFolder("/" + path + "/_versions") })
	for _, shape := range slices.Sorted(maps.Keys(paths)) {
		path := paths[shape]
		i := slices.IndexFunc(tables, func(t *watchedTable) bool { return t.name == names[path] })
		if i < 0 {
			if !strings.HasPrefix(path+"/", loggedPath(l.Session.Folder)+"/") { // else it may be created again just now
				owners[shape] = nil
			}
			l.noteElsewhere(path)
			continue
		}
		owners[shape] = tables[i]
		if !slices.Contains(places[i].Paths, path) {
			tables[i].logged = "/" + path
		}
	}
	return owners
}

func (l *Learner) pathOf(q planlog.Query, places []learn.Place) string {
	if slices.ContainsFunc(places, func(p learn.Place) bool { return slices.Contains(p.Paths, q.Logged) }) {
		return q.Logged // its name has a percent sign
	}
	if target, err := filepath.EvalSymlinks("/" + q.Table); err == nil && l.Session.Folder.OnDisk() {
		return strings.TrimPrefix(target, "/")
	}
	return q.Table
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

func (l *Learner) noteElsewhere(path string) {
	if path = "/" + path; strings.HasSuffix(path, lance.Suffix) && !slices.Contains(l.result.Elsewhere, path) && len(l.result.Elsewhere) < mostWarnings {
		l.result.Elsewhere = append(l.result.Elsewhere, path)
	}
}

// ownerByIndex returns the one table that has the indexes of a plan which names only those, or nil.
func (l *Learner) ownerByIndex(q planlog.Query) *watchedTable {
	used := slices.DeleteFunc(append([]string{q.Index}, q.ScalarIndexes...), func(name string) bool { return name == "" })
	owners := slices.DeleteFunc(slices.Clone(l.tables), func(t *watchedTable) bool {
		if q.Segment != "" {
			return !slices.ContainsFunc(t.content.Indexes, func(x api.Index) bool { return x.UUID == q.Segment })
		}
		if q.TextIndexed && !slices.ContainsFunc(t.content.Indexes, func(x api.Index) bool { return x.Type == string(indextype.Inverted) }) {
			return true
		}
		return slices.ContainsFunc(used, func(name string) bool {
			return !slices.ContainsFunc(t.content.Indexes, func(x api.Index) bool { return x.Name == name })
		})
	})
	if (len(used) > 0 || q.TextIndexed) && len(owners) == 1 {
		return owners[0]
	}
	return nil
}
