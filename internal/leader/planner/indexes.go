package planner

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// missing is an index that the rule asks for and the table lacks.
type missing struct {
	index   rule.Index     // with its name
	kind    indextype.Type // that it would get
	instead string         // how the one in its place differs
	former  string         // the name under which the table had it before
	waits   reason.Reason  // why it cannot be built yet
	wrong   bool           // and never will be
	refused bool           // until a person has chosen, but nothing fails meanwhile
	because string         // who asks for the difference
}

// escalate says why the index will not be built before a person has acted.
func (m *missing) escalate(why reason.Reason) {
	m.waits = why
	m.wrong = true
}

// compare finds the indexes of the rule that the table does not have, and those that only the table has.
func (p *planner) compare() {
	asked := map[string]bool{}
	for _, x := range wantedIndexes(p.Rule, p.Manifest, p.Status) {
		x = forColumn(x, p.Manifest)
		m, found := seek(p.withMetric(x), p.Manifest, asked)
		if !found {
			m.because = "the rule says "
			if isMetric(m.instead) && !sets(x.Set, indextype.Metric) {
				sender, _ := p.sentMetrics(x.Column)
				m.because = sender + " send "
			}
			p.define(&m)
			p.missing = append(p.missing, m)
		}
		p.wanted = append(p.wanted, m.index)
	}
	for _, x := range p.report.Indexes {
		if !asked[x.Name] {
			p.extra = append(p.extra, x.Name)
		}
	}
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

func (p *planner) differs(name string) bool {
	return slices.ContainsFunc(p.missing, func(m missing) bool { return m.instead != "" && m.index.Name == name })
}

// enoughRows are enough for every type of index.
const enoughRows = 1 << 20

// define says what a missing index is to be, or why it cannot be built yet. That is wrong if more rows do not help. A rule
// for many tables may name a column that some of them lack.
func (p *planner) define(m *missing) {
	was, remembered := p.remembered(m.index)
	m.index.Name = m.index.IndexName()
	m.waits = m.waits.Or(p.notYet(m.index))
	if m.waits.Code != "" {
		return
	}
	if remembered && m.instead == "" {
		if m.former = was.Name; indextype.CheckName(was.Name) == nil {
			m.index.Name = was.Name
		}
	}
	column, err := p.Manifest.Column(m.index.Column)
	var contract lance.Contract
	if err == nil {
		contract, err = lance.SchemaContract(column)
	}
	if err != nil {
		m.waits, m.wrong = reason.Column.With(err.Error()), true
		if problem, ok := errors.AsType[*lance.Error](err); ok {
			forOthersToo := p.Rule.Pattern() || len(p.Rule.Learned) > 0 // a learned rule has the indexes of a wider one
			m.waits, m.wrong = reason.Column.With(problem.Reason), !forOthersToo || problem.Code != lance.ColumnMissing
		}
		return
	}
	choose := func(x rule.Index, rows int64) (indextype.Type, *refuse.Refusal) {
		return p.kindOf(x, contract.Fields[0].Column(column.Path, rows))
	}
	if m.former != "" {
		p.restore(m, was, func(x rule.Index) (indextype.Type, *refuse.Refusal) { return choose(x, enoughRows) })
	}
	if _, permanent := choose(m.index, enoughRows); permanent != nil {
		m.escalate(m.waits.Or(reason.Of(permanent)))
	} else if kind, refusal := choose(m.index, p.Manifest.Rows); refusal != nil {
		m.waits = m.waits.Or(reason.TooFewRows.With(refusal.Message).Then(remedy.Step{}))
	} else {
		m.kind = kind
	}
	if m.waits.Code == "" && m.instead == "" && p.checkReader(mutation.Create, m.kind) == nil {
		m.waits = p.changesScores(m.index)
		m.refused = m.waits.Code != ""
	}
	if len(m.index.Filters) == 0 && p.measures() {
		m.index.Filters = filtersOf(p.Manifest, appFilters(p.Manifest, m.index, indextype.Goal{Choose: true}))
	}
}

// kindOf returns the type that an index would get. Where the worker chooses, any that it can build for the readers will do.
func (p *planner) kindOf(x rule.Index, column indextype.Column) (indextype.Type, *refuse.Refusal) {
	usual, _, refusal := indextype.Choose(string(x.Type), x.Properties(), column, p.Settings, true)
	if !indextype.LeavesChoice(string(x.Type), x.Properties()) {
		return usual, refusal
	}
	choices := indextype.Choices("", x.Properties(), column, p.Settings)
	if refusal != nil && (len(choices) > 0 || indextype.LacksOnlyRows(x.Properties(), column, p.Settings)) {
		return "", &refuse.Refusal{Code: refusal.Code, Message: fmt.Sprintf("the table has %s, too few to gain from an index", counted(column.Rows, "row"))}
	}
	if i := slices.IndexFunc(choices, func(t indextype.Type) bool { return p.mayChoose(t, column.Features()...) }); i >= 0 {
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
