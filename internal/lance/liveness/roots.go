package liveness

import (
	"context"
	"errors"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// anyManifest matches one of the table, of a branch, or of a table inside it. It may be detached, or staged for DynamoDB.
var anyManifest = regexp.MustCompile(`^(.+/)?_versions/(d?)(\d+\.manifest)(-[^/]+)?$`)

// isOtherRoot reports whether a file keeps others, beside the versions of the history. It goes by the folders: a branch has no
// file in _refs yet while it is created, and may have lost it. A MemWAL's own tables borrow only blobs.
func (p *Plan) isOtherRoot(path string) bool {
	if !strings.Contains(path, lance.ManifestSuffix) {
		return false
	}
	parts := anyManifest.FindStringSubmatch(path)
	if parts == nil || lance.InMemWAL(path) || strings.HasPrefix(path, "_lancemaster") {
		return lance.IsManifestCopy(path)
	}
	folder, isDetached, isStaged := parts[1], parts[2] != "", parts[4] != ""
	name, _, err := lance.ParseManifestName(parts[3])
	switch {
	case folder != "", isDetached, err != nil:
		return true
	case isStaged: // it has won or lost once its number is taken
		return name.Version > p.last().Number
	}
	return p.version(name.Version) == nil // somebody has restored a lost one
}

// readRoots keeps what the other roots among some files name, unless they have been read.
func (p *Plan) readRoots(ctx context.Context, in tablefs.Folder, files []tablefs.Entry) error {
	known := setOf(p.roots)
	var list []inspect.Manifest
	for _, f := range files {
		if !known[f.Path] && p.isOtherRoot(f.Path) {
			list = append(list, inspect.Manifest{Entry: f})
		}
	}
	if p.terms.sample > 0 && !readsWhole(in, list) {
		list = inspect.Sample(list, p.terms.sample)
	}
	var mu sync.Mutex
	seen := map[Keeper]map[string]bool{branches: {}, detached: {}} // fragments; most are the same in many manifests
	var read []string
	err := inspect.InTurns(ctx, in, len(list), func(ctx context.Context, i int) error {
		path := list[i].Path
		v, err := readRoot(ctx, in, list[i].Entry)
		if v == nil {
			return err
		}
		why := detached
		if strings.HasPrefix(path, lance.BranchesDir) && !lance.IsManifestCopy(path) {
			why = branches
		}
		mu.Lock()
		defer mu.Unlock()
		read = append(read, path)
		if err := p.keepFilesOf(v, why, seen[why]); err != nil {
			return &DamageError{path, err}
		}
		return nil
	})
	slices.Sort(read)
	p.roots = append(p.roots, read...)
	return err
}

// readRoot returns nil for a manifest that is gone, and for another program's file that only has such a name.
func readRoot(ctx context.Context, in tablefs.Folder, f tablefs.Entry) (*lance.Version, error) {
	content, err := readWhole(ctx, in, f)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case lance.IsManifestCopy(f.Path) && !lance.HasFooter(content):
		return nil, nil
	}
	return decodeVersion(ctx, content, f.Path)
}

func (p *Plan) keepFilesOf(v *lance.Version, why Keeper, seen map[string]bool) error {
	if v.Transaction != "" {
		p.keepFile(why, v.Transaction)
	}
	for _, s := range v.Segments {
		p.keepFile(why, lance.IndicesDir+s.UUID)
	}
	for _, encoded := range v.Fragments {
		if seen[string(encoded)] {
			continue
		}
		seen[string(encoded)] = true
		_, files, err := lance.DecodeFragment(encoded)
		if err != nil {
			return err
		}
		for _, f := range files {
			p.keepFile(why, f.Path)
		}
	}
	return nil
}
