// Package usage is what applications were seen to do with their tables. It stands beside the rules, which say what people want.
// Its values are replaced, never changed.
package usage

import (
	"cmp"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

const (
	// Level is the first feature level that keeps observations apart from rules.
	Level int32 = 6
	// MaxTables bounds those that a cluster remembers, since every master has them in memory.
	MaxTables = 10_000
	// Heartbeat is how long counts may wait for the journal while nothing else changes.
	Heartbeat = 20 * time.Minute

	keptReports = 16
)

// Seen is what one table's calls have shown.
type Seen struct {
	Learned  []rule.Use `cbor:"1,keyasint,omitzero" json:"learned,omitzero" doc:"as in a rule"`
	Calls    []Call     `cbor:"2,keyasint,omitzero" json:"calls,omitzero" doc:"the 32 kinds that were seen last"`
	Searches []Searches `cbor:"3,keyasint,omitzero" json:"searches,omitzero" doc:"by column and metric"`

	Upserts Upserts `cbor:"9,keyasint,omitzero" json:"upserts,omitzero" level:"7"`
	History History `cbor:"10,keyasint,omitzero" json:"history,omitzero" level:"7" doc:"the calls of the log over time, for up to 90 days; missing in lists"`
}

// Plus returns the sum of two observations.
func (s Seen) Plus(more Seen) Seen {
	return Seen{
		Learned:  rule.Union(s.Learned, more.Learned),
		Calls:    addCalls(s.Calls, more.Calls),
		Searches: addSearches(s.Searches, more.Searches),
		Upserts:  s.Upserts.plus(more.Upserts),
		History:  s.History.Plus(more.History),
	}
}

// Table is all that was seen of one. A nil Table was never observed.
type Table struct {
	Seen
	Name       string       `cbor:"4,keyasint" json:"-"`
	LearnedAt  times.Millis `cbor:"5,keyasint,omitzero" json:"learned_at,omitzero" doc:"when learned last changed"`
	ReportedAt times.Millis `cbor:"6,keyasint,omitzero" json:"-"`
	KeyReadAt  times.Millis `cbor:"7,keyasint,omitzero" json:"-"` // when a job last looked for the key of its upserts
	Reports    []string     `cbor:"8,keyasint,omitzero" json:"-"` // the ids of the newest ones
}

// Value returns a copy, which is empty for nil.
func (t *Table) Value() Table { return *cmp.Or(t, &Table{}) }

// Matters reports whether an index could serve any of the table's calls.
func (t *Table) Matters() bool { return t != nil && (len(t.Learned) > 0 || t.LastSeen(Upsert) != 0) }

// Add returns the table with a report, or itself if it has that one already.
func (t *Table) Add(r Report, at times.Millis) *Table {
	was := t.Value()
	if slices.Contains(was.Reports, r.ID) {
		return t
	}
	next := was
	next.Name = r.Table
	next.ReportedAt = at
	next.Reports = slices.Concat(was.Reports[max(0, len(was.Reports)-keptReports+1):], []string{r.ID})
	next.Seen = was.Plus(r.Seen)
	for i, u := range next.Learned {
		next.Learned[i].FilteredPercent = next.filteredPercent(u)
	}
	if !rule.SameUses(next.Learned, was.Learned) || next.Upserts.HasProof() && !was.Upserts.HasProof() {
		next.LearnedAt = at
	}
	return &next
}

// Corrected returns the table with other uses, or itself if they are the same. What was seen of a metric or of the filters goes
// with them.
func (t *Table) Corrected(name string, uses []rule.Use, at times.Millis) *Table {
	next := t.Value()
	if rule.SameUses(next.Learned, uses) {
		return t
	}
	has := func(list []rule.Use, s Searches) bool {
		return slices.Contains(rule.UseIn(list, s.Column).Metrics, s.Metric)
	}
	next.Searches = slices.DeleteFunc(slices.Clone(next.Searches), func(s Searches) bool { return has(next.Learned, s) && !has(uses, s) })
	for i, s := range next.Searches {
		if len(rule.UseIn(next.Learned, s.Column).Filters) > 0 && len(rule.UseIn(uses, s.Column).Filters) == 0 {
			next.Searches[i].FilteredAt = 0
		}
	}
	if len(next.Searches) == 0 {
		next.Searches = nil // as it is read back
	}
	next.Name = name
	next.Learned = uses
	next.LearnedAt = at
	return &next
}

// WithKey returns the table after a job has looked for its key, and has found these columns.
func (t *Table) WithKey(columns []string, at times.Millis) *Table {
	var key []rule.Use
	for _, column := range columns {
		key = append(key, rule.Use{Column: column, Key: true})
	}
	next := *t.Corrected(t.Name, rule.Union(t.Learned, key), at)
	next.KeyReadAt = at
	return &next
}

// Into returns the rule that is in force for the table: its own, with what was learned. Either may be nil.
func (t *Table) Into(r *rule.Rule) *rule.Rule {
	// A rule for one table has uses only in a preview, and below Level. They then stand for the observations.
	if t == nil || r == nil || r.Learned != nil && r.Table() != "" {
		return r
	}
	inForce := *r
	inForce.Learned = rule.Union(t.Learned, r.Learned)
	for i, own := range t.Learned {
		if len(own.Metrics) > 0 { // a pattern only says what other tables get
			inForce.Learned[i].Metrics = own.Metrics
		}
	}
	return &inForce
}
