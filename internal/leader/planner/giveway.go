package planner

import (
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// A learned index gives way to the application's own. LanceDB's create_index and create_scalar_index replace an index with the
// usual name, so most learned ones have it. But its create_fts_index fails on that name. So the indexes for text get another one,
// by which the rule also knows them. Searches use the older of two indexes, so it drops its own once the application has one.

// suffixes end the names of the learned indexes that leave the usual name free.
var suffixes = map[indextype.Type]string{indextype.Inverted: "_learned_fts", indextype.NGram: "_learned_ngram"}

// learnedName returns the name of a new learned index, or nothing for the usual one. It gets that one also if the rule may not
// drop it, and while an undo blocks the column's indexes under that name.
func learnedName(x rule.Index, r *rule.Rule, status *job.PlannerStatus) string {
	suffix, isForText := suffixes[x.Type]
	name := x.Column + suffix
	if !isForText || indextype.CheckName(name) != nil || !r.Allows(mutation.Replace) || status.VetoOn(x.IndexName()) != nil {
		return ""
	}
	return name
}

// successor returns the other index of the same type and column as one with a learned name, or nothing. Only the end of the name
// counts, since the column may have been renamed.
func successor(x lance.Index, d *lance.Dataset) string {
	if suffix, isForText := suffixes[x.Type]; !isForText || !strings.HasSuffix(x.Name, suffix) {
		return ""
	}
	for _, other := range d.Indexes {
		if other.Type == x.Type && slices.Equal(other.FieldIDs, x.FieldIDs) && !strings.HasSuffix(other.Name, suffixes[x.Type]) {
			return other.Name
		}
	}
	return ""
}

// dropSuperseded returns the task that drops an index that has a successor, unless the rule names it. The next plan has the next one.
func (p *planner) dropSuperseded() []Task {
	for _, x := range p.Manifest.Indexes {
		isNamed := slices.ContainsFunc(p.Rule.Indexes, func(named rule.Index) bool { return named.Name == x.Name })
		other := successor(x, p.Manifest)
		if other == "" || isNamed {
			continue
		}
		if empty, _ := health.CoversNothing(p.Manifest, other); !empty { // else searches would scan until it has its rows
			return p.dropIndex(x.Name, other+" takes its place", "searches would use it instead of "+other)
		}
	}
	return nil
}
