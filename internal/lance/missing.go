package lance

import (
	"context"
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
)

// Loss is what the newest version of a table refers to, and is not there or too short.
type Loss struct {
	Files   int      // that hold rows or deletions
	Example string   // one of them
	Indexes []string // that have lost a file
}

// String says what is missing and what to do, or nothing.
func (l Loss) String() string {
	const cure = "restore from a backup, or go back to a version that is whole"
	switch {
	case l.Files == 1:
		return fmt.Sprintf("the file %q is missing or truncated; %s", l.Example, cure)
	case l.Files > 1:
		return fmt.Sprintf("%d files are missing or truncated, such as %q; %s", l.Files, l.Example, cure)
	case len(l.Indexes) > 0:
		return fmt.Sprintf("files of index %s are missing or empty; rebuild it with: lancemaster index create TABLE COLUMN --replace", clip(l.Indexes[0]))
	}
	return ""
}

// Missing looks for the files of a table's newest version, also in the table that it is a clone of.
func (r *Reader) Missing(ctx context.Context, locator string, options map[string]string) (Loss, error) {
	return inDataset(ctx, r, locator, options, func(ctx context.Context, in folder) (l Loss, _ error) {
		o, err := latestOutline(ctx, in, true)
		if err != nil {
			return l, err
		}
		files, own, err := contents(ctx, in)
		if err != nil {
			return l, err
		}
		sizes := make(map[string]int64, len(files))
		for _, f := range files {
			sizes[f.path] = f.size
		}
		truncated := func(f ref) bool { // Lance writes no empty file
			size, listed := sizes[f.path]
			return listed && size < max(f.size, 1)
		}
		sources, absent := r.sources(ctx, o, job.LocatorScheme(locator), options), map[ref]string{}
		for _, f := range o.refs {
			switch {
			case !f.borrowed && (!own[f.path] || truncated(f)):
				absent[f] = f.path
			case f.borrowed && sources[f.base] != nil && !sources[f.base][f.path]:
				absent[f] = o.bases[f.base].path + "/" + f.path
			}
		}
		if len(absent) == 0 {
			return l, nil
		}
		// Others may have replaced and cleaned up a file during the listing.
		if o, err = latestOutline(ctx, in, true); err != nil {
			return l, err
		}
		for _, f := range o.refs {
			switch {
			case absent[f] == "":
			case f.index == "":
				l.Files, l.Example = l.Files+1, absent[f]
			case !slices.Contains(l.Indexes, f.index):
				l.Indexes = append(l.Indexes, f.index)
			}
		}
		return l, nil
	})
}

// sources lists the datasets from which a version borrows files. It leaves out those that cannot be reached from here,
// such as one with a relative path.
func (r *Reader) sources(ctx context.Context, o *outline, scheme string, options map[string]string) map[uint64]map[string]bool {
	found := map[uint64]map[string]bool{}
	for id, b := range o.bases {
		locator, err := job.NormalizeLocator(b.path)
		if err != nil || !b.dataset || job.LocatorScheme(locator) != scheme {
			continue
		}
		if in, err := r.source(ctx, locator, options); err == nil {
			if _, there, err := contents(ctx, in); err == nil {
				found[id] = there
			}
		}
	}
	return found
}
