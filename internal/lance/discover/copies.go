package discover

import (
	"context"
	"path"
	"strings"
	"sync/atomic"

	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// FindCopy returns the locator of a table's copy in a backup. In a folder of tables, that is the one whose relative path is the
// longest end of the table's path; the answer is empty if there is none. root is that of the table's catalog.
//
// Any other backup is returned as it is, for the worker to use or refuse. So a mistyped one never leads to a lossy repair.
func (f *Finder) FindCopy(ctx context.Context, root, table, backup string, options map[string]string) (string, error) {
	single, err := f.isTable(ctx, backup, options)
	if single || err != nil {
		return backup, nil //nolint:nilerr // the worker may have access where the master has none
	}
	_, tablePath, _ := strings.Cut(table, "://")
	parts := strings.Split(strings.TrimPrefix(tablePath, "/"), "/")
	for i := range parts {
		relative := strings.Join(parts[i:], "/")
		candidate := backup + "/" + relative
		found, err := f.isTable(ctx, candidate, options)
		if err != nil {
			return "", err
		}
		if !found {
			continue
		}
		mirrored := strings.TrimSuffix(table, "/"+relative)
		if path.Base(mirrored) == path.Base(backup) || !f.hasNamesake(ctx, root, mirrored, relative, options) {
			return candidate, nil
		}
	}
	if f.hasTables(ctx, backup, options) {
		return "", nil
	}
	return backup, nil
}

// hasNamesake reports whether a folder above another, up to the root, may have a table at a relative path. A copy at that
// path may then be of that table.
func (f *Finder) hasNamesake(ctx context.Context, root, folder, relative string, options map[string]string) bool {
	for folder != root && uri.Within(folder, root) {
		folder = folder[:strings.LastIndexByte(folder, '/')]
		found, err := f.isTable(ctx, folder+"/"+relative, options)
		if found || err != nil {
			return true
		}
	}
	return false
}

// isTable reports whether a folder has a manifest, whole or not.
func (f *Finder) isTable(ctx context.Context, locator string, options map[string]string) (bool, error) {
	_, err := f.reader.Open(ctx, locator, options)
	switch lance.CodeOf(err) {
	case lance.DatasetMissing:
		return false, nil
	case lance.ManifestDamaged, lance.Unsupported, lance.TooNew:
		return true, nil
	default:
		return err == nil, err
	}
}

// hasTables searches a folder up to its first table.
func (f *Finder) hasTables(ctx context.Context, locator string, options map[string]string) bool {
	ctx, cancel := context.WithTimeout(ctx, tablefs.StoreTime)
	defer cancel()
	var found atomic.Bool
	s := &search{Effort: Effort{Trust: remote}, failed: func(string, error) {}}
	s.read = func(_ context.Context, p place, _ Table) bool {
		if p.locator != locator {
			found.Store(true)
			cancel()
		}
		return true
	}
	_ = f.search(ctx, locator, options, s) // what cannot be listed has none
	return found.Load()
}
