package text

import (
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// NoCalls says what is not known of a table that was never observed.
const NoCalls = "none observed; lancemaster learn shows whether searches use an index"

var callNames = map[usage.Kind][2]string{
	usage.Search: {"search", "searches"},
	usage.Text:   {"text search", "text searches"},
	usage.Lookup: {"lookup", "lookups"},
	usage.Count:  {"count", "counts"},
	usage.Delete: {"delete", "deletes"},
	usage.Upsert: {"upsert", "upserts"},
}

var operatorSymbols = map[predicate.Operator]string{
	predicate.Equals: "= ?", predicate.Range: "in a range", predicate.Prefix: "LIKE ?%", predicate.Contains: "LIKE %?%",
	predicate.Labels: "has ?", predicate.Other: "is part of a complex condition",
}

// CallsName is what several calls of a kind are called.
func CallsName(kind usage.Kind) string { return callNames[kind][1] }

// CallCount counts calls of a kind.
func CallCount(kind usage.Kind, n int64, fromHistory bool) string {
	name := callNames[kind][1]
	if n == 1 {
		name = callNames[kind][0]
	}
	if fromHistory {
		name += " in the table's history"
	}
	return Grouped(n) + " " + name
}

// Where describes a filter without its values, or returns nothing.
func Where(conditions []predicate.Condition, postfilter bool) string {
	var parts []string
	for _, c := range conditions {
		parts = append(parts, c.Column+" "+operatorSymbols[c.Operator])
	}
	switch {
	case len(parts) == 0:
		return ""
	case postfilter:
		return "then where " + strings.Join(parts, ", ")
	}
	return "where " + strings.Join(parts, ", ")
}

// Calls counts and describes those of one kind.
func Calls(c usage.Call) string {
	shape := strings.Trim(strings.TrimSpace(c.Column+" "+c.Metric)+", "+Where(c.Conditions, c.Postfilter), ", ")
	return strings.TrimSuffix(CallCount(c.Kind, c.Count, c.FromHistory)+": "+shape, ": ")
}

// IndexUse says how many of some calls of a log used an index.
func IndexUse(c report.CallUse) string {
	switch {
	case c.Indexed == 0 && c.BeforeIndex:
		return "all came before their index was built"
	case c.Indexed == 0:
		return "none used an index"
	case c.Indexed == c.Count:
		return "all used an index"
	case c.IndexedAt == c.LastAt:
		return Grouped(c.Indexed) + " used an index"
	case c.BeforeIndex:
		return Grouped(c.Indexed) + " used an index, and the latest came before its index was built"
	}
	return Grouped(c.Indexed) + " used an index, but the latest did not"
}
