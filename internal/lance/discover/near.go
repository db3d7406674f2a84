package discover

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Near returns the names of a few datasets in the same folder or namespace as a missing one, the most similar first. It
// lists the folder once, and at most a thousand names of it. Without an answer it returns none.
func (f *Finder) Near(ctx context.Context, root, locator string, options map[string]string) []string {
	const most = 3
	ctx, cancel := context.WithTimeout(ctx, tablefs.StoreTime)
	defer cancel()
	src, err := f.reader.FS.Open(ctx, locator, options)
	if err != nil {
		return nil
	}
	var names []string
	all := src.Siblings(ctx)
	if top, err := f.reader.FS.Open(ctx, root, options); err == nil {
		around, _ := f.around(ctx, top, root, locator, Effort{}.turn) // then there are fewer names
		for _, n := range around {
			for alias := range n.locators {
				if path.Dir(alias) == path.Dir(locator) && alias != locator {
					all = append(all, uri.UnescapePath(path.Base(alias)))
				}
			}
		}
	}
	for _, name := range all {
		if name, found := strings.CutSuffix(name, lance.Suffix); found {
			names = append(names, name)
		}
	}
	missing := strings.TrimSuffix(uri.UnescapePath(path.Base(locator)), lance.Suffix)
	slices.SortFunc(names, func(a, b string) int {
		return cmp.Or(cmp.Compare(safetext.EditDistance(missing, a), safetext.EditDistance(missing, b)), cmp.Compare(a, b))
	})
	names = slices.Compact(names)
	names = names[:min(len(names), most)]
	for i, name := range names {
		names[i] = safetext.ShortEscape(name)
	}
	return names
}
