package worker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// versionReply answers the event "object_version". The engine asks because pylance cannot read object versions.
type versionReply struct {
	Found bool   `json:"found"`
	Error string `json:"error,omitempty"`
}

// objectVersion downloads an earlier version of a table's file for a child, which waits for the reply.
func (t *task) objectVersion(c *child, e event) versionReply {
	ctx, cancel := context.WithCancel(t.life)
	defer cancel()
	go func() {
		select {
		case <-c.gone:
			cancel()
		case <-ctx.Done():
		}
	}()
	found, err := t.download(ctx, c.temp, e)
	if err != nil {
		return versionReply{Error: safetext.SanitizeMessage(err.Error())}
	}
	return versionReply{Found: found}
}

func (t *task) download(ctx context.Context, temp string, e event) (bool, error) {
	table, _, _ := strings.Cut(t.access.uri, "?") // the query names a DynamoDB table
	file, inTable := strings.CutPrefix(e.URI, t.access.uri+"/")
	if !inTable {
		file, inTable = strings.CutPrefix(e.URI, table+"/")
	}
	if !inTable {
		return false, errors.New("the file is not in the job's table")
	}
	out, err := openWithin(temp, e.To)
	if err != nil {
		return false, fmt.Errorf("the target is no file in the job's temporary folder: %w", err)
	}
	found, err := t.objects.Download(ctx, lance.ObjectVersion{Table: table, File: file, Skip: e.Skip}, t.access.options, out)
	return found, errors.Join(err, out.Close())
}

// openWithin opens an existing file for writing, unless its path or a link leads out of a folder.
func openWithin(dir, path string) (*os.File, error) {
	name, err := filepath.Rel(dir, path)
	if err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return root.OpenFile(name, os.O_WRONLY|os.O_TRUNC|syscall.O_NONBLOCK, 0)
}
