package job_test

import (
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

func TestWhatARuleKeepsFromAutomaticCleanup(t *testing.T) {
	const day, now = times.Millis(24 * time.Hour / time.Millisecond), times.Millis(1e12)
	seen := func(at times.Millis) *job.TableRecord {
		return &job.TableRecord{Facts: job.SafetyFacts{RetainedSince: at}}
	}
	for name, c := range map[string]struct {
		rule   rule.Rule
		stored *job.TableRecord
		want   times.Millis
	}{
		"never cleanup":       {rule.Rule{Never: []string{"CLEANUP"}}, seen(now - 2*day), 1},
		"not seen yet":        {rule.Rule{}, nil, 1},
		"the first day":       {rule.Rule{}, seen(now - day/2), 1},
		"a rule just changed": {rule.Rule{UpdatedAt: now}, seen(now - 2*day), 1},
		"after the first day": {rule.Rule{}, seen(now - 2*day), 0},
		"a chosen retention":  {rule.Rule{KeepVersions: times.Duration(30 * 24 * time.Hour)}, nil, now - 30*day},
	} {
		if got := c.stored.KeepsSince(&c.rule, now); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}
