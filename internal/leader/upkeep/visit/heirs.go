package visit

import (
	"cmp"
	"slices"
	"sync"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
)

// A namespace gives a table that is created again another folder, and so another locator. It inherits the status of its
// predecessor, so that its indexes come back as they were.

// lineages has the folders that a namespace has made for each name, as far as they have or had a status.
type lineages struct {
	mu      sync.Mutex
	loaded  bool
	folders map[job.TableKey][]string // by [discover.Lineage]
}

func (l *lineages) add(key job.TableKey) {
	lineage := job.TableKey{Store: key.Store, Locator: discover.Lineage(key.Locator)}
	if known := l.folders[lineage]; lineage.Locator != "" && !slices.Contains(known, key.Locator) {
		l.folders[lineage] = append(known, key.Locator)
	}
}

// load reads all statuses, once in a term.
func (l *lineages) load(state State) error {
	for after := (job.TableKey{}); !l.loaded; {
		page, err := state.TableRecordsAfter(after, 1000)
		if err != nil {
			return err
		}
		for _, c := range page {
			if after = (job.TableKey{Store: c.Store, Locator: c.Locator}); c.Status != nil {
				l.add(after)
			}
		}
		l.loaded = len(page) == 0
	}
	return nil
}

// inherit returns a table's own status, or that of its latest predecessor if it has none.
func (l *lineages) inherit(env *Env, key job.TableKey, own *job.PlannerStatus) (*job.PlannerStatus, error) {
	lineage := job.TableKey{Store: key.Store, Locator: discover.Lineage(key.Locator)}
	if lineage.Locator == "" {
		return own, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.folders == nil {
		l.folders = map[job.TableKey][]string{}
	}
	defer l.add(key)
	if own != nil {
		return own, nil
	}
	if err := l.load(env.State); err != nil {
		return nil, err
	}
	var latest *job.PlannerStatus
	now := times.MillisOf(env.Now())
	for _, locator := range slices.Clone(l.folders[lineage]) {
		stored, err := env.State.TableRecord(job.TableKey{Store: key.Store, Locator: locator})
		if err != nil {
			return nil, err
		}
		if s := stored.PlannerStatus(); s == nil { // it was forgotten
			l.folders[lineage] = slices.DeleteFunc(l.folders[lineage], func(other string) bool { return other == locator })
		} else if latest == nil || cmp.Or(s.GoneAt, now) >= latest.GoneAt {
			latest = &job.PlannerStatus{Indexes: s.Clone().Indexes, GoneAt: cmp.Or(s.GoneAt, now)}
		}
	}
	return latest, nil
}
