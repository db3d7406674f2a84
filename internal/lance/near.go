package lance

import (
	"cmp"
	"context"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// Suffix ends the name of a folder that is a dataset. Others may be, too.
const Suffix = ".lance"

// Near returns the names of a few datasets in the same folder or namespace as a missing one, the most similar first. It
// lists the folder once, and at most a thousand names of it. Without an answer it returns none.
func (r *Reader) Near(ctx context.Context, root, locator string, options map[string]string) []string {
	const most = 3
	ctx, cancel := context.WithTimeout(ctx, storeTime)
	defer cancel()
	src, err := r.source(ctx, locator, options)
	if err != nil {
		return nil
	}
	var all, names []string
	switch s := src.(type) {
	case dir:
		all = s.siblings()
	case *bucket:
		all = s.siblings(ctx)
	}
	if top, err := r.source(ctx, root, options); err == nil {
		around, _ := r.around(ctx, top, root, locator, Effort{}.turn) // then there are fewer names
		for _, n := range around {
			for alias := range n.locators {
				if path.Dir(alias) == path.Dir(locator) && alias != locator {
					all = append(all, uri.UnescapePath(path.Base(alias)))
				}
			}
		}
	}
	for _, name := range all {
		if name, found := strings.CutSuffix(name, Suffix); found {
			names = append(names, name)
		}
	}
	missing := strings.TrimSuffix(uri.UnescapePath(path.Base(locator)), Suffix)
	slices.SortFunc(names, func(a, b string) int {
		return cmp.Or(cmp.Compare(safetext.EditDistance(missing, a), safetext.EditDistance(missing, b)), cmp.Compare(a, b))
	})
	names = slices.Compact(names)
	names = names[:min(len(names), most)]
	for i, name := range names {
		names[i] = clip(name)
	}
	return names
}

func (d dir) siblings() []string {
	f, err := os.OpenFile(filepath.Dir(string(d)), os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	names, _ := f.Readdirnames(listChunk) // what was read until an error is good
	return names
}
