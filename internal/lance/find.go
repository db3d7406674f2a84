package lance

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// atOnce is how many datasets and folders are read at once.
const atOnce = 64

// Found is a dataset that was found, or a folder that could not be looked into.
type Found struct {
	Table
	Dataset *Dataset // nil if Err is not, or if the table is set aside
	Stored  int64    // bytes of all files in its folder, if asked for
	Waste   Waste    // if that was asked for, or the reader audits
	Loss    Loss     // if the reader audits
	MemWAL  *MemWAL  // likewise
	History History  // likewise; only its last writer, and only if feature flags may lock that out
	Err     error
}

// folder is a dataset, or has some below it.
type folder interface {
	Source
	// folders lists the folders in this one.
	folders(ctx context.Context, from string) (page, error)
	in(name string) folder
	// walk visits the files in and below a subfolder, whose name ends in a slash, until visit returns false.
	walk(ctx context.Context, sub string, visit func(entry) bool) error
	// sorted reports whether walk goes in the order of the names.
	sorted() bool
	openFile(context.Context, entry) (Object, error)
	// openPath opens a file that was not listed.
	openPath(ctx context.Context, path string) (Object, error)
	// has reports whether there is a file of this name among the versions.
	written(ctx context.Context, name string) (time.Time, error)
}

// page is a part of a listing. next is where the rest begins, if there is more.
type page struct {
	names []string
	links []string // symbolic links
	next  string

	deregistered bool // the folder has the marker of that
}

// Find reads all datasets at and below a locator. It calls found for each one, from many goroutines at once. With
// sizes it also adds up the sizes of their files. Options are as for [Reader.Open]. The error is that of ctx, or says
// why nothing at all can be read there.
func (r *Reader) Find(ctx context.Context, locator string, options map[string]string, sizes bool, found func(Found)) error {
	s := &search{Effort: Effort{Trust: remote}, named: true}
	s.read = func(ctx context.Context, p place, t Table) bool {
		f := Found{Table: t}
		if t.Aside.Code == "" {
			f = r.read(ctx, p, t, sizes)
		}
		if p.trusted && CodeOf(f.Err) == DatasetMissing {
			return false
		}
		if r.Audit && f.Dataset != nil {
			f.Loss = r.audit(ctx, p, options, sizes)
			f.MemWAL = r.MemWAL(ctx, p.locator, options, f.Dataset)
			f.History = lastWriter(ctx, p, f.Dataset)
		}
		if f.Dataset != nil && (r.Audit || sizes) && f.Dataset.MayWaste() {
			f.Waste, _ = inTime(ctx, historyTime, p.locator, func(ctx context.Context) (Waste, error) { // it is only advice
				return weigh(ctx, p, f.Dataset, max(f.Stored, f.Loss.Unsized)/int64(len(f.Dataset.Fragments))), nil
			})
		}
		if ctx.Err() == nil {
			found(f)
		}
		return true
	}
	s.failed = func(locator string, err error) { found(Found{Table: Table{Locator: locator}, Err: err}) }
	return r.search(ctx, locator, options, s)
}

func (r *Reader) read(ctx context.Context, p place, t Table, sizes bool) Found {
	var stored int64
	var err error
	if sizes { // first, so that what is written meanwhile does not count as unused
		stored, err = storedBytes(ctx, p)
	}
	var d *Dataset
	if err == nil {
		d, err = inTime(ctx, storeTime, p.locator, func(ctx context.Context) (*Dataset, error) { return openSource(ctx, p, r.Whole) })
	}
	if err == nil && d.blobFolders != nil {
		manifest := d
		d, err = inTime(ctx, historyTime, p.locator, func(ctx context.Context) (*Dataset, error) { return r.withBlobs(ctx, p, manifest) })
	}
	return Found{Table: t, Dataset: d, Stored: stored, Err: err}
}

// auditedFiles bounds the listing of one folder in an object store, where each thousand files cost a request.
const auditedFiles = 10_000

// audit looks for missing files. The table was read, so a failure only leaves that open.
func (r *Reader) audit(ctx context.Context, p place, options map[string]string, all bool) Loss {
	scheme, most := uri.Scheme(p.locator), auditedFiles
	if all || scheme == "file" {
		most = math.MaxInt
	}
	loss, err := inTime(ctx, historyTime, p.locator, func(ctx context.Context) (Loss, error) { return r.missing(ctx, p, scheme, options, most) })
	loss.Partial = loss.Partial || err != nil
	return loss
}

// lastWriter reads as much history as shows a lock-out. The table was read, so a failure only leaves that open.
func lastWriter(ctx context.Context, p place, d *Dataset) (h History) {
	if !d.HasNewFlags() {
		return h
	}
	last, _ := inTime(ctx, historyTime, p.locator, func(ctx context.Context) (*outline, error) {
		list, err := listManifests(ctx, p, historySamples)
		if err != nil {
			return nil, err
		}
		return lastForeign(ctx, p, list)
	})
	if last != nil {
		last.addTo(&h)
	}
	return h
}

func (d dir) in(name string) folder { return dir(filepath.Join(string(d), name)) }

// folders lists all at once. It follows no links.
func (d dir) folders(ctx context.Context, _ string) (page, error) {
	var p page
	if err := d.mustBeFolder(string(d), "there is no such folder"); err != nil {
		return p, err
	}
	f, err := os.OpenFile(string(d), os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return p, unlisted(err)
	}
	defer f.Close()
	for ctx.Err() == nil {
		entries, err := f.ReadDir(listChunk)
		for _, e := range entries {
			switch {
			case e.IsDir():
				p.names = append(p.names, e.Name())
			case e.Type() == fs.ModeSymlink:
				p.links = append(p.links, e.Name())
			case e.Name() == deregisteredName:
				p.deregistered = true
			}
		}
		switch {
		case errors.Is(err, io.EOF):
			return p, nil
		case err != nil:
			return p, unlisted(err)
		}
	}
	return p, ctx.Err()
}

func unlisted(err error) error {
	return &Error{Code: Unreadable, Reason: "cannot list the folder", Err: cause(err)}
}

func (d dir) written(_ context.Context, name string) (time.Time, error) {
	info, err := os.Stat(filepath.Join(string(d), versionsDir, name))
	if err != nil {
		return time.Time{}, err
	}
	return info.ModTime(), nil
}

// measured reports whether the size of a file counts. Those of branches are in other manifests, and which managed
// blobs are in use only the rows tell. No cleanup frees those of a MemWAL.
func measured(path string) bool {
	return !strings.HasSuffix(folderOf(path), memWALSuffix+"/") && !strings.HasPrefix(path, "tree/") && !strings.HasPrefix(path, managedBlobsDir)
}
