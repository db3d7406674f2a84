package worker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

// createReply answers the event "create_object". The engine asks because pylance has no conditional put.
type createReply struct {
	Created bool   `json:"created"` // false without an error: the object exists
	Error   string `json:"error,omitempty"`
}

// createObject adds a file to a table for a child, which waits for the reply.
func (t *task) createObject(c *child, e event) createReply {
	ctx, cancel := t.whileAlive(c)
	defer cancel()
	err := t.upload(ctx, c.temp, e)
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return createReply{Error: safetext.SanitizeMessage(err.Error())}
	}
	return createReply{Created: err == nil}
}

func (t *task) upload(ctx context.Context, temp string, e event) error {
	table, file, err := t.inTable(e.URI)
	if err != nil {
		return err
	}
	source, err := openWithin(temp, e.Source, os.O_RDONLY)
	if err != nil {
		return fmt.Errorf("the source is no file in the job's temporary folder: %w", err)
	}
	defer source.Close()
	content, err := io.ReadAll(source)
	if err != nil {
		return err
	}
	options, err := t.access.current(ctx)
	if err != nil {
		return err
	}
	return t.files.Stores().Create(ctx, objectstore.NewObject{Folder: table, File: file, Content: content}, options)
}
