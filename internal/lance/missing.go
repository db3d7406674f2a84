package lance

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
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
		return fmt.Sprintf("files of index %s are missing or empty", clip(l.Indexes[0]))
	}
	return ""
}

// Missing looks for the files of a table's newest version, also in the table that it is a clone of.
func (r *Reader) Missing(ctx context.Context, locator string, options map[string]string) (Loss, error) {
	return inDataset(ctx, r, locator, options, func(ctx context.Context, in folder) (Loss, error) {
		return r.missing(ctx, in, uri.Scheme(locator), options, math.MaxInt)
	})
}

// missing lists at most so many files of each folder.
func (r *Reader) missing(ctx context.Context, in folder, scheme string, options map[string]string, most int) (l Loss, _ error) {
	o, err := latestOutline(ctx, in, true)
	if err != nil {
		return l, err
	}
	own, err := listNeeded(ctx, in, o.refs, func(f ref) bool { return !f.borrowed }, most)
	if err != nil {
		return l, err
	}
	l.Unused, l.UnusedAt = own.unused(o.refs)
	sources, absent := r.sources(ctx, o, scheme, options, most), map[ref]string{}
	for _, f := range o.refs {
		listed, path := own, f.path
		if f.borrowed {
			listed, path = sources[f.base], o.bases[f.base].path+"/"+f.path
		}
		size, there := listed.sizes[f.path]
		switch {
		case listed.sizes == nil:
		case !there && listed.cut[folderOf(f.path)]:
			l.Partial = true
		case !there, size < max(f.size, 1): // Lance writes no empty file
			absent[f] = path
		case f.size == 0 && !f.borrowed && folderOf(f.path) == dataDir:
			l.Unsized += size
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
			l.Indexes, l.Example = append(l.Indexes, f.index), cmp.Or(l.Example, absent[f])
		}
	}
	return l, nil
}

// sources lists the datasets from which a version borrows files. It leaves out those that cannot be reached from here,
// such as one with a relative path.
func (r *Reader) sources(ctx context.Context, o *outline, scheme string, options map[string]string, most int) map[uint64]listedFiles {
	found := map[uint64]listedFiles{}
	for id, b := range o.bases {
		locator, err := uri.Normalize(b.path)
		if err != nil || !b.dataset || !sameKind(uri.Scheme(locator), scheme) {
			continue
		}
		if in, err := r.source(ctx, locator, options); err == nil {
			if there, err := listNeeded(ctx, in, o.refs, func(f ref) bool { return f.borrowed && f.base == id }, most); err == nil {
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
	files []entry
}

func (l listedFiles) unused(refs []ref) (bytes int64, newest time.Time) {
	needed := map[string]bool{}
	for _, f := range refs {
		needed[unit(f.path)] = needed[unit(f.path)] || !f.borrowed
	}
	for _, f := range l.files {
		if !needed[unit(f.path)] {
			bytes += f.size
			newest = times.Later(newest, f.arrived)
		}
	}
	return bytes, newest
}

// listNeeded lists the folders that hold the wanted files. In an object store, each other one would cost a request for nothing.
func listNeeded(ctx context.Context, in folder, refs []ref, wanted func(ref) bool, most int) (listedFiles, error) {
	listed := listedFiles{sizes: map[string]int64{}, cut: map[string]bool{}}
	_, onDisk := in.(dir)
	for _, sub := range []string{dataDir, deletionsDir, indicesDir} {
		if !onDisk && !slices.ContainsFunc(refs, func(f ref) bool { return wanted(f) && folderOf(f.path) == sub }) {
			continue
		}
		seen := 0
		err := in.walk(ctx, sub, func(f entry) bool {
			if sub == indicesDir {
				listed.sizes[unit(f.path)] = math.MaxInt64
			}
			seen++
			listed.files = append(listed.files, f)
			listed.sizes[f.path], listed.cut[sub] = f.size, seen >= most
			return seen < most
		})
		if err != nil {
			return listedFiles{}, err
		}
	}
	return listed, nil
}

func folderOf(path string) string { return path[:strings.IndexByte(path, '/')+1] }
