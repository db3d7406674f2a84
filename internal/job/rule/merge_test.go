package rule

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// listOf reads rules or edits in the flow style of YAML, which is JSON with fewer quotes.
func listOf[T any](t *testing.T, text string) (list []T) {
	t.Helper()
	var tree any
	if err := yaml.Unmarshal([]byte("["+text+"]"), &tree); err != nil {
		t.Fatal(err)
	}
	data, err := json.Marshal(tree)
	if err == nil {
		err = json.Unmarshal(data, &list)
	}
	if err != nil {
		t.Fatal(err)
	}
	return list
}

func mustMerge(t *testing.T, stored []Rule, edits ...Edit) Merged {
	t.Helper()
	m, refusal := Merge(stored, edits, Lookups{})
	if refusal != nil {
		t.Fatal(refusal)
	}
	return m
}

func TestMerge(t *testing.T) {
	const wide = `{tables: l/**, lag: 5m, never: [CLEANUP], keep_versions: 30d}`
	lookups := Lookups{
		Overridden: map[string][]string{"l/t*": {"l/*ed"}},
		Schemas:    map[string]Schema{"l/docs": {ScalarColumns: []string{"id"}, VectorIndexes: []Index{{Column: "v", Name: "own"}}}},
	}
	for _, c := range []struct{ name, stored, edits, want string }{
		{
			"what is not given stays",
			wide, `{tables: l/**, rows: 7}`,
			`{tables: l/**, lag: 5m, rows: 7, never: [CLEANUP], keep_versions: 30d}`,
		},
		{
			"null and zero values bring back the default",
			`{tables: l/a, lag: 5m, rows: 7, never: [CHECK], fresh_handles: true}`, `{tables: l/a.lance, lag: null, rows_share: 0, never: [], fresh_handles: false}`,
			`{tables: l/a}`,
		},
		{"a share replaces a count", `{tables: l/a, rows: 7}`, `{tables: l/a, rows_share: 0.5}`, `{tables: l/a, rows_share: 0.5}`},
		{
			"a new rule inherits only protections, and its never adds",
			wide, `{tables: l/a, never: [compact]}`,
			`{tables: l/a, never: [COMPACT, CLEANUP], keep_versions: 30d}`,
		},
		{"it also inherits where patterns overlap", `{tables: l/*ed, hours: 01:00-02:00}`, `{tables: l/t*}`, `{tables: l/t*, hours: 01:00-02:00}`},
		{"never replaces the list of a stored rule", `{tables: l/a, never: [CLEANUP]}`, `{tables: l/a, never: [compact]}`, `{tables: l/a, never: [COMPACT]}`},
		{"mode add", `{tables: l/a, never: [CLEANUP]}`, `{tables: l/a, never: [compact], never_mode: add}`, `{tables: l/a, never: [COMPACT, CLEANUP]}`},
		{"an empty list clears in mode add", `{tables: l/a, never: [CLEANUP]}`, `{tables: l/a, never: [], never_mode: add}`, `{tables: l/a}`},
		{"mode replace", wide, `{tables: l/a, never: [compact], never_mode: replace}`, `{tables: l/a, never: [COMPACT], keep_versions: 30d}`},
		{"a whole rule keeps and inherits nothing", wide, `{tables: l/**, replace: true}, {tables: l/a, replace: true}`, `{tables: l/**}, {tables: l/a}`},
		{"a copy", wide, `{tables: l/a, copy_of: l/**, never: null}`, `{tables: l/a, lag: 5m, keep_versions: 30d}`},
		{"edits of one rule add up", ``, `{tables: l/a, replace: true, lag: 5m}, {tables: l/a, rows: 7}`, `{tables: l/a, lag: 5m, rows: 7}`},
		{"narrower rules stay by default", `{tables: l/a}`, `{tables: l/**, never: [cleanup]}`, `{tables: l/**, never: [CLEANUP]}`},
		{
			"narrower rules get the protections, but keep their own values",
			`{tables: l/a, never: [CHECK]}, {tables: l/b, keep_versions: 2d, hours: 03:00-04:00}, {tables: m/a}`,
			`{tables: l/**, lag: 5m, never: [cleanup], keep_versions: 30d, hours: 01:00-02:00, protect_narrower: true}`,
			`{tables: l/**, lag: 5m, never: [CLEANUP], keep_versions: 30d, hours: 01:00-02:00},
			 {tables: l/a, never: [CHECK, CLEANUP], hours: 01:00-02:00},
			 {tables: l/b, never: [CLEANUP], keep_versions: 2d, hours: 03:00-04:00}`,
		},
		{
			"a retention passes to no rule that has none",
			`{tables: l/a}, {tables: l/b, keep_versions: 2d, fresh_handles: true}`,
			`{tables: l/**, keep_versions: 7d, erase_within: 30d, fresh_handles: true, protect_narrower: true}`,
			`{tables: l/**, keep_versions: 7d, erase_within: 30d, fresh_handles: true}, {tables: l/b, keep_versions: 2d, erase_within: 30d, fresh_handles: true}`,
		},
		{"nor to one with only a deadline", `{tables: l/a, erase_within: 30d}`, `{tables: l/**, keep_versions: 90d, protect_narrower: true}`, `{tables: l/**, keep_versions: 90d}`},
		{"a new rule has the retention that its tables had", `{tables: l/**, keep_versions: 2d}`, `{tables: l/a, lag: 5m}`, `{tables: l/a, lag: 5m, keep_versions: 2d}`},
		{"a new rule has none if some of its tables had none", `{tables: l/**, erase_within: 30d, keep_versions: 2d}, {tables: l/*ed}`, `{tables: l/t*}`, `{tables: l/t*}`},
		{"a new rule takes none from some of its tables", `{tables: l/*ed, erase_within: 30d, keep_versions: 20d}`, `{tables: l/t*}`, `{tables: l/t*}`},
		{"forever", ``, `{tables: l/**, keep_versions: Forever}`, `{tables: l/**, keep_versions: forever}`},
		{"only the given protections are passed on", wide + `, {tables: l/a}`, `{tables: l/**, lag: 5m, protect_narrower: true}`, wide},
		{"a wider rule gets none", `{tables: l/**}`, `{tables: l/*, never: [cleanup], protect_narrower: true}`, `{tables: l/*, never: [CLEANUP]}`},
		{
			"a file protects stored rules and not its own, and flags protect both",
			`{tables: l/b}`,
			`{tables: l/a, replace: true}, {tables: l/**, never: [cleanup], replace: true, protect_narrower: true},
			 {tables: l/**, never: [check], never_mode: add, protect_narrower: true}`,
			`{tables: l/a, never: [CHECK]}, {tables: l/**, never: [CHECK, CLEANUP]}, {tables: l/b, never: [CLEANUP, CHECK]}`,
		},
		{
			"an index that is named again keeps its parameters",
			`{tables: l/*, indexes: [{column: v, name: n}, {column: old}]}`, `{tables: l/*, index_columns: [v, "id:btree"], vector_indexes: {recall: 0.9}}`,
			`{tables: l/*, indexes: [{column: v, name: n, recall: 0.9}, {column: id, type: BTREE}]}`,
		},
		{
			"a goal adopts the vector indexes of a table",
			`{tables: l/docs, indexes: [{column: ID}]}`, `{tables: l/docs, vector_indexes: {metric: dot}}`,
			`{tables: l/docs, indexes: [{column: ID}, {column: v, name: own, set: [metric=dot]}]}`,
		},
		{"a stale edit that changes nothing is no conflict", wide, `{tables: l/**, lag: 5m, if_updated_at: "2020-01-01T00:00:00Z"}`, wide},
	} {
		t.Run(c.name, func(t *testing.T) {
			stored := listOf[Rule](t, c.stored)
			edits := listOf[Edit](t, c.edits)
			m, refusal := Merge(stored, edits, lookups)
			if refusal != nil {
				t.Fatal(refusal)
			}
			if got, want := fmt.Sprintf("%+v", m.Rules), fmt.Sprintf("%+v", listOf[Rule](t, c.want)); got != want {
				t.Errorf("got  %s\nwant %s", got, want)
			}
			if !reflect.DeepEqual(stored, listOf[Rule](t, c.stored)) || !reflect.DeepEqual(edits, listOf[Edit](t, c.edits)) {
				t.Error("the arguments were changed")
			}
		})
	}
}

func TestMergeRefuses(t *testing.T) {
	stored := listOf[Rule](t, `{tables: l/a, updated_at: "2026-01-01T00:00:00Z"}`)
	for edits, want := range map[string]string{
		`{tables: l/a, replace: true}, {tables: l/a.lance, replace: true}`: "given twice",
		`{tables: l/a, never: [drop]}`:                                     "never does",
		`{tables: l/a, index_columns: ["id:btre"]}`:                        "unknown type",
		`{tables: l/a, index_columns: [v], indexes: [{column: v}]}`:        "keep one",
		`{tables: l/*, vector_indexes: {recall: 0.9}}`:                     "asks for none",
		`{tables: l/b, copy_of: l/gone}`:                                   "no rule",
		`{tables: l/a, lag: 5m, if_updated_at: "2020-01-01T00:00:00Z"}`:    "meanwhile",
		`{tables: l/a, lag: 5m, if_updated_at: ""}`:                        "meanwhile",
		`{tables: l/b, erase_within: forever}`:                             "only keep_versions",
		`{tables: l/b, if_updated_at: "2026-01-01T00:00:00Z"}`:             "meanwhile",
	} {
		if _, refusal := Merge(stored, listOf[Edit](t, edits), Lookups{}); refusal == nil || !strings.Contains(refusal.Error(), want) {
			t.Errorf("%s: got %v, want %q", edits, refusal, want)
		}
	}
}

func TestUnprotected(t *testing.T) {
	catalogs := map[string]Catalog{"l": {Inner: map[string]string{"in": "l/sub"}, Tables: []string{"l/typed", "l/tuned", "l/top", "l/red"}, Listed: true}, "in": {Tables: []string{"in/logs1", "in/other"}, Listed: true}}
	for _, c := range []struct{ stored, edits, want string }{
		{`{tables: l/a, never: [CHECK]}`, `{tables: l/**, never: [cleanup]}`, "l/a [] --never check,cleanup"},
		{`{tables: l/a*, keep_versions: 7d}`, `{tables: l/**, keep_versions: 30d}`, "l/a* [] --keep-versions '30 days'"},
		{`{tables: l/a, keep_versions: 2d}`, `{tables: l/**, keep_versions: null}`, "l/a [] --keep-versions ''"},
		{`{tables: l/a, hours: 03:00-04:00}`, `{tables: l/**, hours: 01:00-02:00, never: [check], protect_narrower: true}`, "l/a [] --hours 01:00-02:00"},
		{`{tables: l/a, oldest_reader: lance-8.0}`, `{tables: l/**, oldest_reader: lance-3.0}`, "l/a [] --oldest-reader lance-3.0"},
		{`{tables: l/a, keep_versions: 7d, fresh_handles: true}`, `{tables: l/**, fresh_handles: false}`, "l/a [] --fresh-handles=false"},
		{`{tables: l/**, fresh_handles: true}, {tables: l/a, keep_versions: 7d, fresh_handles: true}`, `{tables: l/**, replace: true}`, "l/a [] --fresh-handles=false"},
		{``, `{tables: l/**, never: [cleanup], replace: true}, {tables: l/a*, never: [check], replace: true}, {tables: l/ab, replace: true}`,
			"l/a* [] --never check,cleanup; l/ab [] --never cleanup,check"},
		{`{tables: l/t*}, {tables: l/tuned, never: [CLEANUP]}`, `{tables: l/*ed, never: [cleanup]}`, "l/t* [l/typed] --never cleanup"},
		{`{tables: m/t*}`, `{tables: m/*ed, never: [cleanup]}`, "m/t* [] --never cleanup"}, // its tables are not known
		{`{tables: in/**}`, `{tables: l/**, never: [cleanup]}`, "in/** [] --never cleanup"},
		{`{tables: in/**}`, `{tables: l/sub/a, never: [cleanup]}`, "in/** [] --never cleanup"},
		{`{tables: in/**}`, `{tables: l/**/logs*, never: [cleanup]}`, "in/** [in/logs1] --never cleanup"},
		{`{tables: l/a, hours: 05:00-07:00}`, `{tables: l/**, hours: 22:00-06:00}`, "l/a [] --hours 22:00-06:00"},

		{`{tables: l/a, hours: 23:00-01:00}`, `{tables: l/**, hours: 22:00-06:00}`, ""},
		{`{tables: l/a*}`, `{tables: l/**, keep_versions: 30d}`, ""},
		{`{tables: in/**}`, `{tables: l/*, never: [cleanup]}`, ""},
		{`{tables: l/x*}, {tables: l/**}, {tables: in/**}, {tables: m/red}`, `{tables: l/*ed, never: [cleanup]}`, ""},
		{`{tables: l/**, never: [CLEANUP]}, {tables: l/a}`, `{tables: l/**, lag: 5m}`, ""},
		{`{tables: l/a, keep_versions: 2d, fresh_handles: true}`, `{tables: l/**, replace: true}`, ""},
		{`{tables: l/a, never: [CLEANUP]}, {tables: l/b, keep_versions: 90d}`, `{tables: l/**, keep_versions: 30d}`, ""},
	} {
		m := mustMerge(t, listOf[Rule](t, c.stored), listOf[Edit](t, c.edits)...)
		var got []string
		for _, u := range m.Unprotected(catalogs) {
			got = append(got, fmt.Sprint(u.Rule, " ", u.Tables, " ", u.Flags))
		}
		if strings.Join(got, "; ") != c.want {
			t.Errorf("%s over %s:\ngot  %s\nwant %s", c.edits, c.stored, strings.Join(got, "; "), c.want)
		}
	}
}
