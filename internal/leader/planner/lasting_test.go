package planner

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// afterAYear is a table of 360 MB with 600 new rows, whose optimizes replace its index of 100 MB, and have long left some bytes behind.
func afterAYear(keep times.Duration, leftBehind int64) Input {
	in := spent{newRows: 600, last: 100e6, forecast: 100e6}.input()
	long := times.MillisOf(in.Now.Add(-300 * times.Day))
	in.Status.Charges = []job.Charge{{First: long, Last: long, Written: leftBehind, Replaced: leftBehind, Indexed: leftBehind}}
	in.Rule.KeepVersions = keep
	return in
}

func taskOf(plan Plan, m mutation.Kind) Task {
	return plan.Tasks[slices.IndexFunc(plan.Tasks, func(c Task) bool { return c.Mutation == m })]
}

func TestNewRowsAreIndexedForGoodWithoutACleanup(t *testing.T) {
	for _, keep := range []times.Duration{0, times.Forever} {
		in := afterAYear(keep, 10e9)

		underMaster := taskOf(For(in), mutation.Optimize)
		in.CatchUp = in.Now
		plan := For(in)

		if wait := underMaster.At.Time().Sub(in.Now); underMaster.State != Scheduled || wait <= 0 || wait > in.Rule.MaxLag()/2 {
			t.Errorf("a master does not let rows gather within the lag: %+v", underMaster)
		}
		c := taskOf(plan, mutation.Optimize)
		if !c.Due(in.Now) || c.Options.Routine != (job.Routine{MergeRoom: smallIndex * 260e6}) {
			t.Errorf("a run has %+v", c)
		}
		if len(plan.Warnings) != 1 || plan.Warnings[0].Code != reason.SpaceBudget || !strings.Contains(plan.Warnings[0].Next, "--keep-versions") ||
			strings.Contains(plan.Warnings[0].Next, "--keep-versions 7d") != (keep == 0) {
			t.Errorf("with the retention %v the advice is %+v", keep, plan.Warnings)
		}
	}
}

func TestWhatTheApplicationHasCleanedUpIsNoCharge(t *testing.T) {
	in := afterAYear(0, 10e9)
	in.Audited = in.Now.Add(-time.Minute)
	in.Loss.Unused = 30e6

	plan := For(in)

	if c := taskOf(plan, mutation.Optimize); !c.Due(in.Now) || c.Options.Routine.MergeRoom != 330e6/tiersParts || len(plan.Warnings) > 0 {
		t.Errorf("the plan has %+v and %v", c, plan.Warnings)
	}
}

// The compaction writes 60 MB, and the table takes 360 MB.
func TestCompactionsThatFreeNothingKeepToTheBudget(t *testing.T) {
	for rewritten, due := range map[int64]bool{0: true, 110e6: true, 130e6: false} {
		in := afterAYear(times.Forever, 10e9)
		in.Status.Charges[0].Written += rewritten

		if c := taskOf(For(in), mutation.Compact); c.Due(in.Now) != due || !due && c.Delay().Code != reason.SpaceBudget {
			t.Errorf("after %d bytes: %+v", rewritten, c)
		}
	}
}
