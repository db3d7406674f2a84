package inspect

import (
	"cmp"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/times"
)

// maxRollbacks is how many of the newest ones a history keeps.
const maxRollbacks = 16

// Rollback is a restore() of the application. It discards the versions between the two.
type Rollback struct {
	Version int64 // that it has made
	To      int64 // that it has brought back
	At      times.Millis
}

// Rollbacks are those of one table, the newest first.
type Rollbacks []Rollback

func (list Rollbacks) with(r Rollback) Rollbacks {
	list = append(slices.Clone(list), r)
	slices.SortFunc(list, func(a, b Rollback) int { return cmp.Compare(b.Version, a.Version) })
	list = slices.Compact(list)
	return list[:min(len(list), maxRollbacks)]
}

// Last returns when the newest one was committed, or 0.
func (list Rollbacks) Last() times.Millis {
	if len(list) == 0 {
		return 0
	}
	return list[0].At
}

// Discard reports whether the newest version does not descend from a version. A rollback may itself be discarded.
func (list Rollbacks) Discard(version int64) bool {
	var reached *Rollback
	for _, r := range list {
		switch {
		case reached != nil && r.Version > reached.To:
		case version >= r.Version:
			return false
		case version > r.To:
			return true
		default:
			reached = &r
		}
	}
	return false
}
