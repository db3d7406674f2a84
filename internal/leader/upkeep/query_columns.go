package upkeep

import (
	"cmp"
	"maps"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// Of the columns of a table that lacks one of its rule, keptColumns are remembered.
const keptColumns = 100

// mismatch is how the columns of a table differ from those that its rule names.
type mismatch struct {
	lacks []string
	has   []string // only if it lacks any; the nearest names come first

	learned        bool
	ignoredFilters reason.Reason // see [planner.IgnoredFilters]
}

func mismatchOf(rule *rule.Rule, d *lance.Dataset) (m mismatch) {
	m.learned = len(rule.Learned) > 0
	m.ignoredFilters = planner.IgnoredFilters(d, rule)
	for _, x := range rule.Indexes {
		if _, err := d.Column(x.Column); lance.CodeOf(err) == lance.ColumnMissing && !slices.Contains(m.lacks, x.Column) {
			m.lacks = append(m.lacks, x.Column)
		}
	}
	if len(m.lacks) == 0 {
		return m
	}
	paths := d.ColumnPaths()
	for _, column := range m.lacks[:min(len(m.lacks), len(paths))] {
		m.has = append(m.has, safetext.Nearest(column, paths))
	}
	m.has = append(m.has, paths[:min(len(paths), keptColumns)]...)
	return m
}

// coverage collects which columns the tables of a rule have.
type coverage struct {
	tables  int
	lacking map[string]int // tables, by the columns that the rule names
	columns map[string]bool
}

// coverages are those of the rules that have tables.
type coverages map[*rule.Rule]*coverage

// origin returns the rule that answers for the missing columns. That of an observed table begins as a copy of the wider one.
func (m mismatch) origin(r *rule.Rule, rules []*rule.Rule) *rule.Rule {
	if !m.learned || r.Table() == "" {
		return r
	}
	return r.Origin(rules, m.lacks)
}

// add counts a table of a rule.
func (all coverages) add(r *rule.Rule, rules []*rule.Rule, m mismatch) {
	origin := m.origin(r, rules)
	if origin != r {
		all[r] = &coverage{tables: 1}
	}
	all[origin] = cmp.Or(all[origin], &coverage{})
	all[origin].add(m)
}

func (c *coverage) add(m mismatch) {
	c.tables++
	for _, column := range m.lacks {
		put(&c.lacking, column, c.lacking[column]+1)
	}
	for _, column := range m.has {
		put(&c.columns, column, true)
	}
}

func (c *coverage) noneHas(column string) bool { return c.lacking[column] == c.tables }

// unknown returns the columns of a rule that none of its tables has. c may be nil.
func (c *coverage) unknown(rule *rule.Rule) (list []report.UnknownColumn) {
	for _, x := range rule.Indexes {
		if c != nil && c.noneHas(x.Column) {
			list = append(list, report.UnknownColumn{Column: x.Column, Rule: rule.Tables, Columns: slices.Sorted(maps.Keys(c.columns))})
		}
	}
	return list
}
