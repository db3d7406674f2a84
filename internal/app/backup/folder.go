package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

// folder holds the files of an Archive. A file appears whole or not at all.
type folder interface {
	List(ctx context.Context) ([]string, error)
	Create(ctx context.Context, name string, content *io.SectionReader) error
	Remove(ctx context.Context, name string) error
}

// IsURI tells a place in an object store from a path.
func IsURI(place string) bool { return strings.Contains(place, "://") }

// IsFolder says whether a place names an Archive, and not a file.
func IsFolder(place string) bool {
	_, name := splitPlace(place)
	return name == ""
}

// splitPlace returns the folder of a file, with its slash, and the file's name. That is empty for a folder.
func splitPlace(place string) (folder, name string) {
	if info, err := os.Stat(place); err == nil && info.IsDir() || IsURI(place) && strings.Count(place, "/") == 2 {
		return strings.TrimSuffix(place, "/") + "/", ""
	}
	return filepath.Split(place)
}

// OpenArchive opens a directory, or a folder in an object store with the credentials of the environment.
func OpenArchive(ctx context.Context, place string) (Archive, error) {
	place, _ = splitPlace(place)
	if !IsURI(place) {
		return Archive{place, directory(filepath.Clean(place))}, nil
	}
	locator, err := uri.Normalize(place) // refuses one that has a secret, before any error repeats it
	if err != nil {
		return Archive{}, err
	}
	at, inStore := storage.Parse(locator)
	if !inStore {
		return Archive{}, fmt.Errorf("%s is not in an object store; give a path, or a URI such as s3://BUCKET/FOLDER/", locator)
	}
	objects, err := new(objectstore.Client).Folder(ctx, at)
	if err != nil {
		return Archive{}, fmt.Errorf("cannot reach %s: %w", place, err)
	}
	return Archive{place, objects}, nil
}

// directory is a folder on a disk. It is not created: a volume that is not mounted must not go unnoticed.
type directory string

func (d directory) List(context.Context) (names []string, err error) {
	entries, err := os.ReadDir(string(d))
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

func (d directory) Create(ctx context.Context, name string, content *io.SectionReader) error {
	f, err := os.CreateTemp(string(d), "."+name+"-*") // of mode 0600
	if err != nil {
		return err
	}
	defer discard(f)
	_, err = io.Copy(f, reader{ctx, content})
	if err := errors.Join(err, f.Sync()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), filepath.Join(string(d), name)); err != nil {
		return err
	}
	return datadir.Sync(string(d))
}

func (d directory) Remove(_ context.Context, name string) error {
	return os.Remove(filepath.Join(string(d), name))
}
