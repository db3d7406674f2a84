package learn

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
)

func newTable(reader readers.LanceVersion) *Table {
	var t api.Table
	for i, f := range [][2]string{{"vector", "fixed_size_list:float:8"}, {"image", "fixed_size_list:float:8"}, {"Tenant", "string"}} {
		t.Fields = append(t.Fields, api.Field{ID: int32(i), ParentID: lance.TopLevel, Name: f[0], Type: f[1]})
	}
	t.Fields = append(t.Fields, api.Field{ID: 3, ParentID: lance.TopLevel, Name: "nest", Type: "struct"}, api.Field{ID: 4, ParentID: 3, Name: "v", Type: t.Fields[0].Type})
	t.Indexes = []api.Index{{Name: "vector_idx", Path: "vector"}}
	return NewTable("local/items", t, reader)
}

func scan(metric string) planlog.Query {
	return planlog.Query{Kind: planlog.Search, Read: []string{"vector"}, Metric: metric, Count: 1}
}

func indexed(metric string) planlog.Query {
	return planlog.Query{Kind: planlog.Search, Index: "vector_idx", Metric: metric, Count: 1}
}

func after(before []rule.Use, seen usage.Seen) []rule.Use {
	return (&usage.Table{Seen: usage.Seen{Learned: before}}).Add(usage.Report{Seen: seen}, 0).Learned
}

func TestWhichPlansProveAMetric(t *testing.T) {
	old, current := readers.Lance(0, 39), readers.Lance(12, 0)
	for name, c := range map[string]struct {
		reader       readers.LanceVersion
		queries      []planlog.Query
		before, want []string
	}{
		"a scan":                           {old, []planlog.Query{scan("cosine")}, nil, []string{"cosine"}},
		"an index may have lent its own":   {current, []planlog.Query{indexed("cosine")}, nil, nil},
		"l2 is right either way":           {current, []planlog.Query{indexed("l2")}, nil, []string{"l2"}},
		"unless Lance ignores the metric":  {old, []planlog.Query{indexed("l2"), scan("cosine")}, nil, []string{"cosine"}},
		"before and after another's build": {current, []planlog.Query{scan("l2"), indexed("cosine")}, nil, []string{"l2"}},
		"an index in use beside scans":     {current, []planlog.Query{scan("dot"), indexed("cosine")}, nil, []string{"cosine", "dot"}},
		"an earlier log":                   {current, []planlog.Query{scan("cosine")}, []string{"l2"}, []string{"cosine", "l2"}},
	} {
		table := newTable(c.reader)

		uses := after([]rule.Use{{Column: "vector", Metrics: c.before}}, table.AddQueries(c.queries...))

		if len(uses) != 1 || !slices.Equal(uses[0].Metrics, c.want) {
			t.Errorf("%s: got %+v, want %q", name, uses, c.want)
		}
	}
}

func TestOnlyTheTablesColumnsAreKept(t *testing.T) {
	table := newTable(0)
	q := scan("cosine")
	q.Read = []string{"image", "vector", "Tenant"}
	q.MinLimit = 3
	q.MaxLimit = 500
	q.Pylance = true
	for _, column := range []string{"image", "tenant", "a secret"} {
		q.Conditions = append(q.Conditions, predicate.Condition{Column: column, Operator: predicate.Equals})
	}

	got := rule.Rule{Learned: after(nil, table.AddQueries(q))}

	want := rule.Rule{Learned: []rule.Use{
		{Column: "vector", Metrics: []string{"cosine"}, Filters: []string{"Tenant"}, Limits: []int64{3, rule.MaxLimit}, ExactDistances: true, FilteredPercent: 100},
		{Column: "Tenant", Operators: []predicate.Operator{predicate.Equals}},
	}}
	if !rule.Same(&got, &want) {
		t.Errorf("got %+v", got.Learned)
	}
}

func TestASearchOfAStructsOnlyFieldHasItsColumn(t *testing.T) {
	table := newTable(0)
	q := scan("l2")
	q.Read = []string{"nest"}

	table.AddQueries(q)

	if got := table.Calls; len(got) != 1 || got[0].Column != "nest.v" {
		t.Errorf("got %+v", got)
	}
}

func TestMatch(t *testing.T) {
	places := []Place{{"a", []string{"home/a/items.lance"}}, {"b", []string{"home/b/items.lance"}}, {"c", []string{"home/docs.lance", "mnt/docs.lance"}}}
	for name, c := range map[string]struct {
		logged []string
		want   map[string]string
	}{
		"through a link":            {[]string{"mnt/docs.lance"}, map[string]string{"mnt/docs.lance": "c"}},
		"in a container":            {[]string{"data/b/items.lance", "data/docs.lance"}, map[string]string{"data/b/items.lance": "b", "data/docs.lance": "c"}},
		"two tables fit":            {[]string{"data/items.lance"}, nil},
		"two paths fit":             {[]string{"x/docs.lance", "y/docs.lance"}, nil},
		"the table has its own":     {[]string{"home/docs.lance", "x/docs.lance"}, map[string]string{"home/docs.lance": "c"}},
		"another on the same disk":  {[]string{"here/docs.lance"}, nil},
		"no table has such an end ": {[]string{"home/a/other.lance"}, nil},
	} {
		got := Match(c.logged, places, func(path string) bool { return path == "here/docs.lance" })

		if !maps.Equal(got, c.want) {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestUnusualNamesAreLearnedOrMentioned(t *testing.T) {
	for name, readable := range map[string]bool{
		"user id": true, "größe": true, "a-b": true, "price (usd)": true, "x[0]": true, "a,b": true, "'s": true, "NULL": true, "%": true, "a = b": false, "p AND q": false,
	} {
		table := NewTable("local/items", api.Table{Fields: []api.Field{{ParentID: lance.TopLevel, Name: name, Type: "string"}}}, 0)
		filter := name + ` = Utf8("secret AND f(secret) = x")`

		seen := table.AddQueries(planlog.Query{Kind: planlog.Lookup, Count: 1, Conditions: predicate.Logical(filter), Verbatim: predicate.Verbatim(filter)})

		if (len(seen.Learned) == 1) != readable || (len(table.Notes) == 0) != readable || strings.Contains(fmt.Sprint(seen, table.Notes), "secret") {
			t.Errorf("%s gives %+v and %q", name, seen.Learned, table.Notes)
		}
	}
}

func TestAMixOfStaleAndFreshHandlesDoesNotFlap(t *testing.T) {
	table := newTable(0)
	var all usage.Seen
	changes, before := 0, false
	for i := range 1000 {
		q := indexed("cosine")
		if i%10 == 0 {
			q = scan("cosine")
		}
		q.LastAt = times.Millis(1e12 + 4000*i)
		all = all.Plus(table.AddQueries(q))
		if _, now := all.Bypassing("vector", "cosine", 1, q.LastAt); now != before {
			changes++
			before = now
		}
	}
	if changes > 5 || !before {
		t.Errorf("the verdict changed %d times, and ends as %t", changes, before)
	}
}

func TestARollingRestartEndsTheScans(t *testing.T) {
	at := func(q planlog.Query, ms times.Millis) planlog.Query {
		q.LastAt = ms
		return q
	}
	old, next := newTable(0), newTable(0)
	all := next.AddQueries(at(indexed("l2"), 10)).Plus(old.AddQueries(at(scan("l2"), 20))).Plus(next.AddQueries(at(indexed("l2"), 30)))

	_, before := all.Bypassing("vector", "l2", 1, 30)
	_, after := all.Plus(old.End()).Bypassing("vector", "l2", 1, 30)

	if !before || after {
		t.Errorf("searches scan: %t, and after the old instance's end %t", before, after)
	}
}

func TestWhatTheLogShowsOfUpserts(t *testing.T) {
	const second = times.Millis(1000)
	upserts := func(first, last times.Millis, count int64) planlog.Query {
		return planlog.Query{Kind: planlog.Upsert, Key: []string{"tenant"}, Count: count, FirstAt: first * second, LastAt: last * second}
	}
	partial := upserts(1, 1, 1)
	partial.Partial = true
	const week = 7 * 86400
	for name, c := range map[string]struct {
		log  []planlog.Query
		want string
	}{
		"a series":              {[]planlog.Query{upserts(1, 2, 3), upserts(9, 9, 1)}, "{1000 9000 4}"},
		"a pause":               {[]planlog.Query{upserts(1, 2, 3), upserts(900, 900, 1)}, "{900000 900000 1}"},
		"a long series":         {[]planlog.Query{upserts(1, 2, 50), upserts(5, 6, 9)}, "{5000 6000 9}"},
		"one without a gap":     {[]planlog.Query{upserts(1, 2, 50), upserts(3, 4, 9)}, "{1000 4000 59}"},
		"two instances":         {[]planlog.Query{upserts(1, 8, 50), upserts(3, 4, 9)}, "{1000 8000 59}"},
		"some columns":          {[]planlog.Query{partial, upserts(9, 9, 1)}, "{0 0 0}"},
		"some columns long ago": {[]planlog.Query{partial, upserts(week+9, week+9, 1)}, "{604809000 604809000 1}"},
	} {
		table := newTable(0)

		seen := table.AddQueries(c.log...)

		if got := fmt.Sprint(seen.Upserts.Proof()); got != c.want || !rule.UseIn(seen.Learned, "Tenant").Key || len(seen.Calls) > 0 {
			t.Errorf("%s: got %s and the key %q, want %s", name, got, table.Key, c.want)
		}
	}
}

func TestAFilterThatCannotBeReadIsOneAllTheSame(t *testing.T) {
	for postfilter, want := range map[bool]indextype.Unfiltered{false: indextype.UnfilteredRefuted, true: indextype.UnfilteredStated} {
		q := scan("cosine")
		q.Conditions = []predicate.Condition{{Column: "garbled", Operator: predicate.Equals}}
		q.Postfilter = postfilter
		q.LastAt = 1

		seen := &usage.Table{Seen: newTable(0).AddQueries(q)}

		if got := seen.Unfiltered(&rule.Rule{Unfiltered: true}, "vector", 0); got != want {
			t.Errorf("postfilter %t: got %q, want %q", postfilter, got, want)
		}
	}
}

func TestTheSmallestLimitOfLookupsByASubstringIsKept(t *testing.T) {
	query := func(kind planlog.Kind, operator predicate.Operator, smallest, largest int64) planlog.Query {
		conditions := []predicate.Condition{{Column: "Tenant", Operator: operator}}
		return planlog.Query{Kind: kind, Conditions: conditions, Count: 1, MinLimit: smallest, MaxLimit: largest}
	}
	unlimited := query(planlog.Lookup, predicate.Contains, 0, 0)
	search := query(planlog.Search, predicate.Contains, 5, 5)
	search.Read = []string{"vector"}
	for name, c := range map[string]struct {
		log  []planlog.Query
		want int64
	}{
		"none has one":       {[]planlog.Query{unlimited}, 0},
		"some have one":      {[]planlog.Query{query(planlog.Lookup, predicate.Contains, 0, 50)}, 50},
		"later ones lack it": {[]planlog.Query{query(planlog.Lookup, predicate.Contains, 20, 50), unlimited}, 20},
		"another operator":   {[]planlog.Query{unlimited, query(planlog.Lookup, predicate.Equals, 5, 5)}, 0},
		"a prefilter":        {[]planlog.Query{search}, 0},
	} {
		report := usage.Report{Seen: newTable(0).AddQueries(c.log...)}

		if got := report.SubstringLimit("tenant"); got != c.want || len(report.Calls) == 0 {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
