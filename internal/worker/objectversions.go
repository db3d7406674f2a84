package worker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

// versionReply answers the events "object_version" and "noncurrent". The engine asks because pylance cannot read object versions.
type versionReply struct {
	Found bool   `json:"found"`
	Error string `json:"error,omitempty"`
}

// objectVersion downloads an earlier version of a table's file for a child, which waits for the reply.
func (t *task) objectVersion(c *child, e event) versionReply {
	ctx, cancel := t.whileAlive(c)
	defer cancel()
	found, err := t.download(ctx, c.temp, e)
	if err != nil {
		return versionReply{Error: safetext.SanitizeMessage(err.Error())}
	}
	return versionReply{Found: found}
}

// removedFile matches the files of a table that can have values, and that are never overwritten.
var removedFile = regexp.MustCompile(`^(tree/.+/)?((data|_indices|_blobs|_transactions)/|_versions/(\d+\.manifest|retired\.\d+)$|_lancemaster/repairs/)`)

// noncurrent tells a child whether the bucket keeps deleted files of its table.
func (t *task) noncurrent(c *child, e event) versionReply {
	ctx, cancel := t.whileAlive(c)
	defer cancel()
	table, _, _ := strings.Cut(t.access.uri, "?") // the query names a DynamoDB table
	options, err := t.access.current(ctx)
	if err != nil {
		return versionReply{Error: safetext.SanitizeMessage(err.Error())}
	}
	found, err := t.files.Stores().KeepsNoncurrent(ctx, table, options, removedFile.MatchString, time.UnixMilli(e.BeforeMs))
	if err != nil {
		return versionReply{Error: safetext.SanitizeMessage(err.Error())}
	}
	return versionReply{Found: found}
}

// whileAlive returns a context that ends with the task, or with its child.
func (t *task) whileAlive(c *child) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(t.life)
	go func() {
		select {
		case <-c.gone:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// inTable splits the URI of a file into the job's table and the rest.
func (t *task) inTable(uri string) (table, file string, _ error) {
	table, _, _ = strings.Cut(t.access.uri, "?") // the query names a DynamoDB table
	for _, prefix := range []string{t.access.uri, table} {
		if file, ok := strings.CutPrefix(uri, prefix+"/"); ok {
			return table, file, nil
		}
	}
	return "", "", errors.New("the file is not in the job's table")
}

func (t *task) download(ctx context.Context, temp string, e event) (bool, error) {
	table, file, err := t.inTable(e.URI)
	if err != nil {
		return false, err
	}
	options, err := t.access.current(ctx)
	if err != nil {
		return false, err
	}
	out, err := openWithin(temp, e.To, os.O_WRONLY|os.O_TRUNC)
	if err != nil {
		return false, fmt.Errorf("the target is no file in the job's temporary folder: %w", err)
	}
	found, err := t.files.Stores().Download(ctx, objectstore.ObjectVersion{Folder: table, File: file, Skip: e.Skip}, options, out)
	return found, errors.Join(err, out.Close())
}

// openWithin opens an existing file, unless its path or a link leads out of a folder.
func openWithin(dir, path string, flag int) (*os.File, error) {
	name, err := filepath.Rel(dir, path)
	if err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return root.OpenFile(name, flag|syscall.O_NONBLOCK, 0)
}
