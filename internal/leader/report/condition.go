package report

import (
	"slices"
	"time"
)

// Condition says in a word how a table is.
type Condition string

// A table has the first of these that fits.
const (
	NoRule    Condition = "no_rule"   // nothing is done for it by itself
	Attention Condition = "attention" // a person has to act
	Late      Condition = "behind"    // an index lags longer than the rule allows
	Due       Condition = "due"       // work is under way, waits for a worker, or is scheduled against each problem; or the table is about to be read
	Degraded  Condition = "degraded"  // work is refused, or it has a problem that its rule does nothing about
	Healthy   Condition = "healthy"   // it has no problem
)

// Conditions are all of them, the worst first.
var Conditions = []Condition{Attention, Late, Degraded, Due, Healthy, NoRule}

// Words are those for people.
func (c Condition) Words() string {
	switch c {
	case NoRule:
		return "no rule"
	case Attention:
		return "needs attention"
	case Due:
		return "work due"
	default:
		return string(c)
	}
}

// Condition says in a word how the table is.
func (t *Table) Condition(now time.Time) Condition {
	return t.condition(t.findings(Details{}, now), now)
}

// condition follows from the worst finding, except that work which is due may still cure a problem.
func (t *Table) condition(all Findings, now time.Time) Condition {
	has := func(s Severity) bool {
		return slices.ContainsFunc(all, func(f Finding) bool { return f.Severity == s })
	}
	switch {
	case t.Rule == nil:
		return NoRule
	case has(SeverityAttention):
		return Attention
	case has(SeverityBehind):
		return Late
	case all.hasRefusal():
		return Degraded
	case t.Polled.IsZero(), t.due(now):
		return Due
	case has(SeverityDegraded):
		return Degraded
	case has(SeverityRoutine):
		return Due
	}
	return Healthy
}

func (t *Table) due(now time.Time) bool {
	for i := range t.Outlook.Tasks {
		if t.Outlook.Tasks[i].Due(now) {
			return true
		}
	}
	return false
}

func (list Findings) hasRefusal() bool {
	return slices.ContainsFunc(list, func(f Finding) bool { return f.Refused })
}

// poorRecall names an index that has no target and finds few neighbours, or is empty.
func (t *Table) poorRecall() string {
	for _, q := range t.Outlook.Quality {
		if poor := q.Poor(); poor != "" {
			return poor
		}
	}
	return ""
}

// lowestRecall is above 1 for a table without any, so that it is sorted last.
func (t *Table) lowestRecall() float64 {
	lowest := 2.0
	for _, q := range t.Outlook.Quality {
		if recall, known := q.Recall(); known {
			lowest = min(lowest, recall)
		}
	}
	return lowest
}

// How much a table needs a person.
const (
	wrong      = 1 // its rule cannot be met
	unreadable = 2
)

// attention is 0 for a table that needs no person, or only for its recall.
func (list Findings) attention() int {
	for _, f := range list.AtLeast(SeverityAttention) {
		if f.origin == fromPoll {
			return unreadable
		}
		if !f.onlyRecall {
			return wrong
		}
	}
	return 0
}
