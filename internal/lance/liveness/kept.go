package liveness

import (
	"context"
	"math"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// strandedShare of a table's size may be in files that only its holders need, before maintenance stops adding to them.
const strandedShare = 0.25

// Kept says what the [Holders] of a table keep of its rows and indexes, in bytes. To rewrite such a file frees nothing.
// The zero value stands for a table without holders.
type Kept struct {
	Fragments map[uint32]int64 `json:"fragments"` // of the newest version, by id
	Segments  map[string]int64 `json:"segments"`  // likewise, by UUID
	Stranded  int64            `json:"stranded"`  // in files that the newest version no longer needs
	// Room is how much more maintenance may strand, for merges that make queries faster.
	Room int64 `json:"room"`
	Live int64 `json:"-"` // of the newest version, whoever keeps them
}

// Any reports whether holders keep any rows or indexes.
func (k Kept) Any() bool { return len(k.Fragments)+len(k.Segments) > 0 || k.Stranded > 0 }

// Charged is the part of the stranded bytes that counts against the space budget. Maintenance strands no more by choice, and
// what the application has replaced would be there without it, too.
func (k Kept) Charged() int64 { return min(k.Stranded, int64(strandedShare*float64(k.Live))) }

// WithoutRoom is for a job that is meant to free space.
func (k Kept) WithoutRoom() Kept {
	k.Room = -1
	return k
}

// Mark returns a version that was read whole, with what is kept of its fragments and segments.
func (k Kept) Mark(d *lance.Dataset) *lance.Dataset {
	if len(k.Fragments)+len(k.Segments) == 0 {
		return d
	}
	marked := *d
	marked.KeptRoom = k.Room
	marked.Fragments = slices.Clone(d.Fragments)
	for i, f := range d.Fragments {
		marked.Fragments[i].Kept = k.Fragments[f.ID]
	}
	marked.Indexes = slices.Clone(d.Indexes)
	for i, x := range d.Indexes {
		marked.Indexes[i].Kept = k.Segments[x.UUID]
	}
	return &marked
}

// Unreclaimable returns what holders keep of a table's unused files, and of the deleted rows in a version.
func (k Kept) Unreclaimable(d *lance.Dataset) int64 {
	bytes := k.Stranded
	for _, f := range d.Fragments {
		bytes += min(k.Fragments[f.ID], f.DeletedBytes())
	}
	return bytes
}

// ReadKept finds the holders of a table, and weighs what they keep. candidates are the clones of any table.
func ReadKept(ctx context.Context, files *tablefs.FS, locator string, options map[string]string, candidates []discover.Clone) (Kept, error) {
	return tablefs.InDataset(ctx, files, locator, options, func(ctx context.Context, in tablefs.Folder) (Kept, error) {
		return readKept(ctx, in, locator, candidates)
	})
}

func readKept(ctx context.Context, in tablefs.Folder, locator string, candidates []discover.Clone) (Kept, error) {
	loans, err := findLoans(ctx, in, locator, candidates)
	if err != nil {
		return Kept{}, err
	}
	holders, err := listHolders(ctx, in, loans)
	if err != nil {
		return Kept{}, err
	}
	return holders.Weigh(ctx, in)
}

// Weigh compares what the holders keep with the version that is the newest now.
func (h *Holders) Weigh(ctx context.Context, in tablefs.Folder) (Kept, error) {
	if len(h.of) == 0 {
		return Kept{}, nil
	}
	head, err := readHead(ctx, in)
	if err != nil {
		return Kept{}, err
	}
	files, _, err := contents(ctx, in)
	return h.weigh(head, files), err
}

func (h *Holders) weigh(head *newestVersion, files []tablefs.Entry) Kept {
	k := Kept{Fragments: map[uint32]int64{}, Segments: map[string]int64{}}
	for _, f := range files {
		if !lance.Rewritable(f.Path) && lance.FolderOf(f.Path) != lance.DeletionsDir {
			continue
		}
		unit, isLive := head.unitOf(f.Path)
		if isLive {
			k.Live += f.Size
		}
		_, held := h.holderOf(f.Path)
		fragment, isData := head.fragments[unit]
		segment, isIndex := strings.CutPrefix(unit, lance.IndicesDir)
		switch {
		case !held:
		case !isLive:
			k.Stranded += f.Size
		case isData:
			k.Fragments[fragment] += f.Size
		case isIndex:
			k.Segments[segment] += f.Size
		}
	}
	k.Room = int64(strandedShare*float64(k.Live)) - k.Charged()
	return k
}

// newestVersion says which files that version needs.
type newestVersion struct {
	units        map[string]bool
	fragments    map[string]uint32 // by the units of their data files
	managedBlobs bool
}

func readHead(ctx context.Context, in tablefs.Folder) (*newestVersion, error) {
	return inspect.InLatest(ctx, in, func(manifest lance.Object, name lance.ManifestName) (*newestVersion, error) {
		path := lance.ManifestPath(name.Name)
		o, err := lance.DecodeOutline(ctx, manifest, path, true)
		if err != nil {
			return nil, err
		}
		if err := o.Novelty(); err != nil {
			return nil, err
		}
		head := &newestVersion{units: map[string]bool{path: true, o.Transaction: true}, fragments: map[string]uint32{}, managedBlobs: o.ManagedBlobs}
		for _, r := range o.Refs {
			head.units[lance.Unit(r.Path)] = true
		}
		return head, lance.EachFragment(ctx, manifest, func(f lance.FragmentFiles) {
			for _, file := range f.Files {
				if f.ID <= math.MaxUint32 {
					head.fragments[lance.Unit(file.Path)] = uint32(f.ID)
				}
			}
		})
	})
}

// unitOf returns the unit of a listed file, and whether the version needs it.
func (v *newestVersion) unitOf(path string) (unit string, needed bool) {
	unit = lance.Unit(path)
	if !v.units[unit] && strings.Contains(path, "%") { // see Plan.keeperOf
		unit = lance.Unit(unescaped(path))
	}
	return unit, v.units[unit]
}
