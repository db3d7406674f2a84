package learn

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
)

// Upsert is the kind of a call that only the table's history shows.
const Upsert planlog.Kind = "upsert"

// Call is one shape of the application's calls. It has no value, and names only columns and indexes that its table has.
type Call struct {
	Kind        planlog.Kind `json:"kind"`
	Count       int64        `json:"count"`
	FromHistory bool         `json:"from_history,omitzero"` // the table's versions show it, and not the log

	Column   string `json:"column,omitzero"` // that a search compares
	Metric   string `json:"metric,omitzero"`
	MinLimit int64  `json:"min_limit,omitzero"`
	MaxLimit int64  `json:"max_limit,omitzero"`
	Range    bool   `json:"distance_range,omitzero"`
	Pylance  bool   `json:"pylance,omitzero"` // it seems to come from there, and not from LanceDB

	Texts []string `json:"texts,omitzero"` // the columns of a text search that have no full-text index

	Conditions []predicate.Condition `json:"conditions,omitzero"`
	Postfilter bool                  `json:"postfilter,omitzero"`
	Guessed    bool                  `json:"guessed,omitzero"` // other columns fit the upserts as well as this key

	Indexes []string `json:"indexes,omitzero"` // that it uses
	Scans   []Scan   `json:"scans,omitzero"`

	searchesIndex bool
	indexed       []string // the columns of its conditions that an index answers
}

// Table is what was seen of one table.
type Table struct {
	Name   string `json:"table"`
	Logged string `json:"logged_as,omitzero"` // its path in the log, if that is not its own
	Calls  []Call `json:"calls"`

	Notes []string `json:"notes,omitzero"` // what the log cannot tell

	schema  *lance.Dataset
	indexes []api.Index
	reader  readers.LanceVersion
}

// NewTable returns one without calls. reader is the oldest Lance that uses it.
func NewTable(name string, t api.Table, reader readers.LanceVersion) *Table {
	return &Table{Name: name, schema: t.Columns(), indexes: t.Indexes, reader: reader}
}

// AddQuery adds a query of the log, unless it names no column of the table.
func (t *Table) AddQuery(q planlog.Query) {
	c := Call{Kind: q.Kind, Count: q.Count, Conditions: t.known(q.Conditions), Postfilter: q.Postfilter}
	for _, name := range append([]string{q.Index}, q.ScalarIndexes...) {
		if x, found := t.indexNamed(name); found {
			c.Indexes = append(c.Indexes, x.Name)
		}
	}
	for _, path := range q.Indexed {
		c.indexed = append(c.indexed, t.path(path))
		if x, found := t.indexOn(t.path(path)); found && len(q.ScalarIndexes) == 0 { // an older Lance names none
			c.Indexes = append(c.Indexes, x.Name)
		}
	}
	if q.Kind == planlog.Search {
		c.Column = t.searched(q)
		c.Metric = q.Metric
		c.MinLimit = q.MinLimit
		c.MaxLimit = q.MaxLimit
		c.Range = q.Range
		c.Pylance = q.Pylance
		c.searchesIndex = q.Index != ""
		if x, indexed := t.indexOn(c.Column); indexed && q.Index == planlog.Unnamed {
			c.Indexes = append(c.Indexes, x.Name)
		}
	}
	for _, column := range q.Texts {
		_, indexed := t.index(func(x api.Index) bool {
			return t.path(x.Path) == t.path(column) && x.Type == string(indextype.Inverted)
		})
		if t.path(column) != "" && !indexed {
			c.Texts = append(c.Texts, t.path(column))
		}
	}
	if c.Column != "" || q.Kind == planlog.Text || q.Kind != planlog.Search && len(c.Conditions) > 0 {
		t.add(c)
	}
}

// add counts a call with an earlier one of the same shape, whose plan may have differed in what does not matter here.
func (t *Table) add(c Call) {
	for i, earlier := range t.Calls {
		merged := c
		merged.Count = earlier.Count
		merged.MinLimit = earlier.MinLimit
		merged.MaxLimit = earlier.MaxLimit
		if reflect.DeepEqual(merged, earlier) {
			t.Calls[i].Count += c.Count
			t.Calls[i].MinLimit = min(cmp.Or(earlier.MinLimit, c.MinLimit), cmp.Or(c.MinLimit, earlier.MinLimit))
			t.Calls[i].MaxLimit = max(earlier.MaxLimit, c.MaxLimit)
			return
		}
	}
	t.Calls = append(t.Calls, c)
}

// Searched returns the columns of the vector searches.
func (t *Table) Searched() (columns []string) {
	for _, c := range t.Calls {
		if c.Column != "" {
			columns = with(columns, c.Column)
		}
	}
	return columns
}

// AddDeletes adds the deletes of the history that have a condition, unless the log has shown some.
func (t *Table) AddDeletes(count int64, condition predicate.Condition) {
	known := t.known([]predicate.Condition{condition})
	if len(known) > 0 && !slices.ContainsFunc(t.Calls, func(c Call) bool { return c.Kind == planlog.Delete && slices.Contains(c.Conditions, known[0]) }) {
		t.Calls = append(t.Calls, Call{Kind: planlog.Delete, Count: count, FromHistory: true, Conditions: known})
	}
}

// AddUpserts adds the upserts of the history, which match rows by a key.
func (t *Table) AddUpserts(count int64, key []string, guessed bool) {
	var conditions []predicate.Condition
	for _, column := range key {
		conditions = append(conditions, predicate.Condition{Column: column, Operator: predicate.Equals})
	}
	if conditions = t.known(conditions); len(conditions) > 0 {
		t.Calls = append(t.Calls, Call{Kind: Upsert, Count: count, FromHistory: true, Conditions: conditions, Guessed: guessed})
	}
}

// known returns the conditions on the table's scalar columns, in their stored spelling. Anything else may be part of a value.
func (t *Table) known(conditions []predicate.Condition) (list []predicate.Condition) {
	for _, c := range conditions {
		c.Column = t.path(c.Column)
		if c.Column != "" && !t.holdsVectors(c.Column) && !slices.Contains(list, c) {
			list = append(list, c)
		}
	}
	return list
}

// searched returns the column of a vector search, or nothing if that cannot be told.
func (t *Table) searched(q planlog.Query) string {
	if x, found := t.indexNamed(q.Index); found {
		return x.Path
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
		if isRead && t.holdsVectors(path) && !slices.Contains(read, path) {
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
	if err != nil {
		return ""
	}
	return c.Path
}

func (t *Table) holdsVectors(path string) bool {
	column, err := t.schema.Column(path)
	return err == nil && column.HoldsVectors()
}

func (t *Table) indexNamed(name string) (api.Index, bool) {
	return t.index(func(x api.Index) bool { return x.Name == name })
}

func (t *Table) indexOn(column string) (api.Index, bool) {
	return t.index(func(x api.Index) bool { return t.path(x.Path) == column })
}

func (t *Table) index(fits func(api.Index) bool) (api.Index, bool) {
	if i := slices.IndexFunc(t.indexes, fits); i >= 0 {
		return t.indexes[i], true
	}
	return api.Index{}, false
}

// kinds are in the order in which calls are shown.
var kinds = []planlog.Kind{planlog.Search, planlog.Text, planlog.Lookup, planlog.Count, Upsert, planlog.Delete}

// sortCalls puts the most frequent of each kind first.
func (t *Table) sortCalls() {
	slices.SortStableFunc(t.Calls, func(a, b Call) int {
		return cmp.Or(
			cmp.Compare(slices.Index(kinds, a.Kind), slices.Index(kinds, b.Kind)),
			cmp.Compare(b.Count, a.Count),
			strings.Compare(a.Shape(), b.Shape()),
		)
	})
}
