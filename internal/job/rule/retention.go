package rule

import (
	"cmp"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// A retention is its owner's consent to move a table's rows and to delete its old versions. One decision starts both, since
// a compaction frees nothing until the old files may go.

// RetentionLevel is the first feature level at which a rule needs a retention to compact and to clean up.
const RetentionLevel int32 = 8

// UsualRetention is the one that is advised, and that counts where deletions are asked for without one.
const UsualRetention = times.Duration(7 * times.Day)

// The protections of a rule without a retention.
const (
	NoCompaction = "no compaction"
	NoCleanup    = "no cleanup"
)

// NeedsRetention reports whether a rule orders a kind of job only if it has a retention.
func NeedsRetention(m mutation.Kind) bool { return m == mutation.Compact || m == mutation.Cleanup }

// HasRetention reports whether the rule was given keep_versions or erase_within.
func (r *Rule) HasRetention() bool { return r.KeepVersions != 0 || r.EraseWithin != 0 }

// Keeps is how long a cleanup of the rule's tables keeps old versions.
func (r *Rule) Keeps() times.Duration { return cmp.Or(r.KeepVersions, UsualRetention) }

// ForRetention returns the rule as it applies to a table with a retention of its own. That counts if it is longer, the rule
// has only a deadline for erasure, and the deadline can still be kept.
func (r *Rule) ForRetention(own times.Duration) *Rule {
	longer := *r
	longer.KeepVersions = own
	if r.KeepVersions != 0 || r.EraseWithin == 0 || own <= r.Keeps() || longer.CheckDeadline() != nil {
		return r
	}
	return &longer
}

// AdvisedRetention is the one to propose for a rule that has none. It is never shorter than that of a table, and deletes
// nothing if the rule forbids that.
func (r *Rule) AdvisedRetention(own times.Duration) times.Duration {
	if r.Forbids(mutation.Cleanup) {
		return times.Forever
	}
	return max(UsualRetention, own)
}

// NeedsOnlyRetention reports whether the rule would compact or clean up if it were given a retention.
func (r *Rule) NeedsOnlyRetention() bool {
	return !r.HasRetention() && (!r.Forbids(mutation.Compact) || !r.Forbids(mutation.Cleanup))
}

func (r *Rule) lacksRetention(other *Rule) (lost []string) {
	if !other.HasRetention() && r.Allows(mutation.Compact) {
		lost = append(lost, NoCompaction)
	}
	switch {
	case !r.Allows(mutation.Cleanup):
	case !other.HasRetention():
		lost = append(lost, NoCleanup)
	case r.Keeps() < other.Keeps():
		lost = append(lost, "versions kept "+keptFor(other.Keeps()))
	}
	return lost
}

// inheritRetention lengthens the rule's own or takes it away, but never gives it one.
func (r *Rule) inheritRetention(other *Rule) {
	switch {
	case !other.HasRetention():
		r.KeepVersions = 0
	case r.HasRetention() && other.Keeps() > r.Keeps():
		r.KeepVersions = other.Keeps()
	}
}

// keptFor says for how long versions are kept, as "for 7 days".
func keptFor(keep times.Duration) string {
	if keep == times.Forever {
		return keep.String()
	}
	return "for " + keep.InDays()
}
