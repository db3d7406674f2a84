package liveness

import (
	"context"
	"slices"
	"sort"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Somebody waits for a preview, so that reads only a sample of a long history. A plan that is executed never does.
const (
	// previewSample is how many of the newest manifests a preview reads, and how many of the others.
	previewSample = 500
	// wholeHistory bounds the bytes of the manifests on a local disk that are all read, however many they are.
	wholeHistory = 256 << 20
	// storeDelay is by how much the time of a manifest's file may differ from that of its commit.
	storeDelay = time.Minute
)

func readsWhole(in tablefs.Folder, list []inspect.Manifest) bool {
	var bytes int64
	for _, m := range list {
		bytes += m.Size
	}
	_, onDisk := in.(tablefs.Dir)
	return onDisk && bytes <= wholeHistory
}

// sampleOf returns the versions whose manifests are read, or nil for all. It has those on both sides of each place where the
// keepers change, so the versions that it leaves out go or stay with their neighbors.
func (p *Plan) sampleOf(ctx context.Context, in tablefs.Folder, list []inspect.Manifest) (wanted map[int64]bool, err error) {
	t := &p.terms
	if t.sample == 0 || len(list) <= 2*t.sample || readsWhole(in, list) {
		return nil, nil
	}
	older := len(list) - t.sample
	wanted = versionsOf(slices.Concat(list[:min(mostWitnesses, older)], inspect.Sample(list[:older], t.sample), list[older:]))
	_, maybeTagged := p.lostTags()
	borders := slices.Concat([]int64{t.JobsFrom, t.HandlesFrom, maybeTagged}, t.Lent, onMain(p.refs))
	young := sort.Search(len(list), func(i int) bool {
		o, failed := inspect.ReadOutline(ctx, in, list[i].Entry, false)
		if failed != nil && lance.CodeOf(failed) != lance.ManifestDamaged {
			err = failed
		}
		return o != nil && o.At.After(t.At.Add(-t.Retention))
	})
	borders = append(borders, list[max(young-1, 0)].Version)
	for _, border := range borders {
		at := sort.Search(len(list), func(i int) bool { return list[i].Version >= border })
		for _, m := range list[max(at-1, 0):min(at+2, len(list))] {
			wanted[m.Version] = true
		}
	}
	return wanted, err
}

// estimateUnread gives each file that seems to be of a version outside the sample to that version. It goes by the time at which
// the file was written. Where a copy has changed those times, the oldest such version gets them all, so that no cleanup deletes
// more than was announced.
func (p *Plan) estimateUnread() {
	oldest := slices.IndexFunc(p.versions, func(v *Version) bool { return !v.wasRead })
	if oldest < 0 {
		return
	}
	hasItsTime := func(v *Version) bool { return !v.wasRead || v.stamp.Sub(v.File.Modified).Abs() <= storeDelay }
	dated := hasItsTime(p.versions[0]) && hasItsTime(p.last())
	for _, f := range p.Dead().Unnamed {
		at := oldest
		if dated {
			at = sort.Search(len(p.versions)-1, func(i int) bool { return !p.versions[i].File.Modified.Before(f.Modified) })
		}
		if v := p.versions[at]; !v.wasRead {
			p.begin(v, lance.Unit(f.Path)).last = v.Number
		}
	}
	p.keepers = nil
}
