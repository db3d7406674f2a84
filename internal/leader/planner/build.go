package planner

import (
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

const (
	// retrainShare of a vector index's rows may be newer than its training; beyond that it finds fewer neighbours.
	retrainShare = 0.5
	// manyRows take long to rebuild, and new ones would wait meanwhile.
	manyRows = 10_000_000
)

// build creates the indexes that the rule asks for, and rebuilds those of them that optimize does not help.
func (p *planner) build() (list []Chore) {
	for _, m := range p.missing {
		list = append(list, p.create(m))
	}
	for _, x := range p.wanted {
		c, needed := p.rebuild(x)
		if needed && !slices.ContainsFunc(list, func(o Chore) bool { return o.Index == c.Index }) {
			list = append(list, c)
		}
	}
	return list
}

func (p *planner) create(m missing) Chore {
	name := m.index.Name
	c := Chore{
		Mutation: job.MutationCreate, Index: name, Text: fmt.Sprintf("create index %s on %s", name, m.index.Column),
		Reason: "the rule asks for an index on " + m.index.Column, Waits: m.waits, Stuck: m.waits != "", Wrong: m.wrong,
		Rows: max(p.report.Rows, 0), build: &m.index, kind: m.kind,
	}
	if m.former != "" {
		c.Reason = fmt.Sprintf("index %s is gone, and %s", m.former, c.Reason)
	}
	if m.instead == "" {
		return c
	}
	c.Mutation, c.Reason = job.MutationReplace, "the rule says "+m.instead
	c.Text = fmt.Sprintf("rebuild index %s, as %s", name, c.Reason)
	if p.index(name).Rebuilt {
		c.Stuck, c.Wrong, c.Waits = true, true, "it was rebuilt, and still differs; change the rule, or drop the index"
	}
	return c
}

func (p *planner) rebuild(want job.RuleIndex) (c Chore, needed bool) {
	x, there := p.health(want.IndexName())
	st, rows := p.index(x.Name), p.report.Rows
	c = Chore{Mutation: job.MutationReplace, Index: x.Name, Rows: max(rows, 0), build: &want}
	switch {
	case !there:
		return c, false
	case st.Futile > 0 && !st.Rebuilt:
		c.Text, c.Reason = fmt.Sprintf("rebuild index %s, as it covers nothing", x.Name), "the index covered nothing after an optimize"
	case sets(st.Set, "metric") && st.TrainedRows > 0 && rows >= health.FewRows &&
		float64(max(rows-st.TrainedRows, st.AddedRows)) >= retrainShare*float64(rows):
		c.Text = fmt.Sprintf("rebuild index %s, as half of its rows are new", x.Name)
		c.Reason = fmt.Sprintf("the index was trained on %d rows, and %d of %d are newer", st.TrainedRows, min(max(rows-st.TrainedRows, st.AddedRows), rows), rows)
		if rows > manyRows {
			c.Stuck, c.Wrong, c.Waits = true, true, "new rows would wait for long; choose a good time, and start it with: lancemaster index create TABLE COLUMN --replace"
		}
	default:
		return c, false
	}
	return c, true
}
