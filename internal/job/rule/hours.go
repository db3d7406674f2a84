package rule

import (
	"time"

	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/value"
)

// Opens returns when work may begin: at the given time, or later. It may look up a time zone, so no transition calls it.
func (r *Rule) Opens(now time.Time) time.Time {
	if w, ok := value.ReadWindow(r.Hours); ok {
		return w.Opens(now)
	}
	return now
}

// OpenTime returns how much of the time between two instants lies within the rule's hours.
func (r *Rule) OpenTime(since, until time.Time) time.Duration {
	if w, ok := value.ReadWindow(r.Hours); ok {
		return w.OpenTime(since, until)
	}
	return until.Sub(since)
}

// HoursText is the rule's hours with their time zone, or nothing.
func (r *Rule) HoursText() string {
	if w, ok := value.ReadWindow(r.Hours); ok && !w.Zoned() {
		return r.Hours + " UTC"
	}
	return r.Hours
}

// FeatureLevel is the feature level of the masters that read the rule's hours.
func (r *Rule) FeatureLevel() int32 {
	if r.KeepVersions == times.Forever {
		return RetentionLevel
	}
	if w, _ := value.ReadWindow(r.Hours); w.Zoned() {
		return 2
	}
	return 1
}

// worksWithin reports whether the rule lets work begin only when another one does.
func (r *Rule) worksWithin(other *Rule) bool {
	own, limited := value.ReadWindow(r.Hours)
	theirs, _ := value.ReadWindow(other.Hours)
	return other.Hours == "" || r.Hours == other.Hours || limited && own.Within(theirs)
}
