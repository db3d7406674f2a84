package learn

import (
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
)

// known returns the conditions on the table's scalar columns, in their stored spelling. Anything else may be part of a value.
func (t *Table) known(conditions []predicate.Condition) (list []predicate.Condition) {
	for _, c := range conditions {
		c.Column = t.path(c.Column)
		if c.Column != "" && !t.hasVectors(c.Column) && !slices.Contains(list, c) {
			list = append(list, c)
		}
	}
	return list
}

// searched returns the column of a vector search, or nothing if that cannot be told.
func (t *Table) searched(q planlog.Query) string {
	if x, found := t.indexNamed(q.Index); found {
		return t.path(x.Path)
	}
	candidates := q.Read
	if q.Index == planlog.Unnamed {
		candidates = nil
		for _, x := range t.indexes {
			candidates = append(candidates, x.Path)
		}
	}
	var read []string
	for _, f := range t.schema.Fields {
		path := t.path(t.schema.PathOf(f.ID))
		// A plan names a whole struct where it reads all of its fields.
		isRead := slices.ContainsFunc(candidates, func(column string) bool { return strings.HasPrefix(path+".", t.path(column)+".") })
		if isRead && t.hasVectors(path) && !slices.Contains(read, path) {
			read = append(read, path)
		}
	}
	if len(read) > 1 { // the filter has read the others
		read = slices.DeleteFunc(read, func(path string) bool {
			return slices.ContainsFunc(q.Conditions, func(c predicate.Condition) bool { return t.path(c.Column) == path })
		})
	}
	if len(read) != 1 {
		return ""
	}
	return read[0]
}

// path returns the stored spelling of a column, or nothing.
func (t *Table) path(column string) string {
	c, err := t.schema.Column(column)
	if err != nil { // a log quotes no name, so a dot may be a part of one
		c, err = t.schema.Column("`" + strings.ReplaceAll(column, "`", "``") + "`")
	}
	if err != nil || !usage.Keeps(c.Path) {
		return ""
	}
	return c.Path
}

func (t *Table) hasVectors(path string) bool {
	column, err := t.schema.Column(path)
	return err == nil && column.HasVectors()
}

func (t *Table) indexNamed(name string) (api.Index, bool) {
	return t.index(func(x api.Index) bool { return x.Name == name })
}

func (t *Table) indexOn(column string) (api.Index, bool) {
	return t.index(func(x api.Index) bool { return t.path(x.Path) == column })
}

func (t *Table) textIndexOn(column string) (api.Index, bool) {
	return t.index(func(x api.Index) bool { return t.path(x.Path) == column && x.Type == string(indextype.Inverted) })
}

func (t *Table) index(fits func(api.Index) bool) (api.Index, bool) {
	if i := slices.IndexFunc(t.indexes, fits); i >= 0 {
		return t.indexes[i], true
	}
	return api.Index{}, false
}
