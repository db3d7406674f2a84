package liveness

import (
	"context"
	"encoding/json"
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
		versions, err := referenced(ctx, in, "branches/")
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
		tags, err := readReferences(ctx, in, "tags/")
		tagged := onMain(slices.DeleteFunc(tags, func(r reference) bool { return r.Branch == mainBranch })) // Lance overlooks those
		if _, damaged := errors.AsType[*json.SyntaxError](err); err != nil && !damaged {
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

func ascending(versions []int64) []int64 {
	slices.Sort(versions)
	return slices.Compact(versions)
}

func readJSON(ctx context.Context, in tablefs.Folder, f tablefs.Entry, into any) error {
	object, err := in.OpenFile(ctx, f)
	if err != nil {
		return err
	}
	defer object.Close()
	data := make([]byte, min(object.Size(), lance.MaxMessage))
	if err := object.ReadRange(ctx, data, 0); err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}
