package visit

import (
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

// Mismatch is how the columns of a table differ from those that its rule names.
type Mismatch struct {
	Lacks []string `cbor:"1,keyasint,omitzero"`
	Has   []string `cbor:"2,keyasint,omitzero"` // only if it lacks any; the nearest names come first

	Learned        bool          `cbor:"3,keyasint,omitzero"`
	IgnoredFilters reason.Reason `cbor:"4,keyasint,omitzero"` // see [planner.IgnoredFilters]
}

func mismatchOf(rule *rule.Rule, d *lance.Dataset) (m Mismatch) {
	m.Learned = len(rule.Learned) > 0
	m.IgnoredFilters = planner.IgnoredFilters(d, rule)
	for _, x := range rule.Indexes {
		if _, err := d.Column(x.Column); lance.CodeOf(err) == lance.ColumnMissing && !slices.Contains(m.Lacks, x.Column) {
			m.Lacks = append(m.Lacks, x.Column)
		}
	}
	if len(m.Lacks) == 0 {
		return m
	}
	paths := d.ColumnPaths()
	for _, column := range m.Lacks[:min(len(m.Lacks), len(paths))] {
		m.Has = append(m.Has, safetext.Nearest(column, paths))
	}
	m.Has = append(m.Has, paths[:min(len(paths), keptColumns)]...)
	return m
}

// Origin returns the rule that answers for the missing columns. That of an observed table begins as a copy of the wider one.
func (m Mismatch) Origin(r *rule.Rule, rules []*rule.Rule) *rule.Rule {
	if !m.Learned || r.Table() == "" {
		return r
	}
	return r.Origin(rules, m.Lacks)
}

// Coverage collects which columns the tables of a rule have.
type Coverage struct {
	tables  int
	lacking map[string]int // tables, by the columns that the rule names
	columns map[string]bool
}

// Coverages are those of the rules that have tables.
type Coverages map[*rule.Rule]*Coverage

// Of returns that of a rule, and adds it if there is none.
func (all Coverages) Of(r *rule.Rule) *Coverage {
	if all[r] == nil {
		all[r] = &Coverage{lacking: map[string]int{}, columns: map[string]bool{}}
	}
	return all[r]
}

// Add counts a table of a rule.
func (all Coverages) Add(r *rule.Rule, rules []*rule.Rule, m Mismatch) {
	origin := m.Origin(r, rules)
	if origin != r {
		all.Of(r).tables++
	}
	c := all.Of(origin)
	c.AddMany(1, nil, m.Has)
	for _, column := range m.Lacks {
		c.lacking[column]++
	}
}

// AddMany counts tables of which it is only known how many lack each column, and which columns one of those has.
func (c *Coverage) AddMany(tables int, lacking map[string]int, has []string) {
	for _, column := range has {
		c.columns[column] = true
	}
	c.tables += tables
	for column, n := range lacking {
		c.lacking[column] += n
	}
}

// NoneHas reports whether all tables lack a column.
func (c *Coverage) NoneHas(column string) bool { return c.lacking[column] == c.tables }

// Unknown returns the columns of a rule that none of its tables has. c may be nil.
func (c *Coverage) Unknown(rule *rule.Rule) (list []report.UnknownColumn) {
	for _, x := range rule.Indexes {
		if c != nil && c.NoneHas(x.Column) {
			list = append(list, report.UnknownColumn{Column: x.Column, Rule: rule.Tables, Columns: slices.Sorted(maps.Keys(c.columns))})
		}
	}
	return list
}
