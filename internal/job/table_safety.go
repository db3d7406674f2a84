package job

import (
	"cmp"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// SafetyFacts are what must be remembered of a table to do it no harm. They outlive its jobs and its old versions.
type SafetyFacts struct {
	// Writers are the recent ones on an older Lance than the workers', the oldest version first.
	Writers []Writer `cbor:"1,keyasint,omitzero"`
	// RetainedSince is only in the journals of releases up to 0.8.0. Nothing depends on it.
	RetainedSince times.Millis `cbor:"2,keyasint,omitzero"`
	// Creations are those of indexes under a rule. A second one shows that the first index vanished.
	Creations []Creation `cbor:"3,keyasint,omitzero"`
	// AppBuilds are the recent times at which the application itself built an index.
	AppBuilds []AppBuild `cbor:"4,keyasint,omitzero" level:"3"`
}

// IsZero reports whether there is nothing to remember.
func (f SafetyFacts) IsZero() bool {
	return len(f.Writers)+len(f.Creations)+len(f.AppBuilds) == 0 && f.RetainedSince == 0
}

// Writer is a version of Lance with which an application has committed to a table.
type Writer struct {
	Version readers.LanceVersion `cbor:"1,keyasint"`
	At      times.Millis         `cbor:"2,keyasint"` // of its latest commit
}

// Creation has the last two times at which an index was created.
type Creation struct {
	Key      string       `cbor:"1,keyasint"`
	At       times.Millis `cbor:"2,keyasint"`
	Previous times.Millis `cbor:"3,keyasint,omitzero"`
}

// HasBuilt reports whether a job is remembered to have built an index of this name. The record may be nil.
func (c *TableRecord) HasBuilt(index string) bool {
	key := indextype.NormalizeName(index)
	return c != nil && (slices.ContainsFunc(c.Built, func(b BuiltIndex) bool { return b.Key == key }) ||
		slices.ContainsFunc(c.Facts.Creations, func(made Creation) bool { return made.Key == key }))
}

// CreatedTwice reports whether an index was created twice after a time, with no job between that dropped it.
func (f SafetyFacts) CreatedTwice(index string, after times.Millis) bool {
	return slices.ContainsFunc(f.Creations, func(c Creation) bool { return c.Key == indextype.NormalizeName(index) && c.Previous > after })
}

// WriterMemory is how long a writer counts after its last commit, once a newer Lance writes the table.
const WriterMemory = 31 * 24 * time.Hour

// RecentWriters returns the writers that limit what may be written, the oldest version first. The last one to commit
// counts for ever, since an application may go on reading for long.
func RecentWriters(seen []Writer, now times.Millis) (recent []Writer) {
	steps := WriterSteps(seen)
	for i, w := range steps {
		if w.Version < readers.CurrentLance && (i == len(steps)-1 || now-w.At < times.Millis(WriterMemory.Milliseconds())) {
			recent = append(recent, w)
		}
	}
	return recent
}

// Remembers reports whether these are the remembered writers. The time of a last commit may lag by a day, which keeps the
// journal quiet.
func (f SafetyFacts) Remembers(recent []Writer) bool {
	return slices.EqualFunc(recent, f.Writers, func(a, b Writer) bool { return a.Version == b.Version && a.At.Time().Sub(b.At.Time()) < times.Day })
}

// WriterSteps leaves out each writer after which the same or an older version has committed. The rest ascend in version
// and in time.
func WriterSteps(seen []Writer) (steps []Writer) {
	for _, w := range slices.SortedFunc(slices.Values(seen), func(a, b Writer) int {
		return cmp.Or(cmp.Compare(a.Version, b.Version), cmp.Compare(b.At, a.At))
	}) {
		if len(steps) == 0 || w.At > steps[len(steps)-1].At {
			steps = append(steps, w)
		}
	}
	return steps
}

// OldestReader returns the oldest Lance that a table is known to be used with, or 0. The rule may be nil.
func OldestReader(recent []Writer, rule *rule.Rule) (oldest readers.LanceVersion) {
	if rule != nil {
		oldest = rule.OldestReader
	}
	for _, w := range recent {
		oldest = readers.Older(oldest, w.Version)
	}
	return oldest
}

// CountCreation keeps SafetyFacts.Creations current when a job has ended.
func (c *Change) CountCreation(v View, r *Record) {
	m, key := r.Spec.Mutation, r.Target.IndexKey
	if undoes := r.Spec.Undoes; undoes.Mutation == mutation.Create {
		m, key = mutation.Drop, indextype.NormalizeName(undoes.Index)
	}
	if v.Cluster().Level < 2 || r.State != StateCommitted || m != mutation.Create && m != mutation.Drop && m != mutation.Repair ||
		RuleOf(v.Rules(), v.Catalogs(), r.Target) == nil {
		return
	}
	c.EditTable(v, r.Target.TableKey(), func(stored *TableRecord) {
		f := &stored.Facts
		if m == mutation.Repair { // an index may have gone with the versions that were lost
			f.Creations = nil
			return
		}
		now := Creation{Key: key, At: r.UpdatedAt}
		var list []Creation
		for _, old := range f.Creations {
			if old.Key == now.Key {
				now.Previous = old.At
			} else {
				list = append(list, old)
			}
		}
		if m == mutation.Create {
			list = append(list, now)
		}
		f.Creations = list[max(len(list)-rule.MaxIndexes, 0):]
	})
}

// AppBuild is a build of an index by the application, and not by a job.
type AppBuild struct {
	Key string       `cbor:"1,keyasint"`
	At  times.Millis `cbor:"2,keyasint"`
}

const (
	// appBuildMemory is for how long after a build the application must go on writing before that build is forgotten.
	appBuildMemory = 7 * times.Day
	// An index is the application's own after habit builds. A full-text index is after one fewer: libraries replace it
	// within a search, so that a conflict fails a query.
	habit = 3
	// maxAppBuilds is the longest list that a record can store.
	maxAppBuilds = 256
)

// RecentAppBuilds returns the builds that count, the oldest first: the last few of each index, since the table's content was
// replaced. written is the time of the application's last write, so that nothing is forgotten while it idles.
func RecentAppBuilds(seen []AppBuild, overwritten, written times.Millis) (recent []AppBuild) {
	since := max(overwritten, written-times.Millis(appBuildMemory.Milliseconds()))
	newestFirst := slices.SortedFunc(slices.Values(seen), func(a, b AppBuild) int {
		return cmp.Or(cmp.Compare(b.At, a.At), cmp.Compare(a.Key, b.Key))
	})
	count := map[string]int{}
	for _, b := range slices.Compact(newestFirst) {
		count[b.Key]++
		if b.At >= since && count[b.Key] <= habit && len(b.Key) <= indextype.MaxIndexName && len(recent) < maxAppBuilds {
			recent = append(recent, b)
		}
	}
	slices.Reverse(recent)
	return recent
}

// KeepsReplacing reports whether recent builds show that the application maintains an index itself, by replacing it.
func KeepsReplacing(recent []AppBuild, index string, kind indextype.Type) bool {
	builds := 0
	for _, b := range recent {
		if b.Key == indextype.NormalizeName(index) {
			builds++
		}
	}
	return builds >= habit || kind == indextype.Inverted && builds == habit-1
}

// KeepAll is the Spec.KeepSince that protects every version.
const KeepAll times.Millis = 1

// KeepsSince returns from when on a rule protects a table's versions from the table's own automatic cleanup, or 0. A rule
// without a retention leaves that to the table's owner.
func KeepsSince(r *rule.Rule, now times.Millis) times.Millis {
	switch {
	case r.Forbids(mutation.Cleanup):
		return KeepAll
	case !r.HasRetention():
		return 0
	}
	return max(now-times.Millis(time.Duration(r.Keeps()).Milliseconds()), KeepAll)
}
