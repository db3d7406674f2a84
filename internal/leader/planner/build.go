package planner

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

// manyRows take long to rebuild, and new ones would wait meanwhile. Only a target that somebody has set is worth that.
const manyRows = 10_000_000

// build creates the indexes that the rule asks for, and rebuilds those that optimize does not help. One that the rule does
// not name is rebuilt only for the goal that it was built with, or for wrong rows.
func (p *planner) build() (list []Task) {
	for _, m := range p.missing {
		list = append(list, p.create(m))
	}
	add := func(c Task, needed bool) {
		if needed && !slices.ContainsFunc(list, func(o Task) bool { return o.Index == c.Index }) {
			list = append(list, c)
		}
	}
	for _, x := range p.wanted {
		add(p.rebuild(x, true))
	}
	for _, name := range p.extra {
		add(p.rebuild(rule.Index{Name: name, Column: p.index(name).Column}, p.quality(name).Target != 0))
	}
	for i := range list {
		list[i].RespectUndo(p.status)
		p.describe(&list[i])
	}
	slices.SortStableFunc(list, func(a, b Task) int { return cmp.Compare(p.slowness(a), p.slowness(b)) })
	return list
}

// slowness ranks builds, since a worker makes one at a time. A scalar index takes seconds where a vector index may take hours.
func (p *planner) slowness(c Task) int {
	switch {
	case hasVectors(p.Manifest, c.Column):
		return 2
	case cmp.Or(c.kind, c.build.Type) == indextype.Inverted:
		return 1
	}
	return 0
}

// describe adds the column of a build, and its metric with the evidence for it.
func (p *planner) describe(c *Task) {
	choice := p.metricOf(c.build.Column, c.Index)
	c.Column = c.build.Column
	c.Metric = choice.Metric
	c.MetricSource = choice.Source
	c.against = p.contradicted(c.Column, choice)
}

func (p *planner) create(m missing) Task {
	name := m.index.Name
	c := Task{
		Mutation: mutation.Create, Index: name, Text: fmt.Sprintf("create index %s on %s", name, m.index.Column),
		Reason: "the rule asks for an index on " + m.index.Column, State: m.state,
		Rows: max(p.report.Rows, 0), build: &m.index, kind: m.kind,
	}
	c.WaitFor(m.waits)
	if p.optional(m.index) {
		c.Optional = true
		c.Reason = "the application finds rows by " + m.index.Column
	}
	if m.former != "" {
		c.Reason = fmt.Sprintf("index %s is gone, and %s", m.former, c.Reason)
	}
	if m.instead == "" {
		return c
	}
	c.Mutation, c.Reason, c.build = mutation.Replace, m.because+m.instead, new(p.aimed(m.index))
	c.Text = fmt.Sprintf("rebuild index %s, as %s", name, c.Reason)
	if p.index(name).Rebuilt {
		c.Escalate(reason.IndexIrreproducible.With("it was rebuilt, and still differs").Then(remedy.Do("change the rule, or drop the index")))
	}
	return c
}

// rebuild returns the task for an index that optimize does not help. kept says that its quality is the rule's concern.
func (p *planner) rebuild(want rule.Index, kept bool) (c Task, needed bool) {
	x, there := p.health(want.IndexName())
	st, rows := p.index(x.Name), p.report.Rows
	c = Task{Mutation: mutation.Replace, Index: x.Name, Rows: max(rows, 0), build: new(p.aimed(want))}
	var short string
	q := p.quality(x.Name)
	switch {
	case !there:
	case q.Wrong != "" && !q.WrongScale():
		short, c.Reason = "it gives wrong rows", "a check found: "+q.Wrong
		if st.Quality.Repaired {
			c.Escalate(reason.IndexWrong.With("it was rebuilt, and is wrong again").Then(remedy.Do("drop it, or choose another type")))
		}
	case !kept:
	case st.Futile > 0 && !st.Rebuilt:
		short, c.Reason = "it covers nothing", "the index covered nothing after an optimize"
	case p.earnsBTree(want, st):
		short, c.Reason = "upserts can use a BTREE", "the application's upserts were seen to send whole rows"
		c.build.Type = indextype.BTree
		c.Optional = true
	case hasVectors(p.Manifest, want.Column):
		if short, c.Reason = p.retraining(st); p.escapes(want) && p.stale(x) {
			short, c.Reason = "it cannot take new rows", ruinedByOptimize
			if !p.unoptimizable(x) {
				c.Reason = fmt.Sprintf("an optimize of %s would harm %s", x.Type, p.reader)
			}
		}
		if rows > manyRows && want.Recall == 0 && st.Quality.Goal.Recall == 0 {
			step := remedy.Run("set a target with --recall, or choose a good time and run", hint.RebuildCommand(p.Table, want.Column, x.Name, q.Target))
			c.Escalate(reason.RebuildNeeded.With("the table is large, so new rows would stay unindexed for long during the rebuild").Then(step))
		}
	}
	if short == "" && q.WrongScale() {
		short = "its distances have another scale"
		c.Reason = "a check found: " + q.Wrong
		p.escalateScale(&c, want.Column)
	}
	c.Text = fmt.Sprintf("rebuild index %s, as %s", x.Name, short)
	return c, short != ""
}

// rebuilds reports whether one of the builds is about to replace an index.
func (p *planner) rebuilds(builds []Task, index string) bool {
	return p.Rule.Allows(mutation.Replace) && !p.rejected(mutation.Replace, index) &&
		slices.ContainsFunc(builds, func(c Task) bool { return c.Index == index && !c.State.Stopped() })
}
