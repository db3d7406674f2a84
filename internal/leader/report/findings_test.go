package report

import (
	"slices"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// troubled has a finding of each severity.
func troubled() TableHealth {
	denied := func(task, request string) planner.Task {
		c := planner.Task{Mutation: mutation.Optimize, Text: task, State: planner.Refused, TriedAt: times.MillisOf(noon.Add(-time.Hour))}
		c.WaitFor(reason.AccessDenied.With(request))
		return c
	}
	damage := reason.TableDamaged.With("a file is missing")
	t := Table{Name: "lake/t", Rule: &rule.Rule{Tables: "lake/t", KeepVersions: rule.UsualRetention}, Polled: noon, Outlook: Outlook{
		Blocked: damage, StaleSince: noon.Add(-times.Day), NewerWriter: 1,
		Problems: []health.Problem{{Reason: reason.DeadSpace.With("1 GB"), Cure: health.Cleanup}},
		Tasks:    []planner.Task{denied("optimize a", "request 1"), denied("optimize b", "request 2"), {Mutation: mutation.Cleanup}},
		Warnings: reason.Notices{reason.MetricMismatch.With("l2").As(reason.Warning)},
	}}
	return t.Health(Details{Loss: damage}, noon)
}

func codesOf(list Findings) (codes []reason.Code) {
	for _, f := range list {
		codes = append(codes, f.Code)
	}
	return codes
}

func TestFindingsAreRankedAndSayEachThingOnce(t *testing.T) {
	v := troubled()

	shown := []reason.Code{reason.TableDamaged, reason.IndexLag, reason.AccessDenied, reason.MetricMismatch}
	if !slices.Equal(codesOf(v.Findings.Actionable()), shown) || !slices.Equal(codesOf(v.Findings.Quiet()), []reason.Code{reason.DeadSpace, reason.NewerWriter}) {
		t.Fatalf("the findings are %v", codesOf(v.Findings))
	}
	if refusal := v.Findings[2]; refusal.Detail != "optimize a, and optimize b: request 1" || noon.Sub(refusal.SeenAt.Time()) != time.Hour {
		t.Errorf("the refusal is %+v", refusal)
	}
	for _, f := range v.Findings.Actionable() {
		if f.SeenAt == 0 || f.Next == "" {
			t.Errorf("%s lacks its time or its next step", f.Code)
		}
	}
}

func TestTheReleasedKeysFollowFromTheFindings(t *testing.T) {
	v := troubled()

	counts := []int{len(v.Problems), len(v.Warnings), len(v.Notes), len(v.Notices), len(v.Troubles)}
	if !slices.Equal(counts, []int{2, 1, 1, 4, 3}) || v.Blocked != v.Problems[0] || !slices.Equal(v.Routine, []reason.Code{reason.DeadSpace}) {
		t.Errorf("the keys are %+v", v.ByKey)
	}
}
