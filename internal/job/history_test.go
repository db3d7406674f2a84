package job_test

import (
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
)

func TestWhatARuleKeepsFromAutomaticCleanup(t *testing.T) {
	const day, now = job.Millis(24 * time.Hour / time.Millisecond), job.Millis(1e12)
	seen := func(at job.Millis) *job.Care { return &job.Care{Facts: job.Facts{RetainedSince: at}} }
	for name, c := range map[string]struct {
		rule job.Rule
		care *job.Care
		want job.Millis
	}{
		"never cleanup":       {job.Rule{Never: []string{"CLEANUP"}}, seen(now - 2*day), 1},
		"not seen yet":        {job.Rule{}, nil, 1},
		"the first day":       {job.Rule{}, seen(now - day/2), 1},
		"a rule just changed": {job.Rule{UpdatedAt: now}, seen(now - 2*day), 1},
		"after the first day": {job.Rule{}, seen(now - 2*day), 0},
		"a chosen retention":  {job.Rule{KeepVersions: job.Duration(30 * 24 * time.Hour)}, nil, now - 30*day},
	} {
		if got := c.rule.KeepsSince(c.care, now); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

func TestOnlyAWorkerThatKnowsTheGuardGetsAProtectedTable(t *testing.T) {
	plain := job.Spec{Mutation: job.MutationCreate, IndexType: "BTREE"}
	guarded := plain
	guarded.KeepSince = 1
	if plain.NeedsProtocol() || !guarded.NeedsProtocol() {
		t.Errorf("needs a new worker: %t, and with protected history %t", plain.NeedsProtocol(), guarded.NeedsProtocol())
	}
}

func TestARebuildThatInheritsWaitsForAllMasters(t *testing.T) {
	spec := job.Spec{Mutation: job.MutationReplace, IndexType: job.IndexInverted, PropertiesJSON: "{}"}
	if old, now := spec.CheckProtocol(1), spec.CheckProtocol(2); old == nil || old.Code != job.CodeUnsupportedLevel || now != nil {
		t.Errorf("at level 1: %v; at level 2: %v", old, now)
	}
}
