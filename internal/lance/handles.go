package lance

import (
	"cmp"
	"context"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Handles are the versions at which an application that never refreshes may have a table open: the last one that it wrote,
// and all later ones. It may have opened one of those, and its next write is checked for conflicts against them.
type Handles struct {
	Version   int64        `json:"version" doc:"the last one that an application has written; cleanup keeps it and all later ones"`
	WrittenAt times.Millis `json:"written_at"`
	Bytes     int64        `json:"held_bytes" doc:"in files that only those versions need"`
}

// LastWritten finds the newest version that no job can have made. If that is gone, any that is left may be the application's
// own optimize, so it is the oldest one. Bytes are not counted.
func (r *Reader) LastWritten(ctx context.Context, locator string, options map[string]string) (Handles, error) {
	return inDataset(ctx, r, locator, options, func(ctx context.Context, in folder) (Handles, error) {
		list, err := listManifests(ctx, in, maxVersionFiles)
		if err != nil {
			return Handles{}, err
		}
		return lastWritten(ctx, in, list)
	})
}

func lastWritten(ctx context.Context, in folder, list []manifest) (Handles, error) {
	o, err := lastForeign(ctx, in, list)
	if o == nil {
		return Handles{}, err
	}
	return Handles{Version: o.version, WrittenAt: o.millis()}, nil
}

// lastForeign reads backwards to the newest version that no job can have made, or else to the oldest. It is nil if none is whole.
func lastForeign(ctx context.Context, in folder, list []manifest) (last *outline, _ error) {
	for batch := 1; len(list) > 0; batch = min(2*batch, manifestsAtOnce) {
		var read []*outline
		rest := max(len(list)-batch, 0)
		if err := eachOutline(ctx, in, list[rest:], false, func(o *outline) { read = append(read, o) }); err != nil {
			return nil, err
		}
		slices.SortFunc(read, func(a, b *outline) int { return cmp.Compare(b.version, a.version) })
		for _, o := range read {
			last = o
			if !o.mayBeOurs() {
				return last, nil
			}
		}
		list = list[:rest]
	}
	return last, nil
}

// Held is LastWritten with the bytes that a cleanup could free without open handles.
func (r *Reader) Held(ctx context.Context, locator string, options map[string]string) (Handles, error) {
	return inDataset(ctx, r, locator, options, func(ctx context.Context, in folder) (Handles, error) {
		list, err := listManifests(ctx, in, maxVersionFiles)
		if err != nil {
			return Handles{}, err
		}
		h, err := lastWritten(ctx, in, list)
		if err != nil || h.Version == 0 || h.Version == list[len(list)-1].version {
			return h, err
		}
		h.Bytes, err = heldFrom(ctx, in, list, h.Version)
		return h, err
	})
}

func heldFrom(ctx context.Context, in folder, manifests []manifest, version int64) (bytes int64, _ error) {
	files, there, err := contents(ctx, in)
	if err != nil {
		return 0, err
	}
	s := &inventory{in, files, there, manifests}
	tagged, err1 := referenced(ctx, in, "tags/")
	forks, err2 := referenced(ctx, in, "branches/")
	var held, staying []manifest
	for i, m := range s.manifests {
		switch {
		case i == len(s.manifests)-1, slices.Contains(tagged, m.version), slices.Contains(forks, m.version):
			staying = append(staying, m)
		case m.version >= version:
			held = append(held, m)
			bytes += m.size
		}
	}
	used, err3 := s.unitsOf(ctx, held)
	kept, err4 := s.unitsOf(ctx, staying)
	for _, f := range s.files {
		if u := unit(f.path); used[u] && !kept[u] {
			bytes += f.size
		}
	}
	return bytes, cmp.Or(err1, err2, err3, err4)
}
