package lance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// maxListings bounds how often versions are listed when the chosen one keeps
// vanishing before it can be opened.
const maxListings = 5

// localPath names only the scheme of a foreign locator. One that was not normalized may carry credentials.
func localPath(locator string) (string, error) {
	rest, ok := uri.LocalPath(locator)
	switch {
	case ok && strings.HasPrefix(rest, "/"):
		return rest, nil
	case ok:
		return "", &Error{Code: NotLocal, Reason: "a file URI that names a host or a relative path is not readable here, only file:///absolute/path is"}
	}
	scheme, _, found := strings.Cut(locator, "://")
	if !found || len(scheme) > 32 || strings.Trim(scheme, "abcdefghijklmnopqrstuvwxyz0123456789+.-") != "" {
		return "", &Error{Code: NotLocal, Reason: "a URI without a scheme is not readable here, only file:///absolute/path is"}
	}
	return "", &Error{Code: NotLocal, Reason: scheme + ":// tables cannot be read here, only file://, s3://, gs:// and az://"}
}

// openSource reads the latest version of the dataset behind src, and keeps what [Reader] says if it is whole.
func openSource(ctx context.Context, src Source, whole bool) (*Dataset, error) {
	return inLatest(ctx, src, func(object Object, newest manifestName) (*Dataset, error) {
		d, err := readManifest(ctx, object, newest, whole)
		if file, dated := object.(interface{ stored() time.Time }); dated && whole && err == nil {
			d.Stored = file.stored()
		}
		if whole && err == nil {
			d.translateCovers(ctx, src)
		}
		return d, err
	})
}

// inLatest reads something of the newest manifest.
func inLatest[T any](ctx context.Context, src Source, read func(Object, manifestName) (*T, error)) (*T, error) {
	var last manifestName
	for range maxListings {
		var found latestVersion
		if err := src.Versions(ctx, found.add); err != nil {
			return nil, listError(ctx, err)
		}
		newest, ok, err := found.result()
		if err != nil {
			return nil, err
		}
		if !ok {
			return nil, &Error{Code: DatasetMissing, Reason: versionsDir + "/ holds no manifest"}
		}
		object, err := src.Open(ctx, newest.name)
		if errors.Is(err, fs.ErrNotExist) {
			last = newest // cleaned up since it was listed
			continue
		}
		if err != nil {
			return nil, readError(ctx, err, newest.name)
		}
		d, err := read(object, newest)
		_ = object.Close() // opened for reading: nothing can be lost here
		return d, err
	}
	return nil, &Error{Code: Unreadable, File: manifestPath(last.name), Reason: fmt.Sprintf(
		"the latest manifest was gone when it was opened, %d times in a row", maxListings)}
}

func listError(ctx context.Context, err error) error {
	switch {
	case endedBy(ctx, err), CodeOf(err) != "":
		return err
	case errors.Is(err, fs.ErrNotExist):
		return &Error{Code: DatasetMissing, Reason: "there is no " + versionsDir + "/", Err: err}
	}
	return &Error{Code: Unreadable, Reason: "cannot list " + versionsDir + "/", Err: cause(err)}
}

// readError gives an error met while opening or reading a manifest its code and
// the file's name. What is not already typed is a failure to read.
func readError(ctx context.Context, err error, name string) error {
	if endedBy(ctx, err) {
		return err
	}
	if e, ok := errors.AsType[*Error](err); ok {
		if e.File == "" {
			e.File = manifestPath(name)
		}
		return err
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return &Error{Code: ManifestDamaged, File: manifestPath(name), Reason: "the file became shorter while it was read"}
	}
	return &Error{Code: Unreadable, File: manifestPath(name), Reason: "cannot read the manifest", Err: cause(err)}
}

// endedBy separates the end of the caller's context from a time limit inside a source. The latter is a failure to read.
func endedBy(ctx context.Context, err error) bool {
	return ctx.Err() != nil && errors.Is(err, ctx.Err())
}

// cause drops the path from an operating system error: the message already
// says which dataset and file it is about.
func cause(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}
