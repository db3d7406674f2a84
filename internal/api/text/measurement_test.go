package text

import (
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

func check(goal indextype.Goal, measured ...job.Measurement) (j api.Job) {
	j.Targets = map[string]float64{"aimed": 0.99}
	j.State = job.StateCommitted
	j.Spec = job.Spec{Mutation: mutation.Check, Goal: goal}
	j.Result = &job.Result{Code: job.CodeNativeOK, Outcome: job.OutcomeDone, Measurements: measured}
	return j
}

func TestTheRebuildForAnotherScaleLetsTheWorkerChoose(t *testing.T) {
	got := Rebuilds(check(indextype.Goal{},
		job.Measurement{Index: "rows", Wrong: "rows"},
		job.Measurement{Index: "scale", Wrong: "twice", DistanceScale: 2},
		job.Measurement{Index: "aimed", Wrong: "twice", DistanceScale: 2},
	))
	endsWith := func(c remedy.Command, end string) bool { return strings.HasSuffix(c.String(), end) }
	if !slices.EqualFunc(got, []string{"rows --replace", "scale --replace --recall 0.95", "aimed --replace --recall 0.99"}, endsWith) {
		t.Errorf("got %q", got)
	}
}

func TestFilteredRecallFallsShortOnlyOfAnIndexWithFilters(t *testing.T) {
	inherited := check(indextype.Goal{Filters: []string{"tenant"}, InheritedFilters: true})
	low := job.Measurement{Index: "plain", FilteredRecall: new(0.6)}
	if got := filteredShortfall(low, inherited); got != "" {
		t.Errorf("an index without filters: %q", got)
	}
	if got := filteredShortfall(low, check(indextype.Goal{Filters: []string{"a,b"}})); !strings.HasSuffix(got, `--filter '"a,b"'`) {
		t.Errorf("a check that names a filter: %q", got)
	}
	low.Index = "aimed"
	if got := filteredShortfall(low, inherited); !strings.HasSuffix(got, "target of 0.99") {
		t.Errorf("an index with filters: %q", got)
	}
}

func TestALowRecallWithLimit100IsACaveat(t *testing.T) {
	got := Caveats(check(indextype.Goal{},
		job.Measurement{Index: "enough", RecallAt100: new(0.96)},
		job.Measurement{Index: "aimed", RecallAt100: new(0.97)},
		job.Measurement{Index: "low", RecallAt100: new(0.9)},
	))
	if !slices.EqualFunc(got, []string{"0.97", "0.90"}, func(l Line, recall string) bool { return strings.HasPrefix(l.Value, recall) }) {
		t.Errorf("got %q", got)
	}
}
