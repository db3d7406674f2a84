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
	for name, c := range map[string]struct {
		rule rule.Rule
		want times.Millis
	}{
		"never cleanup":   {rule.Rule{Never: []string{"CLEANUP"}}, job.KeepAll},
		"forever":         {rule.Rule{KeepVersions: times.Forever}, job.KeepAll},
		"no retention":    {rule.Rule{UpdatedAt: now}, 0},
		"only a deadline": {rule.Rule{EraseWithin: times.Duration(30 * times.Day)}, now - 7*day},
		"a retention":     {rule.Rule{KeepVersions: times.Duration(30 * times.Day)}, now - 30*day},
	} {
		if got := job.KeepsSince(&c.rule, now); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}
