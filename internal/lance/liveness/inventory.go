package liveness

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// inventory is what lies in the folder of a dataset.
type inventory struct {
	tablefs.Folder
	files     []tablefs.Entry
	there     map[string]bool    // their paths and units
	manifests []inspect.Manifest // ascending
}

func takeInventory(ctx context.Context, in tablefs.Folder) (*inventory, error) {
	files, there, err := contents(ctx, in)
	if err != nil {
		return nil, err
	}
	manifests, err := inspect.ListWithRetired(ctx, in)
	return &inventory{in, files, there, manifests}, err
}

// contents lists the files that hold a dataset's rows and indexes.
func contents(ctx context.Context, in tablefs.Folder) (files []tablefs.Entry, there map[string]bool, err error) {
	files, err = tablefs.ListFiles(ctx, in, lance.DataDir, lance.DeletionsDir, lance.IndicesDir)
	there = make(map[string]bool, len(files))
	for _, f := range files {
		there[f.Path], there[lance.Unit(f.Path)] = true, true
	}
	return files, there, err
}

// Pinned returns the versions of a dataset that its branches and clones need, ascending.
func Pinned(ctx context.Context, files *tablefs.FS, locator string, options map[string]string, clones []discover.Clone) ([]int64, error) {
	return tablefs.InDataset(ctx, files, locator, options, func(ctx context.Context, in tablefs.Folder) ([]int64, error) {
		versions, err := referenced(ctx, in, branchesDir)
		if err != nil || len(clones) == 0 {
			return versions, err
		}
		s, err := takeInventory(ctx, in)
		if err != nil {
			return nil, err
		}
		lent, err := s.lent(ctx, locator, clones, nil)
		return ascending(append(versions, lent...)), err
	})
}

// mostBorrowers bounds the list of them.
const mostBorrowers = 100

// Borrowers returns the locators of the clones that need versions of a dataset.
func Borrowers(ctx context.Context, files *tablefs.FS, locator string, options map[string]string, clones []discover.Clone) ([]string, error) {
	return tablefs.InDataset(ctx, files, locator, options, func(ctx context.Context, in tablefs.Folder) (found []string, _ error) {
		s, err := takeInventory(ctx, in)
		if err != nil {
			return nil, err
		}
		for i, c := range clones {
			lent, err := s.lent(ctx, locator, clones[i:i+1], nil)
			if err != nil {
				return nil, err
			}
			if len(lent) > 0 && len(found) < mostBorrowers {
				found = append(found, c.Locator)
			}
		}
		return found, nil
	})
}

// Untagged returns the versions of a dataset that would need a tag, so that Lance itself keeps what clones use.
// newestStays says that the files of the newest version will be in the next one, too.
// A damaged tag counts as none, or it would hold up its own repair.
func Untagged(ctx context.Context, files *tablefs.FS, locator string, options map[string]string, clones []discover.Clone, newestStays bool) ([]int64, error) {
	return tablefs.InDataset(ctx, files, locator, options, func(ctx context.Context, in tablefs.Folder) ([]int64, error) {
		tags, err := listReferences(ctx, in, tagsDir)
		tagged := onMain(slices.DeleteFunc(tags, func(r reference) bool { return r.Branch == mainBranch })) // Lance overlooks those
		if _, damaged := errors.AsType[*DamageError](err); err != nil && !damaged {
			return nil, err
		}
		s, err := takeInventory(ctx, in)
		if err != nil {
			return nil, err
		}
		if n := len(s.manifests); newestStays && n > 0 {
			tagged = append(tagged, s.manifests[n-1].Version)
		}
		lent, err := s.lent(ctx, locator, clones, tagged)
		return slices.DeleteFunc(lent, func(v int64) bool { return slices.Contains(tagged, v) }), err
	})
}

// unitsOf returns what some versions refer to. Of a long list, it reads a sample.
func (s *inventory) unitsOf(ctx context.Context, list []inspect.Manifest) (map[string]bool, error) {
	if !readsWhole(s.Folder, list) {
		list = inspect.Sample(list, previewSample)
	}
	units := map[string]bool{}
	var unknown error
	err := inspect.EachOutline(ctx, s.Folder, list, true, func(o *lance.Outline) {
		unknown = cmp.Or(unknown, o.Novelty())
		for _, r := range o.Refs {
			units[lance.Unit(r.Path)] = true
		}
	})
	return units, cmp.Or(err, unknown)
}
