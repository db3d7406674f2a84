package tablefs

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// listChunk is how many names are asked of a folder at once.
const listChunk = 1024

// Dir is a local folder, mostly that of a dataset. Symbolic links are followed.
type Dir string

// Versions lists the folder a chunk at a time.
func (d Dir) Versions(ctx context.Context, visit func(string) error) error {
	if err := d.mustBeFolder(string(d), "there is no such folder"); err != nil {
		return err
	}
	path := filepath.Join(string(d), lance.VersionsDir)
	if err := d.mustBeFolder(path, "the folder has no "+lance.VersionsDir+"/ and so is not a Lance table"); err != nil {
		return err
	}
	// A pipe that took the folder's place since must not block the open.
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		names, err := f.Readdirnames(listChunk)
		for _, name := range names {
			if err := visit(name); err != nil {
				return err
			}
		}
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
	}
}

// mustBeFolder separates "there is nothing" from "could not look". Only the first is an answer about the dataset.
func (d Dir) mustBeFolder(path, missing string) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return &lance.Error{Code: lance.DatasetMissing, Reason: missing}
	case err != nil:
		return err
	case !info.IsDir():
		return &lance.Error{Code: lance.DatasetMissing, Reason: missing + " (a file of that name is in its place)"}
	}
	return nil
}

// Open opens a regular file and nothing else.
func (d Dir) Open(ctx context.Context, name string) (lance.Object, error) {
	return d.OpenFile(ctx, Entry{Path: lance.VersionsDir + "/" + name})
}

// OpenFile opens a regular file and nothing else.
func (d Dir) OpenFile(ctx context.Context, listed Entry) (lance.Object, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	path := filepath.Join(string(d), listed.Path)
	// Looking before opening leaves devices untouched; O_NONBLOCK and the second
	// look cover a file that is swapped in between.
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if err := mustBeRegular(info); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	info, err = f.Stat()
	if err == nil {
		err = mustBeRegular(info)
	}
	if err != nil {
		_ = f.Close() // the first error is the one to tell
		return nil, err
	}
	return &localFile{f: f, size: info.Size(), modified: info.ModTime()}, nil
}

func mustBeRegular(info fs.FileInfo) error {
	if info.Mode().IsRegular() {
		return nil
	}
	return &lance.Error{Code: lance.ManifestDamaged, Reason: "not a regular file (" + info.Mode().Type().String() + ")"}
}

type localFile struct {
	f        *os.File
	size     int64
	modified time.Time
}

func (l *localFile) Stored() time.Time { return l.modified }

// Size is the length when the file was opened.
func (l *localFile) Size() int64 { return l.size }

// Close closes the file.
func (l *localFile) Close() error { return l.f.Close() }

// ReadRange fills p from offset off.
func (l *localFile) ReadRange(ctx context.Context, p []byte, off int64) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	n, err := l.f.ReadAt(p, off)
	if n == len(p) {
		return nil
	}
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// In returns a subfolder.
func (d Dir) In(name string) Folder { return Dir(filepath.Join(string(d), name)) }

// Folders lists all at once. It follows no links.
func (d Dir) Folders(ctx context.Context, _ string) (Page, error) {
	var p Page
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
				p.Names = append(p.Names, e.Name())
			case e.Type() == fs.ModeSymlink:
				p.Links = append(p.Links, e.Name())
			case e.Name() == lance.DeregisteredName:
				p.Deregistered = true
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
	return &lance.Error{Code: lance.Unreadable, Reason: "cannot list the folder", Err: lance.WithoutPath(err)}
}

// Written returns the modification time of a version's file.
func (d Dir) Written(_ context.Context, name string) (time.Time, error) {
	info, err := os.Stat(filepath.Join(string(d), lance.VersionsDir, name))
	if err != nil {
		return time.Time{}, err
	}
	return info.ModTime(), nil
}

// Siblings lists one chunk of the parent folder.
func (d Dir) Siblings(context.Context) []string {
	f, err := os.OpenFile(filepath.Dir(string(d)), os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	names, _ := f.Readdirnames(listChunk) // what was read until an error is good
	return names
}

// localPath names only the scheme of a foreign locator. One that was not normalized may carry credentials.
func localPath(locator string) (string, error) {
	rest, ok := uri.LocalPath(locator)
	switch {
	case ok && strings.HasPrefix(rest, "/"):
		return rest, nil
	case ok:
		return "", &lance.Error{Code: lance.NotLocal, Reason: "a file URI that names a host or a relative path is not readable here, only file:///absolute/path is"}
	}
	scheme, _, found := strings.Cut(locator, "://")
	if !found || len(scheme) > 32 || strings.Trim(scheme, "abcdefghijklmnopqrstuvwxyz0123456789+.-") != "" {
		return "", &lance.Error{Code: lance.NotLocal, Reason: "a URI without a scheme is not readable here, only file:///absolute/path is"}
	}
	return "", &lance.Error{Code: lance.NotLocal, Reason: scheme + ":// tables cannot be read here, only file://, s3://, gs:// and az://"}
}
