package learn

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
)

// maxCalls bounds those of a table that a report shows.
const maxCalls = 256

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

	Texts []string `json:"texts,omitzero"` // the columns of a text search that it scans

	Conditions []predicate.Condition `json:"conditions,omitzero"`
	Postfilter bool                  `json:"postfilter,omitzero"`
	Guessed    bool                  `json:"guessed,omitzero"` // other columns fit the upserts as well as this key

	Indexes []string `json:"indexes,omitzero"` // that it uses
	Scans   []Scan   `json:"scans,omitzero"`

	lastAt        times.Millis
	searchesIndex bool
	text          string   // the column of a text search, if it is known to have one
	indexed       []string // the columns of its conditions that an index answers
}

// Table is what was seen of one table.
type Table struct {
	Name   string `json:"table"`
	Logged string `json:"logged_as,omitzero"` // its path in the log, if that is not its own
	Calls  []Call `json:"calls"`

	Notes []string `json:"notes,omitzero"` // what the log cannot tell

	Fragments int      `json:"-"` // when it was first seen
	Key       []string `json:"-"` // of the first upserts in the log
	Ended     bool     `json:"-"` // the application has, so nobody needs to restart it

	schema  *lance.Dataset
	indexes []api.Index
	reader  readers.LanceVersion
	alone   bool                  // in its folder
	handles map[[2]string]*handle // by column and metric
}

// NewTable returns one without calls. reader is the oldest Lance that uses it.
func NewTable(name string, t api.Table, reader readers.LanceVersion) *Table {
	return &Table{Name: name, schema: t.Columns(), indexes: t.Indexes, reader: reader, handles: map[[2]string]*handle{}}
}

// Refresh takes the table's present columns and indexes.
func (t *Table) Refresh(now api.Table, alone bool) {
	t.alone = alone
	t.schema = now.Columns()
	t.indexes = now.Indexes
}

// AddQueries adds those of a part of the log that name a column of the table, and returns what they show.
func (t *Table) AddQueries(queries ...planlog.Query) (seen usage.Seen) {
	var calls []Call
	for _, q := range queries {
		if q.Kind == planlog.Upsert { // the history counts them, since the log lacks those that use an index
			seen = seen.Plus(t.upserts(q))
			continue
		}
		q.Count = q.Queries(t.Fragments)
		c := t.callOf(q)
		if c.Column != "" || q.Kind == planlog.Text || q.Kind != planlog.Search && len(c.Conditions) > 0 {
			t.add(c)
			calls = append(calls, c)
			seen = seen.Plus(t.counted(c, q))
		}
	}
	sortCalls(calls)
	seen.Learned = rule.Union(t.uses(calls), seen.Learned)
	for i := range seen.Searches {
		t.follow(&seen.Searches[i])
	}
	return seen
}

func (t *Table) callOf(q planlog.Query) Call {
	c := Call{Kind: q.Kind, Count: q.Count, Conditions: t.known(slices.Concat(q.Conditions, q.Verbatim)), Postfilter: q.Postfilter, lastAt: q.LastAt}
	t.noteUnread(q, c)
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
	if q.Kind == planlog.Text {
		t.readTexts(&c, q)
	}
	return c
}

// readTexts tells the columns that a text search scans from those whose index it uses. It scans unindexed rows there, too.
func (t *Table) readTexts(c *Call, q planlog.Query) {
	var columns []string
	for _, column := range slices.Concat(q.Texts, q.IndexedTexts) {
		columns = with(columns, t.path(column))
	}
	for _, x := range t.indexes {
		if x.Type == string(indextype.Inverted) && len(q.Texts)+len(q.IndexedTexts) == 0 {
			columns = with(columns, t.path(x.Path))
		}
	}
	for _, column := range columns {
		if x, indexed := t.textIndexOn(column); indexed && q.TextIndexed {
			c.Indexes = append(c.Indexes, x.Name)
			c.searchesIndex = true
		} else if column != "" {
			c.Texts = append(c.Texts, column)
		}
	}
	if len(columns) == 1 {
		c.text = columns[0]
	}
}

// noteUnread says that a filter was not understood. Its text may have values, so the note names only the table's columns.
func (t *Table) noteUnread(q planlog.Query, c Call) {
	unknown := func(condition predicate.Condition) bool {
		isPart := func(known predicate.Condition) bool {
			return strings.Contains(strings.ReplaceAll(known.Column, "`", ""), condition.Column)
		}
		return t.path(condition.Column) == "" && !slices.ContainsFunc(c.Conditions, isPart)
	}
	const note = "some filters could not be matched to a column: the table lacks it, or the log garbles its name." +
		" To index such a column, name it with --index, and also with --filter if searches filter by it"
	if (slices.ContainsFunc(q.Conditions, unknown) || len(q.Verbatim) > 0 && len(q.Conditions)+len(c.Conditions) == 0) && !slices.Contains(t.Notes, note) {
		t.Notes = append(t.Notes, note)
	}
}

// add counts a call with an earlier one of the same shape, whose plan may have differed in what does not matter here.
func (t *Table) add(c Call) {
	for i, earlier := range t.Calls {
		merged := c
		merged.Count = earlier.Count
		merged.lastAt = earlier.lastAt
		merged.MinLimit = earlier.MinLimit
		merged.MaxLimit = earlier.MaxLimit
		if reflect.DeepEqual(merged, earlier) {
			t.Calls[i].Count += c.Count
			t.Calls[i].lastAt = max(earlier.lastAt, c.lastAt)
			t.Calls[i].MinLimit = min(cmp.Or(earlier.MinLimit, c.MinLimit), cmp.Or(c.MinLimit, earlier.MinLimit))
			t.Calls[i].MaxLimit = max(earlier.MaxLimit, c.MaxLimit)
			return
		}
	}
	if len(t.Calls) < maxCalls {
		t.Calls = append(t.Calls, c)
	}
}

// SetHistory takes the deletes and upserts of the table's newest versions, the last of which was written at a time, and returns
// what they show. It leaves out the deletes that the log has shown.
func (t *Table) SetHistory(w inspect.Writes, key integrity.Key, at times.Millis) (seen usage.Seen) {
	t.Calls = slices.DeleteFunc(t.Calls, func(c Call) bool { return c.FromHistory })
	var calls []Call
	for _, deletes := range w.Conditions {
		known := t.known([]predicate.Condition{deletes.Condition})
		if len(known) > 0 && !slices.ContainsFunc(t.Calls, func(c Call) bool { return c.Kind == usage.Delete && slices.Contains(c.Conditions, known[0]) }) {
			calls = append(calls, Call{Kind: usage.Delete, Count: deletes.Deletes, FromHistory: true, Conditions: known})
		}
	}
	if w.Upserts > 0 {
		var conditions []predicate.Condition
		for _, column := range key.Columns {
			conditions = append(conditions, predicate.Condition{Column: column, Operator: predicate.Equals})
		}
		calls = append(calls, Call{Kind: usage.Upsert, Count: w.Upserts, FromHistory: true, Conditions: t.known(conditions), Guessed: key.Guessed})
	}
	for _, c := range calls {
		seen = seen.Plus(t.counted(c, planlog.Query{LastAt: at}))
	}
	t.Calls = append(t.Calls, calls...)
	seen.Learned = t.uses(calls)
	return seen
}

// sortCalls puts the most frequent of each kind first.
func sortCalls(calls []Call) {
	slices.SortStableFunc(calls, func(a, b Call) int {
		return cmp.Or(
			cmp.Compare(slices.Index(usage.Kinds, a.Kind), slices.Index(usage.Kinds, b.Kind)),
			cmp.Compare(b.Count, a.Count),
			strings.Compare(a.Shape(), b.Shape()),
		)
	})
}
