package planner

import (
	"cmp"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// wantedIndexes returns those that a rule names, and those that serve what it has learned. The rule and the status may be nil.
func wantedIndexes(r *rule.Rule, d *lance.Dataset, status *job.PlannerStatus) []rule.Index {
	r = cmp.Or(r, &rule.Rule{})
	list := slices.Clone(r.Indexes)
	for _, use := range r.Learned {
		column, err := d.Column(use.Column)
		if err != nil { // it was dropped since, and so were its queries
			continue
		}
		at := slices.IndexFunc(list, func(x rule.Index) bool { return use.IsOf(x.Column) })
		switch {
		case use.Text && at < 0 && !hasVectors(d, use.Column):
			list = append(list, forTextSearches(use, column, d, r, status)...)
		case !hasVectors(d, use.Column):
			x, serves := scalarIndex(use)
			if slices.ContainsFunc(d.Indexes, func(has lance.Index) bool { return isOn(has, column) }) {
				x.Type = "" // other queries may need the type that it has
			}
			x.Name = learnedName(x, r, status)
			if serves && at < 0 {
				list = append(list, x)
			}
		case at < 0:
			list = append(list, forSearches(rule.Index{Column: use.Column}, use, status))
		default:
			list[at] = forSearches(list[at], use, status)
		}
	}
	return list
}

// forSearches holds a vector index to a recall target, also under the observed filters. One whose definition the rule
// gives is built as it says.
func forSearches(x rule.Index, use rule.Use, status *job.PlannerStatus) rule.Index {
	if !indextype.LeavesChoice(string(x.Type), x.Properties()) {
		return x
	}
	for _, st := range cmp.Or(status, &job.PlannerStatus{}).Indexes {
		if use.IsOf(st.Column) {
			x.Recall = cmp.Or(x.Recall, st.Quality.Goal.Recall)
		}
	}
	x.Recall = cmp.Or(x.Recall, indextype.DefaultRecall)
	for _, column := range use.Filters {
		if !slices.Contains(x.Filters, column) && len(x.Filters) < indextype.MaxFilters {
			x.Filters = append(slices.Clip(x.Filters), column)
		}
	}
	return x
}

// likeAScan are the parameters with which a full-text index splits texts as Lance does without one. A scan finds phrases, too.
var likeAScan = []string{
	"ascii_folding=false", "base_tokenizer=simple", "lower_case=false", "max_token_length=65536", "remove_stop_words=false",
	"stem=false", "with_position=true",
}

// The oldest Lance whose text searches are measured to give the same scores with and without an index. Before the second, a scan
// ranks only among the rows that pass its prefilter.
var (
	scoresLikeAnIndex  = readers.Lance(11, 0)
	filtersLikeAnIndex = readers.Lance(15, 0)
)

// forTextSearches returns the full-text index of a column, and the scalar one if it is filtered, too.
func forTextSearches(use rule.Use, column lance.Column, d *lance.Dataset, r *rule.Rule, status *job.PlannerStatus) []rule.Index {
	text := rule.Index{Column: use.Column, Type: indextype.Inverted, Set: likeAScan}
	text.Name = learnedName(text, r, status)
	scalar, serves := scalarIndex(use)
	scalar.Name = cmp.Or(learnedName(scalar, r, status), use.Column+"_values_idx")
	for _, has := range d.Indexes {
		switch {
		case !isOn(has, column), successor(has, d) != "":
		case has.Type == indextype.Inverted:
			text = rule.Index{Column: use.Column, Name: has.Name}
		default:
			scalar = rule.Index{Column: use.Column, Name: has.Name}
		}
	}
	if indextype.NormalizeName(scalar.Name) == indextype.NormalizeName(text.IndexName()) {
		text.Name = use.Column + "_fts"
	}
	if serves {
		return []rule.Index{text, scalar}
	}
	return []rule.Index{text}
}

// scalarIndex returns the index that answers a column's operators. Without a type, the worker chooses BTREE or BITMAP.
func scalarIndex(use rule.Use) (x rule.Index, serves bool) {
	x = rule.Index{Column: use.Column}
	switch {
	case use.Has(predicate.Labels):
		x.Type = indextype.LabelList
	case use.Has(predicate.Prefix): // a BITMAP does not answer it
		x.Type = indextype.BTree
	case use.Has(predicate.Equals), use.Has(predicate.Range), use.Key:
	case use.Has(predicate.Contains):
		x.Type = indextype.NGram
	default:
		return x, false
	}
	return x, true
}

// optional reports whether a scalar index is wanted only for observed queries. Nobody has named it, so it may wait for ever.
func (t *table) optional(x rule.Index) bool {
	return t.onlyLearned(x.Column) && !hasVectors(t.Manifest, x.Column)
}

// onlyLearned reports whether a column has observed queries, and the rule does not name it.
func (t *table) onlyLearned(column string) bool {
	return t.Rule.UseOf(column).Column != "" && !t.Rule.Names(column)
}

// decline stops the build of an index that has not earned its place.
func (p *planner) decline(c *Task, b job.Backoff) {
	command := hint.KeepCommand(p.Table).With(hint.IndexFlags(append(slices.Clip(p.Rule.Indexes), *c.build))...)
	c.Suspend(b.Why().Then(remedy.Run("no action is needed; to build the index anyway, run", command)))
}

// Declined reports whether the task's index has failed its trial. Its reason then names the index.
func (c *Task) Declined() bool {
	return c.Optional && c.Mutation.Builds() && c.Why.Code == reason.NotWorthwhile
}

// changesTextSearches says why a full-text index would change the application's hits in a way that no trial shows, or nothing.
func (t *table) changesTextSearches(use rule.Use) reason.Reason {
	if t.reader.Before(scoresLikeAnIndex) {
		return reason.ScoresChange.Withf("%s ranks texts differently with an index", t.reader)
	}
	if len(use.Filters) > 0 && t.reader.Before(filtersLikeAnIndex) {
		return reason.ScoresChange.Withf("%s ranks texts under a prefilter differently with an index", t.reader)
	}
	for _, x := range t.Manifest.Indexes {
		if x.Type == indextype.Inverted && !t.useOf(x).Text {
			return reason.ScoresChange.Withf("text searches that name no column use %s now, and would search this column too if it had an index", x.Name)
		}
	}
	return reason.Reason{}
}

func paysFrom(rows int64) reason.Reason {
	return reason.TooFewRows.Withf("an index is not worth maintaining until the table has %s", safetext.Counted(rows, "row")).Then(remedy.Step{})
}

// hasFewVectors reports whether a scan of the table is as fast as a search through an index.
func (t *table) hasFewVectors() bool {
	return t.report.Rows != indextype.RowsUnknown && t.report.Rows < rule.VectorRows
}

// notYet says why a learned index has to wait, or nothing.
func (t *table) notYet(x rule.Index) reason.Reason {
	if !t.optional(x) {
		if t.onlyLearned(x.Column) && t.hasFewVectors() {
			return paysFrom(rule.VectorRows)
		}
		return reason.Reason{}
	}
	if t.report.Rows < rule.ScalarRows {
		return paysFrom(rule.ScalarRows)
	}
	if why := t.changesTextSearches(t.Rule.UseOf(x.Column)); x.Type == indextype.Inverted && why.Code != "" {
		return why.Then(remedy.Step{})
	}
	types := []indextype.Type{x.Type}
	if x.Type == "" {
		types = []indextype.Type{indextype.BTree, indextype.Bitmap}
	}
	// Nobody has asked for the index, and the writes that it would be unsafe with may never come. So there is no step, and no detail.
	if needs := t.possibleFeatures(x.Column).Needs(t.reader, mutation.Create, types...); needs == readers.Unreleased {
		return reason.ReaderTooOld.With("no Lance is known to be safe with this index").Then(remedy.Step{})
	} else if t.reader.Before(needs) {
		return reason.ReaderTooOld.Withf("the table is used with %s, and this index is safe from %s on", t.reader, needs).Then(remedy.Step{})
	}
	return reason.Reason{}
}

// possibleFeatures are those that the application's later writes can give an index's table. A worker sees only the present rows,
// which is not enough for an index that nobody has named.
func (t *table) possibleFeatures(path string) readers.Features {
	have := append(t.Manifest.Features(), readers.Chosen, readers.RewrittenColumns)
	column, _ := t.Manifest.Column(path) // wantedIndexes has found it
	if column.Nullable {
		have = append(have, readers.Nulls)
	}
	if slices.ContainsFunc(t.Manifest.Fields, func(f lance.Field) bool { return f.ParentID == lance.TopLevel && f.ID != column.ID && f.Nullable }) {
		have = append(have, readers.LeadingNulls)
	}
	return have
}

// ownUses are those of this very table. A pattern may have some for others.
func (p *planner) ownUses() []rule.Use {
	if p.Rule.Table() == "" {
		return p.Usage.Value().Learned
	}
	return p.Rule.Learned
}

// UnknownColumns warns of learned columns that a table lacks. They were dropped, or are misspelt in a rule file.
func UnknownColumns(tables string, d *lance.Dataset, uses []rule.Use) (list reason.Notices) {
	var unknown []string
	for _, use := range uses {
		for _, path := range append([]string{use.Column}, use.Filters...) {
			if _, err := d.Column(path); err != nil && !slices.Contains(unknown, path) {
				unknown = append(unknown, path)
			}
		}
	}
	for _, path := range unknown {
		why := reason.Column.Withf("the table has no column %q, which its rule lists as learned, so that entry is ignored", path)
		list = append(list, why.Then(remedy.Run("take it out with", hint.UnlearnCommand(tables, path))).As(reason.Warning))
	}
	return list
}
