package job

import "time"

// FirstCleanupWait gives people time to object before the default retention removes a table's history.
const FirstCleanupWait = 24 * time.Hour

// DefaultRetention reports whether the rule removes old versions without anybody having chosen when.
func (r *Rule) DefaultRetention() bool { return r.KeepVersions == 0 && r.Allows(MutationCleanup) }

// CleanupFrom returns when a table's history may first be removed. seen stands in for Facts.RetainedSince until the journal
// has that.
func (r *Rule) CleanupFrom(c *Care, seen Millis) Millis {
	if !r.DefaultRetention() {
		return 0
	}
	if noted := c.Known().RetainedSince; noted != 0 {
		seen = noted
	}
	// Without a recent cleanup, the rule may have forbidden it until it was changed.
	if last := c.Last(MutationCleanup); last == 0 || r.UpdatedAt.Time().Sub(last.Time()) > time.Duration(r.Keeps()) {
		seen = max(seen, r.UpdatedAt)
	}
	return seen + Millis(FirstCleanupWait.Milliseconds())
}

// KeepsSince returns from when on the rule protects a table's versions from the table's own automatic cleanup, or 0. After
// the first wait, the default retention is no reason to overrule that.
func (r *Rule) KeepsSince(c *Care, now Millis) Millis {
	const always = 1
	switch {
	case !r.Allows(MutationCleanup) || now < r.CleanupFrom(c, now):
		return always
	case r.DefaultRetention():
		return 0
	}
	return max(now-Millis(time.Duration(r.KeepVersions).Milliseconds()), always)
}
