package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// namedTables is how many tables are named for an unindexed column.
const namedTables = 10

// IndexAdvice says where the indexes that rules ask for do not fit their tables.
type IndexAdvice struct {
	Unindexed []UnindexedColumn `json:"unindexed_columns,omitzero" doc:"vector columns that would gain from an index that no rule asks for; the 100 largest"`
	Unknown   []UnknownColumn   `json:"unknown_columns,omitzero" doc:"columns that a rule names, and none of its tables has"`
}

// UnindexedColumn is a vector column without an index, in the tables of one rule.
type UnindexedColumn struct {
	Column  string   `json:"column"`
	Rule    string   `json:"rule,omitzero"`
	Tables  []string `json:"tables" doc:"the 10 largest"`
	Count   int      `json:"count" doc:"of the tables"`
	Vectors int64    `json:"vectors" doc:"in all of them"`
}

// UnknownColumn is one that a rule names, and none of its tables has.
type UnknownColumn struct {
	Column  string   `json:"column"`
	Rule    string   `json:"rule"`
	Columns []string `json:"columns" doc:"that its tables have"`
}

// listedColumns is how many columns a message lists.
const listedColumns = 20

// Why says that the column is not there, and which are.
func (u UnknownColumn) Why() reason.Reason {
	why := reason.Invalid.Withf("no table under the rule for %s has a column %q", u.Rule, u.Column)
	if len(u.Columns) == 0 {
		return why
	}
	listed := strings.Join(u.Columns[:min(len(u.Columns), listedColumns)], ", ")
	if len(u.Columns) > listedColumns {
		listed += " and more"
	}
	if meant := safetext.Meant(u.Column, u.Columns); meant != "" {
		return why.Then(remedy.Do(fmt.Sprintf("the nearest name is %q, and the columns are %s", meant, listed)))
	}
	return why.Then(remedy.Do("the columns are " + listed))
}

// InRule is Why for a stored rule, with the command that ends the warning.
func (u UnknownColumn) InRule(r *rule.Rule) reason.Reason {
	why := u.Why()
	step := remedy.Run(planner.TakeColumnOut, hint.WithoutColumnCommand(r, u.Column))
	if len(u.Columns) > 0 {
		step = step.Preceded(why.Next + "; ")
	}
	return why.Then(step)
}

// AddUnindexed notes the unindexed vector columns of a table, unless its rule asks for their indexes.
func (a *IndexAdvice) AddUnindexed(table string, r *rule.Rule, h health.Report) {
	for _, column := range h.Unindexed {
		named := slices.ContainsFunc(r.Indexes, func(x rule.Index) bool { return strings.EqualFold(lance.PlainPath(x.Column), column) })
		if !named && r.UseOf(column).Column == "" {
			a.Unindexed = append(a.Unindexed, UnindexedColumn{Column: column, Rule: r.Tables, Tables: []string{table}, Count: 1, Vectors: h.Rows})
		}
	}
}

// GroupUnindexed merges the entries of a rule's column, and puts the largest first. As in a rule, case does not matter.
func (a *IndexAdvice) GroupUnindexed() {
	largestFirst := func(x, y UnindexedColumn) int {
		return cmp.Or(cmp.Compare(y.Vectors, x.Vectors), slices.Compare(x.Tables, y.Tables), cmp.Compare(x.Column, y.Column))
	}
	slices.SortFunc(a.Unindexed, largestFirst)
	var groups []UnindexedColumn
	places := map[[2]string]int{}
	for _, c := range a.Unindexed {
		key := [2]string{c.Rule, strings.ToLower(c.Column)}
		i, seen := places[key]
		if !seen {
			places[key] = len(groups)
			groups = append(groups, c)
			continue
		}
		group := &groups[i]
		group.Count += c.Count
		group.Vectors += c.Vectors
		if len(group.Tables) < namedTables {
			group.Tables = append(group.Tables, c.Tables...)
		}
	}
	slices.SortFunc(groups, largestFirst)
	a.Unindexed = groups[:min(len(groups), maxRemaining)]
}
