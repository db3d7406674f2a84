package liveness

import (
	"cmp"
	"context"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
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
func LastWritten(ctx context.Context, files *tablefs.FS, locator string, options map[string]string) (Handles, error) {
	return tablefs.InDataset(ctx, files, locator, options, lastWritten)
}

func lastWritten(ctx context.Context, in tablefs.Folder) (Handles, error) {
	list, err := inspect.ListManifests(ctx, in, lance.MaxVersionFiles)
	if err != nil {
		return Handles{}, err
	}
	return lastWrittenAmong(ctx, in, list)
}

func lastWrittenAmong(ctx context.Context, in tablefs.Folder, list []inspect.Manifest) (Handles, error) {
	o, err := inspect.LastForeign(ctx, in, list)
	if o == nil {
		return Handles{}, err
	}
	return Handles{Version: o.Version, WrittenAt: o.Millis()}, nil
}

// MeasureHandles is LastWritten with the bytes that a cleanup could free without open handles.
func MeasureHandles(ctx context.Context, files *tablefs.FS, locator string, options map[string]string) (Handles, error) {
	return tablefs.InDataset(ctx, files, locator, options, func(ctx context.Context, in tablefs.Folder) (Handles, error) {
		list, err := inspect.ListManifests(ctx, in, lance.MaxVersionFiles)
		if err != nil {
			return Handles{}, err
		}
		h, err := lastWrittenAmong(ctx, in, list)
		if err != nil || h.Version == 0 || h.Version == list[len(list)-1].Version {
			return h, err
		}
		h.Bytes, err = bytesFrom(ctx, in, list, h.Version)
		return h, err
	})
}

func bytesFrom(ctx context.Context, in tablefs.Folder, manifests []inspect.Manifest, version int64) (bytes int64, _ error) {
	files, there, err := contents(ctx, in)
	if err != nil {
		return 0, err
	}
	s := &inventory{in, files, there, manifests}
	tagged, err1 := referenced(ctx, in, tagsDir)
	forks, err2 := referenced(ctx, in, branchesDir)
	var held, staying []inspect.Manifest
	for i, m := range s.manifests {
		switch {
		case i == len(s.manifests)-1, slices.Contains(tagged, m.Version), slices.Contains(forks, m.Version):
			staying = append(staying, m)
		case m.Version >= version:
			held = append(held, m)
			bytes += m.Size
		}
	}
	used, err3 := s.unitsOf(ctx, held)
	kept, err4 := s.unitsOf(ctx, staying)
	for _, f := range s.files {
		if u := lance.Unit(f.Path); used[u] && !kept[u] {
			bytes += f.Size
		}
	}
	return bytes, cmp.Or(err1, err2, err3, err4)
}
