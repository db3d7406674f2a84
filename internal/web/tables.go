package web

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// fewTables is up to how many tables under a rule each list also looks for those without one, which lists the catalogs.
const fewTables = 1000

// tableList is one page of tables. The leader searches, sorts and cuts it.
type tableList struct {
	report.Listing
	report.Query
}

type tables struct {
	tableList
	Unruled *tableList // that fit the search, too
}

func (tables) refresh() int { return seldom }

// tableQuery reads the parameters of the page. What it does not know has its default.
func tableQuery(query url.Values) report.Query {
	offset, _ := strconv.ParseInt(query.Get("offset"), 10, 32)
	q := report.Query{Search: strings.TrimSpace(query.Get("search")), Offset: max(int(offset), 0), Limit: perPage}
	if c := report.Condition(query.Get("condition")); slices.Contains(report.Conditions, c) {
		q.Condition = c
	}
	if by := query.Get("sort"); slices.Contains(report.Sorts, by) {
		q.Sort, q.Descending = by, query.Get("descending") == "true"
	}
	return q
}

// parameters are the names and values of a query, for this page and for the API.
func parameters(q report.Query) []string {
	var descending, offset string
	if q.Descending {
		descending = "true"
	}
	if q.Offset > 0 {
		offset = strconv.Itoa(q.Offset)
	}
	return []string{"search", q.Search, "condition", string(q.Condition), "sort", q.Sort, "descending", descending, "offset", offset}
}

func tablesLink(q report.Query) string { return link("/tables", parameters(q)...) }

func (v *visit) tables(q report.Query) (l tableList, err error) {
	l.Query = q
	l.Listing, err = get[report.Listing](v, "/tables", given(append(parameters(q), "limit", strconv.Itoa(q.Limit))...))
	return l, err
}

func tablesPage(v *visit) (_ string, _ any, err error) {
	var d tables
	q := tableQuery(v.r.URL.Query())
	if d.tableList, err = v.tables(q); err != nil {
		return "", nil, err
	}
	if q.Condition != "" || q.Offset > 0 || d.More > 0 || len(d.Tables) > 0 && d.Summary.Tables > fewTables {
		return "tables.html", d, nil
	}
	q.Condition = report.NoRule
	unruled, err := v.tables(q)
	if d.Summary.Rules == 0 {
		d.tableList = unruled
	} else if len(unruled.Tables) > 0 {
		d.Unruled = &unruled
	}
	return "tables.html", d, err
}

// Filters are the links to the tables of each condition.
func (l tableList) Filters() (list []choice) {
	for _, c := range append([]report.Condition{""}, report.Conditions...) {
		q, n := l.Query, l.Summary.Conditions[c]
		q.Condition, q.Offset = c, 0
		f := choice{Label: safetext.Capital(c.Words()), Link: tablesLink(q), Current: c == l.Condition}
		if c == "" {
			f.Label, n = "Under a rule", l.Summary.Tables
		}
		if c != report.NoRule && l.Search == "" {
			f.Count = text.Grouped(int64(n))
		}
		list = append(list, f)
	}
	return list
}

// heading is that of a column. Link sorts by it, if it can be.
type heading struct {
	choice
	Class, Order string
}

// Headings are those of the list. The first click puts first what matters most: the largest figure, or the lowest recall.
func (l tableList) Headings() (list []heading) {
	sorted := cmp.Or(l.Sort, "worst")
	if l.Condition == report.NoRule {
		sorted = "name"
	}
	for _, c := range []struct {
		label, by, class string
		descending       bool
	}{
		{"Table", "name", "", false}, {"State", "worst", "w9", false}, {"Rows", "rows", "n w7", true}, {"Size", "size", "n w6", true},
		{"Reclaimable", "reclaimable", "n w8", true}, {"Unindexed", "unindexed", "n w7", true}, {"Lag", "lag", "n w4", true}, {"Recall", "recall", "n w6", false},
	} {
		h, q := heading{choice: choice{Label: c.label, Current: c.by == sorted}, Class: c.class}, l.Query
		q.Sort, q.Descending, q.Offset = c.by, c.descending, 0
		if h.Current {
			h.Order, q.Descending = "ascending", true
			if l.Descending && l.Sort == sorted {
				h.Order, q.Descending = "descending", false
			}
		}
		if l.Condition != report.NoRule || c.by == "name" {
			h.Link = tablesLink(q)
		}
		list = append(list, h)
	}
	return list
}

// First, Last and Total count the tables that fit.
func (l tableList) First() int { return l.Offset + 1 }
func (l tableList) Last() int  { return l.Offset + len(l.Tables) }
func (l tableList) Total() int { return l.Last() + l.More }

// Page is the link to the page that is some pages on.
func (l tableList) Page(on int) string {
	q := l.Query
	q.Offset = max(q.Offset+on*perPage, 0)
	return tablesLink(q)
}

// Start is the link to the first page.
func (l tableList) Start() string { return l.Page(-1 - l.Offset/perPage) }
