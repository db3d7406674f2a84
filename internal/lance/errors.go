package lance

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// Code says which kind of refusal an [*Error] is; [CodeOf] finds it in any error.
type Code string

const (
	// DatasetMissing says that there is verifiably no Lance dataset at the locator.
	DatasetMissing Code = "DATASET_MISSING"
	// ManifestDamaged says that the newest manifest is not a well-formed one.
	ManifestDamaged Code = "MANIFEST_DAMAGED"
	// Unsupported is well formed as far as it was read, but uses something
	// this reader does not know, or goes past one of its limits.
	Unsupported Code = "DATASET_UNSUPPORTED"
	// TooNew says that the manifest needs a newer Lance, as its feature flags or its format show.
	TooNew Code = "DATASET_TOO_NEW"
	// Unreadable says that permission or input/output stood in the way; whether there is
	// a dataset is not known.
	Unreadable Code = "DATASET_UNREADABLE"
	// NotLocal says that the locator is in no storage that masters read.
	NotLocal Code = "DATASET_NOT_LOCAL"
	// ColumnMissing says that no field has this path.
	ColumnMissing Code = "COLUMN_MISSING"
	// ColumnAmbiguous says that the paths of several fields differ from this one only in case.
	ColumnAmbiguous Code = "COLUMN_AMBIGUOUS"
	// ColumnUnsupported says that the column's type has no place in a schema contract.
	ColumnUnsupported Code = "COLUMN_UNSUPPORTED"
	// IndexAmbiguous says that several stored index names differ only in case.
	IndexAmbiguous Code = "INDEX_AMBIGUOUS"
)

// Error is every refusal of this package and of those in its folder, other than the end of the caller's
// context, which is returned as such.
type Error struct {
	Code    Code
	Dataset string // where the dataset was looked for; empty when not known
	File    string // the manifest at fault, relative to the dataset; may be empty
	Reason  string
	Err     error // the cause, when there is one
	Down    bool  // the store did not answer, or said that it cannot serve now
	// Step says what to do about a store's refusal; it may be empty.
	remedy.Step
	// OfCatalog says that a catalog's service has failed or refused, and not the store.
	OfCatalog bool
	// Denied says that the store refused the credentials, or what they asked for.
	Denied bool
	// Archived says that a file must be restored from an archive tier before it can be read.
	Archived bool
	// NoBucket says that not just the dataset is missing.
	NoBucket bool
	// TimedOut says that the reading was given up.
	TimedOut bool
}

func (e *Error) Error() string {
	var b strings.Builder
	if e.Dataset != "" {
		b.WriteString("table " + safetext.ShortQuote(e.Dataset) + ": ")
	}
	if e.File != "" {
		b.WriteString(e.File + ": ")
	}
	b.WriteString(e.Reason)
	if e.Err != nil {
		b.WriteString(": " + e.Err.Error())
	}
	return b.String()
}

func (e *Error) Unwrap() error { return e.Err }

// CodeOf returns the code of a refusal of this package, or "" for any other
// error, a cancelled context among them.
func CodeOf(err error) Code {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return ""
}

// NextOf says what to do about an error of a store, or nothing.
func NextOf(err error) remedy.Step {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Or(NextOf(e.Err))
	}
	return remedy.Step{}
}

// CatalogFailed reports whether an error is that of a catalog's service, and so says nothing of the table's files.
func CatalogFailed(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.OfCatalog
}

// CatalogDown reports whether an error passes once a catalog's service is back.
func CatalogDown(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && (e.OfCatalog && e.Down || CatalogDown(e.Err))
}

// StoreDown reports whether an error passes once the store is back.
func StoreDown(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && (e.Down || StoreDown(e.Err))
}

// AccessDenied reports whether a store or a file system has refused the caller.
func AccessDenied(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return errors.Is(err, fs.ErrPermission) || ok && (e.Denied || AccessDenied(e.Err))
}

// Archived reports whether a file could not be read because it is in an archive tier.
func Archived(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && (e.Archived || Archived(e.Err))
}

// TimedOut reports whether a reading was given up. Unlike with [StoreDown], the cause may be the size of the table.
func TimedOut(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && (e.TimedOut || TimedOut(e.Err))
}

// Deleted reports whether a table or folder is missing from a store that is there. A missing bucket is more likely an outage.
func Deleted(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Code == DatasetMissing && !e.NoBucket && (CodeOf(e.Err) == "" || Deleted(e.Err))
}

// ReadError gives an error met while opening or reading a manifest its code and
// the file's name. What is not already typed is a failure to read.
func ReadError(ctx context.Context, err error, name string) error {
	if EndedBy(ctx, err) {
		return err
	}
	if e, ok := errors.AsType[*Error](err); ok {
		if e.File == "" {
			e.File = ManifestPath(name)
		}
		return err
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return &Error{Code: ManifestDamaged, File: ManifestPath(name), Reason: "the file became shorter while it was read"}
	}
	return &Error{Code: Unreadable, File: ManifestPath(name), Reason: "cannot read the manifest", Err: WithoutPath(err)}
}

// EndedBy separates the end of the caller's context from a time limit inside a source. The latter is a failure to read.
func EndedBy(ctx context.Context, err error) bool {
	return ctx.Err() != nil && errors.Is(err, ctx.Err())
}

// WithoutPath drops the path from an operating system error: the message already
// says which dataset and file it is about.
func WithoutPath(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}
