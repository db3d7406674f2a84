package report

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
)

// ScanningWrites are the deletes and upserts that read a whole table for want of an index.
type ScanningWrites struct {
	Table    string   `json:"table"`
	Rows     int64    `json:"rows"`
	DeleteBy []string `json:"deletes_by,omitzero"` // columns
	Upserts  bool     `json:"upserts,omitzero"`
}

// WritesMatter reports whether a table's history is worth reading: it has one, and a scalar index would pay.
func WritesMatter(h health.Report) bool { return h.Rows >= rule.ScalarRows && h.Version > 1 }

// Scanning returns the writes that no index serves, and of which the rule has not learned. The rule may be nil.
func Scanning(table string, rows int64, w inspect.Writes, r *rule.Rule) (_ ScanningWrites, found bool) {
	s := ScanningWrites{Table: table, Rows: rows, Upserts: w.Upserts > 0 && !w.KeyIndexed && len(r.Key()) == 0}
	for _, c := range w.Conditions {
		use := r.UseOf(c.Column)
		served := c.Indexed || use.Key || len(use.Operators) > 0
		if !served && c.Operator != predicate.Other && !slices.Contains(s.DeleteBy, c.Column) {
			s.DeleteBy = append(s.DeleteBy, c.Column)
		}
	}
	return s, s.Upserts || len(s.DeleteBy) > 0
}
