package plans

import (
	"github.com/lancemaster/lancemaster/internal/lance/tiers"
)

// Merge is a question about what a compaction or an optimize rewrites. The engine describes the table, since it takes Lance to
// weigh blobs and to read partitions.
type Merge struct {
	Floor float64

	Fragments []tiers.Fragment
	Choice    string   // of fragments: "compaction", "below_floor", "bulk" or "chosen"
	AllWorn   bool     `json:"all_worn"`
	Chosen    []uint64 // their ids
	KeptRoom  float64  `json:"kept_room"` // see tiers.Limits.Sparing; chosen fragments are not spared

	Index    tiers.Index
	Room     float64
	IsIdle   bool `json:"is_idle"`
	IsNarrow bool `json:"is_narrow"`
}

// tails count the newest segments of an index that an optimize may merge.
type tails struct {
	Merged int  `json:"merged"` // if it has the memory
	Forced int  `json:"forced"` // in any case
	Cheap  int  `json:"cheap"`  // with any new rows
	AsOne  bool `json:"as_one"` // it pays to merge all, if the index has the partitions for that
}

func (m *Merge) tails(l tiers.Limits) *tails {
	return &tails{
		Merged: l.ToMerge(m.Index, m.Floor), Forced: l.ToMerge(m.Index, 0), Cheap: l.CheapTail(m.Index),
		AsOne: l.PaysAsOne(m.Index, m.Room, m.IsIdle, m.IsNarrow),
	}
}

// groups returns the ids of the fragments in each.
func (m *Merge) groups(l tiers.Limits) (ids [][]uint64) {
	var groups []tiers.Group
	mergeable := l.Sparing(m.Fragments, m.KeptRoom)
	switch m.Choice {
	case "compaction":
		groups, _ = l.Compaction(mergeable, m.Floor, m.AllWorn)
		groups = l.Bounded(groups)
	case "below_floor":
		groups = l.Bounded(l.BelowFloor(mergeable, m.Floor))
	case "bulk":
		if group := l.Bulk(mergeable); group != nil {
			groups = []tiers.Group{group}
		}
	case "chosen":
		chosen := map[uint64]bool{}
		for _, id := range m.Chosen {
			chosen[id] = true
		}
		groups = l.Chosen(m.Fragments, func(f tiers.Fragment) bool { return chosen[f.ID] })
	}
	ids = make([][]uint64, len(groups))
	for i, group := range groups {
		for _, f := range group {
			ids[i] = append(ids[i], f.ID)
		}
	}
	return ids
}
