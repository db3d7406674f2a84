package liveness

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// PartKind says what a [Part] is for.
type PartKind string

// The kinds of parts.
const (
	PartRows         PartKind = "rows"
	PartWaste        PartKind = "waste"
	PartKeptWaste    PartKind = "kept_waste"
	PartManagedBlobs PartKind = "managed_blobs"
	PartIndexes      PartKind = "indexes"
	PartTag          PartKind = "tag"
	PartPin          PartKind = "pin"
	PartBranch       PartKind = "branch"
	PartClone        PartKind = "clone"
	PartMoreHolders  PartKind = "more_holders"
	PartShared       PartKind = "shared"
	PartOldVersions  PartKind = "old_versions"
	PartMemWAL       PartKind = "mem_wal"
	PartOwn          PartKind = "lancemaster"
	PartOther        PartKind = "other"
)

// mostHolders bounds those that have a part of their own.
const mostHolders = 200

// Part is some of a table's size.
type Part struct {
	Kind    PartKind     `json:"kind" enum:"rows,waste,kept_waste,managed_blobs,indexes,tag,pin,branch,clone,more_holders,shared,old_versions,mem_wal,lancemaster,other"`
	Bytes   int64        `json:"bytes" doc:"of a tag, pin, branch or clone: what releasing it alone would free"`
	Name    string       `json:"name,omitzero" doc:"of a tag, pin, branch or clone; missing for a clone that the caller may not see"`
	Version int64        `json:"version,omitzero" doc:"that it keeps; of a branch, its newest"`
	Expires times.Millis `json:"expires_at,omitzero" doc:"of a pin"`
	Holders int          `json:"holders,omitzero" doc:"of more_holders: how many"`
}

// IsHolder reports whether it is that of one tag, pin, branch or clone.
func (p Part) IsHolder() bool {
	return p.Kind == PartTag || p.Kind == PartPin || p.Kind == PartBranch || p.Kind == PartClone
}

// Breakdown says where the size of a table goes.
type Breakdown struct {
	Stored      int64  `json:"stored_bytes" doc:"of all files in the table's folder; the parts add up to it"`
	Reclaimable int64  `json:"reclaimable_bytes" doc:"of the parts waste and old_versions"`
	Parts       []Part `json:"parts" doc:"the newest version first, then the 200 largest holders, then the rest; only a holder can have 0 bytes"`
	Partial     bool   `json:"partial,omitzero" doc:"a tag or a branch is damaged, or holders keep over 1,000 versions, so old_versions may include files that they keep"`
}

// Limited returns the parts with at most so many holders. One part sums up the others.
func (b *Breakdown) Limited(most int) (parts []Part) {
	var holders int
	for _, p := range b.Parts {
		if p.IsHolder() {
			holders++
			if holders > most {
				p = Part{Kind: PartMoreHolders, Bytes: p.Bytes, Holders: 1}
			}
		}
		if last := len(parts) - 1; p.Kind == PartMoreHolders && last >= 0 && parts[last].Kind == PartMoreHolders {
			parts[last].Bytes += p.Bytes
			parts[last].Holders += p.Holders
		} else {
			parts = append(parts, p)
		}
	}
	return parts
}

// BreakDown lists all files of a table, and counts each for one part. It reads no history, only the versions of holders.
// candidates are the clones of any table.
func BreakDown(ctx context.Context, r *inspect.Reader, locator string, options map[string]string, candidates []discover.Clone) (*Breakdown, error) {
	ctx = tablefs.WithOneListing(ctx, locator)
	return tablefs.InDataset(ctx, &r.FS, locator, options, func(ctx context.Context, in tablefs.Folder) (*Breakdown, error) {
		loans, err := findLoans(ctx, in, locator, candidates)
		if err != nil {
			return nil, err
		}
		head, err := readHead(ctx, in)
		if err != nil {
			return nil, err
		}
		files, err := listFiles(ctx, in, ownFolder.MatchString, "")
		if err != nil {
			return nil, err
		}
		holders, err := holdersAmong(ctx, in, files, loans)
		if err != nil {
			return nil, err
		}
		d, err := openWithBlobs(ctx, r, in)
		if err != nil {
			return nil, err
		}
		sums := holders.count(head, files)
		d = holders.weigh(head, files).Mark(d)
		sums.splitOff(inspect.Weigh(ctx, in, d, sums.byKind[PartRows]/int64(max(len(d.Fragments), 1))))
		return sums.breakdown(holders.partial), nil
	})
}

// partSums is a Breakdown while it is added up.
type partSums struct {
	byKind  map[PartKind]int64
	holders []Part
}

func (h *Holders) count(head *newestVersion, files []tablefs.Entry) partSums {
	sums := partSums{byKind: map[PartKind]int64{}, holders: slices.Clone(h.list)}
	for _, f := range files {
		holder, held := h.holderOf(f.Path)
		switch kind := head.kindOf(f.Path); {
		case !held, kind != PartOldVersions && !strings.HasPrefix(f.Path, lance.BranchesDir):
			sums.byKind[kind] += f.Size
		case holder == several:
			sums.byKind[PartShared] += f.Size
		default:
			sums.holders[holder].Bytes += f.Size
		}
	}
	return sums
}

// kindOf returns the part for which a file counts, unless it has a holder.
func (v *newestVersion) kindOf(path string) PartKind {
	folder := lance.FolderOf(path)
	_, needed := v.unitOf(path)
	switch {
	case needed && folder == lance.IndicesDir:
		return PartIndexes
	case needed:
		return PartRows
	case lance.InMemWAL(path):
		return PartMemWAL
	case strings.HasPrefix(path, "_lancemaster"):
		return PartOwn
	case folder == lance.ManagedBlobsDir, v.managedBlobs && strings.HasSuffix(path, lance.BlobSuffix): // only rows tell who needs these
		return PartManagedBlobs
	case ofLance.MatchString(path), folder == lance.VersionsDir+"/" && path != lance.HintFile:
		return PartOldVersions
	}
	return PartOther
}

// splitOff takes the dead values out of the rows. They are an estimate, and may be of a later version.
func (s partSums) splitOff(w inspect.Waste) {
	waste := min(w.DeletedRows+w.DeadColumns, s.byKind[PartRows])
	s.byKind[PartRows] -= waste
	s.byKind[PartKeptWaste] = min(w.Kept, waste)
	s.byKind[PartWaste] = waste - s.byKind[PartKeptWaste]
}

func (s partSums) breakdown(partial bool) *Breakdown {
	b := &Breakdown{Reclaimable: s.byKind[PartWaste] + s.byKind[PartOldVersions], Partial: partial}
	add := func(kinds ...PartKind) {
		for _, kind := range kinds {
			if s.byKind[kind] > 0 {
				b.Parts = append(b.Parts, Part{Kind: kind, Bytes: s.byKind[kind]})
			}
		}
	}
	slices.SortFunc(s.holders, func(a, b Part) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind))
	})
	add(PartRows, PartManagedBlobs, PartIndexes, PartWaste, PartKeptWaste)
	b.Parts = append(b.Parts, s.holders...)
	add(PartShared, PartOldVersions, PartMemWAL, PartOwn, PartOther)
	b.Parts = b.Limited(mostHolders)
	for _, p := range b.Parts {
		b.Stored += p.Bytes
	}
	return b
}
