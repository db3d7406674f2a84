package web

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

// goalFields are what a form says of vector indexes.
type goalFields struct{ Recall, Filters, MaxSize, Metric string }

func postedGoal(form func(string) string) goalFields {
	return goalFields{form("recall"), form("filters"), form("max_size"), form("metric")}
}

// goalOf shows the first value that any index of a rule has.
func goalOf(r rule.Rule) (f goalFields) {
	for _, x := range r.Indexes {
		f.Recall = cmp.Or(f.Recall, recallText(x.Recall))
		f.Filters = cmp.Or(f.Filters, text.FormatColumns(x.Filters))
		f.MaxSize, f.Metric = cmp.Or(f.MaxSize, x.Bound().String()), cmp.Or(f.Metric, strings.ToLower(x.Properties()["metric"]))
	}
	return f
}

// changes reads the fields that differ from those that were shown.
func (f goalFields) changes(shown goalFields) (g rule.IndexGoal, err error) {
	recall, badRecall := text.ParseRecall(f.Recall)
	size, badSize := indextype.ParseSizeBound(f.MaxSize)
	if err := errors.Join(badRecall, badSize); err != nil {
		return g, badValue(err)
	}
	if f.Recall != shown.Recall {
		g.Recall = &recall
	}
	if f.Filters != shown.Filters {
		g.Filters = text.ParseColumns(f.Filters)
	}
	if f.MaxSize != shown.MaxSize {
		g = g.WithBound(size)
	}
	if f.Metric != shown.Metric {
		g.Metric = &f.Metric
	}
	return g, nil
}

// aim puts the fields into a rule. Its indexes may differ where the form shows one value, so those that it had before
// get only what was changed.
func (v *visit) aim(r *rule.Rule, before rule.Rule, f goalFields) error {
	changed, err := f.changes(goalOf(before))
	if err != nil {
		return err
	}
	all, _ := f.changes(goalFields{}) // they were read above
	for i, x := range r.Indexes {
		if x.MayBeVector() && !slices.ContainsFunc(before.Indexes, func(old rule.Index) bool { return old.Column == x.Column }) {
			all.Set(&r.Indexes[i])
		}
	}
	if changed.IsZero() {
		return nil
	}
	edited, err := v.editRule(rule.Edit{Rule: *r, Replace: true, Vectors: changed}, api.PlanNone, true)
	if err == nil {
		*r = edited.Rules[0]
	}
	return err
}
