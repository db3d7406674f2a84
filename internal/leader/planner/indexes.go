package planner

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// missing is an index that the rule asks for and the table lacks.
type missing struct {
	index   rule.Index     // with its name
	kind    indextype.Type // that it would get
	instead string         // how the one in its place differs
	former  string         // the name under which the table had it before
	state   State          // of the task that builds it
	waits   reason.Reason  // why that is stopped
	because string         // who asks for the difference
}

// escalate says why the index will not be built before a person has acted.
func (m *missing) escalate(why reason.Reason) {
	m.state = Escalated
	m.waits = why
}

// stop says why the index cannot be built yet. The first reason counts, and an empty one stops nothing.
func (m *missing) stop(state State, why reason.Reason) {
	if m.state == Scheduled && why.Code != "" {
		m.state = state
		m.waits = why
	}
}

// comparison is how the indexes of a table relate to those of its rule and of its application.
type comparison struct {
	wanted    []rule.Index // of the rule, with the names that they have in the table
	missing   []missing
	extra     []string       // indexes that the rule does not ask for
	appBuilds []job.AppBuild // the recent ones
	managed   []string       // indexes that the application keeps replacing
}

// compareIndexes finds the indexes of the rule that the table does not have, and those that only the table has.
func (t *table) compareIndexes() (c comparison) {
	asked := map[string]bool{}
	for _, x := range wantedIndexes(t.Rule, t.Manifest, t.Status) {
		x = forColumn(x, t.Manifest)
		m, found := seek(t.withMetric(x), t.Manifest, asked)
		if !found {
			m.because = "the rule says "
			if isMetric(m.instead) && !sets(x.Set, indextype.Metric) {
				sender, _ := t.sentMetrics(x.Column)
				m.because = sender + " send "
			}
			t.define(&m, c.wanted)
			c.missing = append(c.missing, m)
		}
		c.wanted = append(c.wanted, m.index)
	}
	for _, x := range t.report.Indexes {
		if !asked[x.Name] {
			c.extra = append(c.extra, x.Name)
		}
	}
	c.appBuilds = t.recentAppBuilds()
	c.managed = t.appManaged(c.appBuilds, c.extra)
	return c
}

// seek finds the index that a rule asks for. What the table has because of it is marked as asked for.
func seek(x rule.Index, d *lance.Dataset, asked map[string]bool) (m missing, found bool) {
	m.index = x
	column, err := d.Column(x.Column)
	key := indextype.NormalizeName(x.IndexName())
	for _, has := range d.Indexes {
		named := key == indextype.NormalizeName(has.Name)
		same := err == nil && slices.Equal(has.FieldIDs, []int32{column.ID})
		differs := difference(x, has)
		fits := same && differs == ""
		// If the rule names no index, any on the column will do.
		switch {
		case fits && (named || x.Name == "" && !found):
			found, m.index.Name = true, has.Name
		case named && !same && err == nil:
			m.escalate(reason.IndexNameTaken.With("there is an index of this name on another column"))
		case named && same && (has.Type == indextype.Inverted || has.Type == lance.OtherIndex):
			m.escalate(reason.IndexNameTaken.With("searches may need the index of another type that has this name"))
		case named:
			m.instead = differs
		}
		if named || fits && x.Name == "" {
			asked[has.Name] = true
		}
	}
	return m, found
}

// difference says what a rule asks of an index that is there, or nothing. What the manifest does not say is no difference.
func difference(x rule.Index, has lance.Index) string {
	if x.Type != "" && !has.MayBe(x.Type) {
		return "type " + string(x.Type)
	}
	if metric := strings.ToLower(x.Properties()["metric"]); metric != "" && has.Metric != "" && metric != string(has.Metric) {
		return "metric=" + metric
	}
	return ""
}

func (c *comparison) differs(name string) bool {
	return slices.ContainsFunc(c.missing, func(m missing) bool { return m.instead != "" && m.index.Name == name })
}

// restores reports whether the rule is about to bring back an index that is gone.
func (c *comparison) restores(name string) bool {
	return slices.ContainsFunc(c.missing, func(m missing) bool { return m.former == name })
}

// enoughRows are enough for every type of index.
const enoughRows = 1 << 20

// define says what a missing index is to be, or why it cannot be built yet. A person has to act if more rows do not help.
// earlier are the indexes that come before it in the rule.
func (t *table) define(m *missing, earlier []rule.Index) {
	was, remembered := t.remembered(m.index, earlier)
	m.index.Name = m.index.IndexName()
	m.stop(Suspended, t.notYet(m.index))
	if m.state.Stopped() {
		return
	}
	if remembered && m.instead == "" {
		if m.former = was.Name; indextype.CheckName(was.Name) == nil {
			m.index.Name = was.Name
		}
	}
	column, err := t.Manifest.Column(m.index.Column)
	var contract lance.Contract
	if err == nil {
		contract, err = lance.SchemaContract(column)
	}
	if err != nil {
		m.stop(t.unusableColumn(m.index.Column, err))
		return
	}
	choose := func(x rule.Index, rows int64) (indextype.Type, *refuse.Refusal) {
		return t.kindOf(x, contract.Fields[0].Column(column.Path, rows))
	}
	if m.former != "" {
		t.restore(m, was, func(x rule.Index) (indextype.Type, *refuse.Refusal) { return choose(x, enoughRows) })
	}
	if _, permanent := choose(m.index, enoughRows); permanent != nil {
		m.escalate(m.waits.Or(reason.Of(permanent)))
	} else if m.instead == "" && m.index.Type == "" && hasVectors(t.Manifest, m.index.Column) && t.hasFewVectors() {
		m.stop(Suspended, paysFrom(rule.VectorRows))
	} else if kind, refusal := choose(m.index, t.Manifest.Rows); refusal != nil {
		m.stop(Suspended, reason.TooFewRows.With(refusal.Message).Then(remedy.Step{}))
	} else {
		m.kind = kind
	}
	if m.state == Scheduled && m.instead == "" && t.checkReader(mutation.Create, m.kind) == nil {
		m.stop(Refused, t.changesScores(m.index))
	}
	if len(m.index.Filters) == 0 && t.measures() {
		m.index.Filters = filtersOf(t.Manifest, appFilters(t.Manifest, m.index, indextype.Goal{Choose: true}))
	}
}

// TakeColumnOut leads up to [hint.WithoutColumnCommand].
const TakeColumnOut = "if the column is gone for good, take it out of the rule with"

// unusableColumn says why a column gets no index. A rule for many tables may name a column that some of them lack.
func (t *table) unusableColumn(column string, err error) (State, reason.Reason) {
	problem, ok := errors.AsType[*lance.Error](err)
	if !ok {
		return Escalated, reason.Column.With(err.Error())
	}
	forOthersToo := t.Rule.Pattern() || len(t.Rule.Learned) > 0 // a learned rule has the indexes of a wider one
	why := reason.Column.With(problem.Reason)
	switch {
	case problem.Code != lance.ColumnMissing:
		return Escalated, why
	case forOthersToo:
		return Suspended, why
	}
	return Escalated, why.Then(remedy.Run(TakeColumnOut, hint.WithoutColumnCommand(t.Rule, column)))
}

// kindOf returns the type that an index would get. Where the worker chooses, any that it can build for the readers will do.
func (t *table) kindOf(x rule.Index, column indextype.Column) (indextype.Type, *refuse.Refusal) {
	usual, _, refusal := indextype.Choose(string(x.Type), x.Properties(), column, t.Settings, true)
	if !indextype.LeavesChoice(string(x.Type), x.Properties()) {
		return usual, refusal
	}
	choices := indextype.Choices("", x.Properties(), column, t.Settings)
	if refusal != nil && (len(choices) > 0 || indextype.LacksOnlyRows(x.Properties(), column, t.Settings)) {
		return "", &refuse.Refusal{Code: refusal.Code, Message: fmt.Sprintf("the table has %s, too few to gain from an index", safetext.Counted(column.Rows, "row"))}
	}
	if i := slices.IndexFunc(choices, func(kind indextype.Type) bool { return t.mayChoose(kind, column.Features()...) }); i >= 0 {
		return choices[i], nil
	}
	return usual, refusal
}

// prunable returns the indexes that the rule does not name, if it names any. Until those are there and cover something,
// queries need the old ones.
func (p *planner) prunable() []string {
	if len(p.Rule.Indexes) == 0 || len(p.missing) > 0 {
		return nil
	}
	for _, x := range p.report.Indexes {
		if !slices.Contains(p.extra, x.Name) && p.report.Rows > 0 && x.Coverage != nil && x.Coverage.Fragments == 0 {
			return nil
		}
	}
	return p.extra
}
