package job

import (
	"cmp"
	"slices"
)

// AppBuild is a build of an index by the application, and not by a job.
type AppBuild struct {
	Key string `cbor:"1,keyasint"`
	At  Millis `cbor:"2,keyasint"`
}

const (
	// appBuildMemory is for how long after a build the application must go on writing before that build is forgotten.
	appBuildMemory = 7 * day
	// An index is the application's own after habit builds. A full-text index is after one fewer: libraries replace it
	// within a search, so that a conflict fails a query.
	habit = 3
	// maxAppBuilds is the longest list that a record can store.
	maxAppBuilds = 256
)

// RecentAppBuilds returns the builds that count, the oldest first: the last few of each index, since the table's content was
// replaced. written is the time of the application's last write, so that nothing is forgotten while it idles.
func RecentAppBuilds(seen []AppBuild, overwritten, written Millis) (recent []AppBuild) {
	since := max(overwritten, written-Millis(appBuildMemory.Milliseconds()))
	newestFirst := slices.SortedFunc(slices.Values(seen), func(a, b AppBuild) int {
		return cmp.Or(cmp.Compare(b.At, a.At), cmp.Compare(a.Key, b.Key))
	})
	count := map[string]int{}
	for _, b := range slices.Compact(newestFirst) {
		count[b.Key]++
		if b.At >= since && count[b.Key] <= habit && len(b.Key) <= MaxIndexName && len(recent) < maxAppBuilds {
			recent = append(recent, b)
		}
	}
	slices.Reverse(recent)
	return recent
}

// KeepsReplacing reports whether recent builds show that the application maintains an index itself, by replacing it.
func KeepsReplacing(recent []AppBuild, index string, kind IndexType) bool {
	builds := 0
	for _, b := range recent {
		if b.Key == NormalizeIndexName(index) {
			builds++
		}
	}
	return builds >= habit || kind == IndexInverted && builds == habit-1
}
