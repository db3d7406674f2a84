package report

import (
	"fmt"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/value"
)

// leastFreed is from how many bytes on a cleanup is worth advising.
const leastFreed = 1e6

// RetentionGain is what compaction and cleanup would gain for the tables of a rule that has no retention.
type RetentionGain struct {
	Tables    string         // the rule's pattern
	Retention times.Duration // to advise; no table has a longer one of its own

	fragments int
	bytes     int64
}

// NewRetentionGain returns that of a rule, before any of its tables is counted.
func NewRetentionGain(r *rule.Rule) *RetentionGain {
	return &RetentionGain{Tables: r.Tables, Retention: r.AdvisedRetention(0)}
}

// Heed keeps the advice from shortening the retention of a table.
func (g *RetentionGain) Heed(retention times.Duration) { g.Retention = max(g.Retention, retention) }

// Add counts a table, and the bytes that its newest version does not need.
func (g *RetentionGain) Add(table planner.Forgone, reclaimable int64) {
	g.Heed(table.Retention)
	g.fragments += table.Fragments
	if g.Retention != times.Forever {
		g.bytes += reclaimable
	}
}

// Matters reports whether the gain is worth a line.
func (g *RetentionGain) Matters() bool { return g.fragments > 0 || g.bytes >= leastFreed }

// Notice names the gain, and the command that brings it.
func (g *RetentionGain) Notice() reason.Notice {
	var gains []string
	if g.fragments > 0 {
		gains = append(gains, fmt.Sprintf("compaction would leave queries %d fewer fragments to read", g.fragments))
	}
	if g.bytes >= leastFreed {
		gains = append(gains, "cleanup would free up to "+value.ShortSize(g.bytes))
	}
	return reason.NoRetention.With(strings.Join(gains, ", and ")).Then(RetentionStep(g.Tables, g.Retention)).As(reason.Note).About(g.Tables)
}

// AfterUpgrade tells that an earlier release did the work unasked, and names the command that brings it back.
func (g *RetentionGain) AfterUpgrade() reason.Notice {
	why := reason.RetentionNeeded.With("since the upgrade, this rule neither compacts nor deletes old versions, because it has no retention")
	return why.Then(remedy.Run("to go on as before", hint.RetentionCommand(g.Tables, g.Retention))).As(reason.Note).About(g.Tables)
}

// RetentionStep gives the rule for some tables a retention, and says what that means.
func RetentionStep(tables string, keep times.Duration) remedy.Step {
	effect := "to compact, and delete versions older than " + keep.InDays()
	if keep == times.Forever {
		effect = "to compact, and keep all versions"
	}
	return remedy.Run(effect, hint.RetentionCommand(tables, keep))
}
