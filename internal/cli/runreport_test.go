package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

func committedJob(kind mutation.Kind, outcome job.WorkerOutcome, set ...string) (j api.Job) {
	j.State = job.StateCommitted
	j.Spec.Mutation = kind
	j.Result = &job.Result{Outcome: outcome, Measurements: []job.Measurement{{Set: set}}}
	return j
}

func firstRunText(jobs ...api.Job) string {
	r := runner{folderSession: &folderSession{cli: &cli{now: time.Now}}, first: true, result: runResult{Tables: 1, Rules: []rule.Rule{{}}, Jobs: jobs}}
	r.advise()
	out := &page{}
	r.resultText(out)
	return out.text.String()
}

func TestARunNamesTheMetricOfNewIndexesOnce(t *testing.T) {
	vector := committedJob(mutation.Create, job.OutcomeDone, "metric=l2")
	said := firstRunText(vector, vector, committedJob(mutation.Create, job.OutcomeDone), committedJob(mutation.Check, job.OutcomeDone, "metric=dot"))
	if strings.Count(said, text.MetricEffect(0)) != 1 || !strings.Contains(said, "and 1 more are for the metric l2: ") {
		t.Errorf("it says:\n%s", said)
	}
}

func TestARunTellsOfOpenHandlesOnlyIfItChangedATable(t *testing.T) {
	idle := firstRunText(committedJob(mutation.Check, job.OutcomeDone), committedJob(mutation.Compact, job.OutcomeNothingToDo))
	busy := firstRunText(committedJob(mutation.Compact, job.OutcomeDone))
	if strings.Contains(idle, text.OpenHandles) || !strings.Contains(busy, text.OpenHandles) {
		t.Errorf("without a change:\n%s\nwith one:\n%s", idle, busy)
	}
}
