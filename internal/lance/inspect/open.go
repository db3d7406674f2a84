package inspect

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// maxListings bounds how often versions are listed when the chosen one keeps
// vanishing before it can be opened.
const maxListings = 5

// OpenSource reads the latest version of the dataset behind src, and keeps what [Reader] says if it is whole.
func OpenSource(ctx context.Context, src tablefs.Source, whole bool) (*lance.Dataset, error) {
	return inLatest(ctx, src, func(object lance.Object, newest lance.ManifestName, listed *lance.LatestVersion) (*lance.Dataset, error) {
		d, err := lance.ReadManifest(ctx, object, newest, whole)
		if err == nil {
			err = listed.CheckStrays(d.Writer)
		}
		if err != nil {
			return nil, err
		}
		if file, dated := object.(interface{ Stored() time.Time }); dated && whole {
			d.Stored = file.Stored()
		}
		if whole {
			d.TranslateCovers(smallFiles(ctx, src))
		}
		return d, nil
	})
}

func smallFiles(ctx context.Context, src tablefs.Source) lance.ReadFile {
	return func(path string, size int64) ([]byte, error) {
		in, isFolder := src.(tablefs.Folder)
		if !isFolder {
			return nil, errors.ErrUnsupported
		}
		return tablefs.ReadSmall(ctx, in, tablefs.Entry{Path: path, Size: size})
	}
}

// InLatest reads something of the newest manifest.
func InLatest[T any](ctx context.Context, src tablefs.Source, read func(lance.Object, lance.ManifestName) (*T, error)) (*T, error) {
	return inLatest(ctx, src, func(object lance.Object, newest lance.ManifestName, _ *lance.LatestVersion) (*T, error) {
		return read(object, newest)
	})
}

func inLatest[T any](ctx context.Context, src tablefs.Source, read func(lance.Object, lance.ManifestName, *lance.LatestVersion) (*T, error)) (*T, error) {
	var last lance.ManifestName
	for range maxListings {
		var found lance.LatestVersion
		if err := src.Versions(ctx, found.Add); err != nil {
			return nil, listError(ctx, err)
		}
		newest, ok, err := found.Result()
		if err != nil {
			return nil, err
		}
		if !ok {
			return nil, &lance.Error{Code: lance.DatasetMissing, Reason: lance.VersionsDir + "/ holds no manifest"}
		}
		object, err := src.Open(ctx, newest.Name)
		if errors.Is(err, fs.ErrNotExist) {
			last = newest // cleaned up since it was listed
			continue
		}
		if err != nil {
			return nil, lance.ReadError(ctx, err, newest.Name)
		}
		d, err := read(object, newest, &found)
		_ = object.Close() // opened for reading: nothing can be lost here
		return d, err
	}
	return nil, &lance.Error{Code: lance.Unreadable, File: lance.ManifestPath(last.Name), Reason: fmt.Sprintf(
		"the latest manifest was gone when it was opened, %d times in a row", maxListings)}
}

func listError(ctx context.Context, err error) error {
	switch {
	case lance.EndedBy(ctx, err), lance.CodeOf(err) != "":
		return err
	case errors.Is(err, fs.ErrNotExist):
		return &lance.Error{Code: lance.DatasetMissing, Reason: "there is no " + lance.VersionsDir + "/", Err: err}
	}
	return &lance.Error{Code: lance.Unreadable, Reason: "cannot list " + lance.VersionsDir + "/", Err: lance.WithoutPath(err)}
}
