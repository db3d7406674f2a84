package inspect

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Loss is what the newest version of a table refers to, and is not there or too short.
type Loss struct {
	Files   int      // that hold rows or deletions
	Example string   // one of them, or else one of an index
	Indexes []string // that have lost a file
	Partial bool     // some files were not looked for
	// Unused are the bytes of the files that were listed on the way, and that the newest version does not need.
	Unused int64
	// UnusedAt is when the newest of them arrived.
	UnusedAt time.Time
	// Unsized are the bytes of its own data files whose size an old writer did not note.
	Unsized int64
}

// String says what is missing, or nothing.
func (l Loss) String() string {
	switch {
	case l.Files == 1:
		return fmt.Sprintf("the file %q is missing or truncated", l.Example)
	case l.Files > 1:
		return fmt.Sprintf("%d files are missing or truncated, such as %q", l.Files, l.Example)
	case len(l.Indexes) > 0:
		return fmt.Sprintf("files of index %s are missing or empty", safetext.ShortEscape(l.Indexes[0]))
	}
	return ""
}

// Missing looks for the files of a table's newest version, also in the table that it is a clone of.
func (r *Reader) Missing(ctx context.Context, locator string, options map[string]string) (Loss, error) {
	return tablefs.InDataset(ctx, &r.FS, locator, options, func(ctx context.Context, in tablefs.Folder) (Loss, error) {
		return r.MissingIn(ctx, in, uri.Scheme(locator), options, math.MaxInt)
	})
}

// MissingIn is Missing for an open folder. It lists at most so many files of each subfolder.
func (r *Reader) MissingIn(ctx context.Context, in tablefs.Folder, scheme string, options map[string]string, most int) (l Loss, _ error) {
	o, err := LatestOutline(ctx, in, true)
	if err != nil {
		return l, err
	}
	own, err := listNeeded(ctx, in, o.Refs, func(f lance.Ref) bool { return !f.Borrowed }, most)
	if err != nil {
		return l, err
	}
	l.Unused, l.UnusedAt = own.unused(o.Refs)
	sources, absent := r.sources(ctx, o, scheme, options, most), map[lance.Ref]string{}
	for _, f := range o.Refs {
		listed, path := own, f.Path
		if f.Borrowed {
			listed, path = sources[f.Base], o.Bases[f.Base].Path+"/"+f.Path
		}
		size, there := listed.sizes[f.Path]
		switch {
		case listed.sizes == nil:
		case !there && listed.cut[lance.FolderOf(f.Path)]:
			l.Partial = true
		case !there, size < max(f.Size, 1): // Lance writes no empty file
			absent[f] = path
		case f.Size == 0 && !f.Borrowed && lance.FolderOf(f.Path) == lance.DataDir:
			l.Unsized += size
		}
	}
	if len(absent) == 0 {
		return l, nil
	}
	if tablefs.ListAfresh(ctx) { // a commit during one listing of all folders can show its manifest without its files
		return r.MissingIn(ctx, in, scheme, options, most)
	}
	// Others may have replaced and cleaned up a file during the listing.
	if o, err = LatestOutline(ctx, in, true); err != nil {
		return l, err
	}
	for _, f := range o.Refs {
		switch {
		case absent[f] == "":
		case f.Index == "":
			l.Files, l.Example = l.Files+1, absent[f]
		case !slices.Contains(l.Indexes, f.Index):
			l.Indexes, l.Example = append(l.Indexes, f.Index), cmp.Or(l.Example, absent[f])
		}
	}
	return l, nil
}

// sources lists the datasets from which a version borrows files. It leaves out those that cannot be reached from here,
// such as one with a relative path.
func (r *Reader) sources(ctx context.Context, o *lance.Outline, scheme string, options map[string]string, most int) map[uint64]listedFiles {
	found := map[uint64]listedFiles{}
	for id, b := range o.Bases {
		locator, err := uri.Normalize(b.Path)
		if err != nil || !b.Dataset || !sameKind(uri.Scheme(locator), scheme) {
			continue
		}
		if in, err := r.FS.Open(ctx, locator, options); err == nil {
			if there, err := listNeeded(ctx, in, o.Refs, func(f lance.Ref) bool { return f.Borrowed && f.Base == id }, most); err == nil {
				found[id] = there
			}
		}
	}
	return found
}

// sameKind reports whether two schemes are for one kind of store, as az and abfss are.
func sameKind(a, b string) bool {
	one, known := storage.Parse(a + "://bucket")
	other, _ := storage.Parse(b + "://bucket")
	return a == b || known && one.Provider == other.Provider
}

// listedFiles are those of some folders of a dataset.
type listedFiles struct {
	sizes map[string]int64 // by path; the folder of an index segment has one, too
	cut   map[string]bool  // folders that have more files
	files []tablefs.Entry
}

func (l listedFiles) unused(refs []lance.Ref) (bytes int64, newest time.Time) {
	needed := map[string]bool{}
	for _, f := range refs {
		needed[lance.Unit(f.Path)] = needed[lance.Unit(f.Path)] || !f.Borrowed
	}
	for _, f := range l.files {
		if !needed[lance.Unit(f.Path)] {
			bytes += f.Size
			newest = times.Later(newest, f.Arrived)
		}
	}
	return bytes, newest
}

// listNeeded lists the folders that hold the wanted files. In an object store, each other one would cost a request for nothing.
func listNeeded(ctx context.Context, in tablefs.Folder, refs []lance.Ref, wanted func(lance.Ref) bool, most int) (listedFiles, error) {
	listed := listedFiles{sizes: map[string]int64{}, cut: map[string]bool{}}
	_, onDisk := in.(tablefs.Dir)
	for _, sub := range []string{lance.DataDir, lance.DeletionsDir, lance.IndicesDir} {
		if !onDisk && !slices.ContainsFunc(refs, func(f lance.Ref) bool { return wanted(f) && lance.FolderOf(f.Path) == sub }) {
			continue
		}
		seen := 0
		err := in.Walk(ctx, sub, func(f tablefs.Entry) bool {
			if sub == lance.IndicesDir {
				listed.sizes[lance.Unit(f.Path)] = math.MaxInt64
			}
			seen++
			listed.files = append(listed.files, f)
			listed.sizes[f.Path], listed.cut[sub] = f.Size, seen >= most
			return seen < most
		})
		if err != nil {
			return listedFiles{}, err
		}
	}
	return listed, nil
}
