package lance

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
)

// atOnce is how many datasets and folders are read at once.
const atOnce = 64

// Found is a dataset that was found, or a folder that could not be looked into.
type Found struct {
	Locator string
	Dataset *Dataset // nil if Err is not
	Stored  int64    // bytes of all files in its folder, if asked for
	Loss    Loss     // if the reader audits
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
	// has reports whether there is a file of this name among the versions.
	written(ctx context.Context, name string) (time.Time, error)
}

// page is a part of a listing. next is where the rest begins, if there is more.
type page struct {
	names []string
	links []string // symbolic links that are not named like datasets
	next  string
}

// Find reads all datasets at and below a locator. It calls found for each one, from many goroutines at once. With
// sizes it also adds up the sizes of their files. Options are as for [Reader.Open]. The error is that of ctx, or says
// why nothing at all can be read there.
func (r *Reader) Find(ctx context.Context, locator string, options map[string]string, sizes bool, found func(Found)) error {
	s := &search{turn: func() error { return nil }}
	s.read = func(ctx context.Context, p place) {
		f := r.read(ctx, p, sizes)
		if r.Audit && f.Err == nil {
			f.Loss = r.audit(ctx, p, options, sizes)
		}
		if ctx.Err() == nil {
			found(f)
		}
	}
	s.failed = func(locator string, err error) { found(Found{Locator: locator, Err: err}) }
	return r.search(ctx, locator, options, s)
}

// List finds the locators of all datasets at and below a locator. It lists folders, and reads none of the datasets. Before
// each request it waits for its turn. What could not be listed is in the error; the others are found all the same. A link
// is left out, since it is another name of a dataset.
func (r *Reader) List(ctx context.Context, locator string, options map[string]string, turn func() error) (found []string, err error) {
	var mu sync.Mutex
	s := &search{turn: turn}
	s.read = func(_ context.Context, p place) {
		if path, local := strings.CutPrefix(p.locator, "file://"); local {
			if info, err := os.Lstat(path); err != nil || !info.IsDir() {
				return
			}
		}
		mu.Lock()
		defer mu.Unlock()
		found = append(found, p.locator)
	}
	s.failed = func(_ string, failure error) {
		mu.Lock()
		defer mu.Unlock()
		err = failure
	}
	return found, errors.Join(r.search(ctx, locator, options, s), err)
}

func (r *Reader) search(ctx context.Context, locator string, options map[string]string, s *search) error {
	top, err := r.source(ctx, locator, options)
	if err != nil {
		return err
	}
	s.left = []place{{folder: top, locator: locator}}
	s.changed.L = &s.mu
	var workers sync.WaitGroup
	for range atOnce {
		workers.Go(func() { s.work(ctx) })
	}
	workers.Wait()
	return ctx.Err()
}

// place is a folder to look into, or the rest of one.
type place struct {
	folder
	locator string
	from    string
}

type search struct {
	read   func(context.Context, place)        // is called with each dataset
	failed func(locator string, failure error) // and with each folder that cannot be listed
	turn   func() error
	follow func(path string) bool // whether to look behind such a link; nil: never

	mu      sync.Mutex
	changed sync.Cond
	busy    int
	// left are the places to look into, the last one first. So the rest of a folder waits until what was found in it is
	// done, and there are never many.
	left []place
}

// work looks into places until none is left.
func (s *search) work(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for ctx.Err() == nil {
		if len(s.left) == 0 {
			if s.busy == 0 {
				break
			}
			s.changed.Wait()
			continue
		}
		next := s.left[len(s.left)-1]
		s.left = s.left[:len(s.left)-1]
		s.busy++
		s.mu.Unlock()
		more := s.visit(ctx, next)
		s.mu.Lock()
		s.busy--
		s.left = append(s.left, more...)
		s.changed.Broadcast()
	}
}

// visit reads a dataset, or returns where to look next.
func (s *search) visit(ctx context.Context, p place) (more []place) {
	if strings.HasSuffix(p.locator, Suffix) {
		s.read(ctx, p)
		return nil
	}
	err := s.turn()
	var listed page
	if err == nil {
		listed, err = inTime(ctx, storeTime, p.locator, func(ctx context.Context) (page, error) { return p.folders(ctx, p.from) })
	}
	if err != nil {
		if ctx.Err() == nil {
			s.failed(p.locator, err)
		}
		return nil
	}
	if slices.Contains(listed.names, versionsDir) {
		s.read(ctx, p)
		return nil
	}
	if listed.next != "" {
		more = append(more, place{p.folder, p.locator, listed.next})
	}
	for _, name := range listed.links {
		if s.follow != nil && s.follow(strings.TrimPrefix(p.locator, "file://")+"/"+name) {
			listed.names = append(listed.names, name)
		}
	}
	for _, name := range listed.names {
		more = append(more, place{p.in(name), p.locator + "/" + name, ""})
	}
	return more
}

func (r *Reader) read(ctx context.Context, p place, sizes bool) Found {
	var stored int64
	var err error
	if sizes { // first, so that what is written meanwhile does not count as unused
		stored, err = storedBytes(ctx, p)
	}
	var d *Dataset
	if err == nil {
		d, err = inTime(ctx, storeTime, p.locator, func(ctx context.Context) (*Dataset, error) { return openSource(ctx, p, r.Whole) })
	}
	return Found{Locator: p.locator, Dataset: d, Stored: stored, Err: err}
}

// auditedFiles bounds the listing of one folder in an object store, where each thousand files cost a request.
const auditedFiles = 10_000

// audit looks for missing files. The table was read, so a failure only leaves that open.
func (r *Reader) audit(ctx context.Context, p place, options map[string]string, all bool) Loss {
	scheme, most := job.LocatorScheme(p.locator), auditedFiles
	if all || scheme == "file" {
		most = math.MaxInt
	}
	loss, err := inTime(ctx, historyTime, p.locator, func(ctx context.Context) (Loss, error) { return r.missing(ctx, p, scheme, options, most) })
	loss.Partial = loss.Partial || err != nil
	return loss
}

func (d dir) in(name string) folder { return dir(filepath.Join(string(d), name)) }

// folders lists all at once. It follows no links, except to datasets.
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
			if e.IsDir() || e.Type() == fs.ModeSymlink && strings.HasSuffix(e.Name(), Suffix) {
				p.names = append(p.names, e.Name())
			} else if e.Type() == fs.ModeSymlink {
				p.links = append(p.links, e.Name())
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

// measured reports whether the size of a file counts. Those of branches are in other manifests, and those of large
// values in none.
func measured(path string) bool {
	return !strings.HasPrefix(path, "tree/") && !strings.HasSuffix(path, ".blob")
}
