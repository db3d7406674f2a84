package tablefs

import (
	"context"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
)

// Source is where the version files of one dataset come from. It is a
// local folder or a folder of an object store.
//
// Errors: a file or dataset that verifiably does not exist matches fs.ErrNotExist. Refusals with more to say are an
// [*lance.Error]. Anything else counts as a failure to read.
type Source interface {
	// Versions calls visit with the base name of every file in _versions/, in any order. It stops at the first error of
	// visit and returns it. It holds only a bounded part of the listing in memory.
	Versions(ctx context.Context, visit func(name string) error) error

	// Open opens one of the listed files. All reads through the result are of that one file, even if another takes its
	// name.
	Open(ctx context.Context, name string) (lance.Object, error)
}

// Folder is a dataset, or has some below it.
type Folder interface {
	Source
	// Folders lists the folders in this one.
	Folders(ctx context.Context, from string) (Page, error)
	In(name string) Folder
	// Siblings returns some of the names beside this folder, or none if they cannot be listed.
	Siblings(context.Context) []string
	// Walk visits the files in and below a subfolder, whose name ends in a slash, until visit returns false.
	Walk(ctx context.Context, sub string, visit func(Entry) bool) error
	// Sorted reports whether Walk goes in the order of the names.
	Sorted() bool
	OpenFile(context.Context, Entry) (lance.Object, error)
	// OpenPath opens a file that was not listed.
	OpenPath(ctx context.Context, path string) (lance.Object, error)
	// Written returns when the file of this name among the versions was written.
	Written(ctx context.Context, name string) (time.Time, error)
}

// Page is a part of a listing. Next is where the rest begins, if there is more.
type Page struct {
	Names []string
	Links []string // symbolic links
	Next  string

	Deregistered bool // the folder has the marker of that
}
