package api

import (
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

func TestAnErasureIsUnfinishedUntilACleanupProvesOtherwise(t *testing.T) {
	const before, meanwhile = 5, 1000 // the jobs begin at 10
	step := func(m mutation.Kind, erase bool, figures ...job.Figure) job.Record {
		return job.Record{State: job.StateCommitted, Spec: job.Spec{Mutation: m, Options: job.Options{Erase: erase}}, Result: &job.Result{Figures: figures}}
	}
	cleanup := func(oldestLeft int64) job.Record {
		return step(mutation.Cleanup, true, job.Figure{Name: job.FigureErasureChecked, Value: 1}, job.Figure{Name: job.FigureUnerasedSince, Value: oldestLeft})
	}
	ofRule := func(r job.Record) job.Record {
		r.Spec.Origin.Rule = "lake/**"
		return r
	}
	rewrite, compaction := step(mutation.Compact, true), step(mutation.Compact, false)
	for name, c := range map[string]struct {
		jobs       []job.Record
		unfinished bool
	}{
		"it has ended":                       {[]job.Record{cleanup(before), rewrite, cleanup(0)}, false},
		"the application has deleted more":   {[]job.Record{rewrite, cleanup(meanwhile)}, false},
		"and the command has gone on":        {[]job.Record{rewrite, cleanup(0), compaction, cleanup(11)}, false},
		"it was interrupted":                 {[]job.Record{rewrite}, true},
		"something holds a value":            {[]job.Record{rewrite, cleanup(before)}, true},
		"an ordinary cleanup proves nothing": {[]job.Record{rewrite, step(mutation.Cleanup, false)}, true},
		"it was repeated":                    {[]job.Record{rewrite, cleanup(before), rewrite, cleanup(0)}, false},
		"a rule has finished it":             {[]job.Record{rewrite, ofRule(cleanup(0))}, false},
		"a second one could not rewrite":     {[]job.Record{rewrite, cleanup(0), cleanup(11)}, true},
		"a second one is held up as well":    {[]job.Record{rewrite, cleanup(before), rewrite, cleanup(11)}, true},
		"a rule has its own deadline":        {[]job.Record{ofRule(cleanup(before)), ofRule(rewrite)}, false},
	} {
		var newestFirst []*job.Record
		for i, r := range c.jobs {
			r.ID = job.ID(i + 1)
			r.CreatedAt = times.Millis(10 + i)
			newestFirst = slices.Insert(newestFirst, 0, &r)
		}

		got := unfinishedErasures(newestFirst)

		if len(got) > 1 || (len(got) == 1) != c.unfinished || c.unfinished && !strings.Contains(got[0].Next, "--erase") {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
