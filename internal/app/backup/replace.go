package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
)

// A restore or a recovery builds the new content in a directory inside the data directory. Renaming that directory puts
// it into use:
//
//	DIR/new-data.unfinished/  node.json state.db raft/    removed by whoever finds it
//	   │ rename: from here on the new content counts
//	   ▼
//	DIR/new-data-TIME/        node.json state.db raft/    put in place by whoever finds it
//	   │ file by file, the old one into DIR/replaced-TIME/ and the new one into DIR
//	   ▼
//	DIR/                      node.json state.db raft/
//
// After a crash at any moment, either the old content or the new one counts. The next start of the node, or the next
// run of the command, finishes the move first. The data directory itself is never renamed: it may be a mount point.
const (
	unfinishedDir  = "new-data.unfinished"
	newPrefix      = "new-data-"
	replacedPrefix = "replaced-"
)

// content is what a restore or a recovery replaces.
var content = []string{datadir.IdentityFile, datadir.StateFile, datadir.RaftDir}

// step is called between the steps that a crash may come between; tests end the process there.
var step = func(string) {}

// stamp names the moment of a replacement, as no other of this directory is named.
func stamp(dir string) string {
	for at := time.Now().UTC(); ; at = at.Add(time.Second) {
		name := at.Format("20060102T150405Z")
		if _, err := os.Lstat(filepath.Join(dir, replacedPrefix+name)); err != nil {
			return name
		}
	}
}

// commit makes the unfinished content count. Settle puts it in place.
func commit(dir, stamp string) error {
	unfinished := filepath.Join(dir, unfinishedDir)
	if err := syncTree(unfinished); err != nil {
		return err
	}
	step("new content durable")
	if err := os.Rename(unfinished, filepath.Join(dir, newPrefix+stamp)); err != nil {
		return err
	}
	step("move begun")
	return datadir.Sync(dir)
}

// Settle finishes a move that a crash has interrupted, and removes what was not finished. The caller holds
// the directory's lock.
func Settle(dir string) error {
	if err := settleUpgrade(dir); err != nil {
		return fmt.Errorf("cannot finish the conversion, restore or recovery of %s that was interrupted: %w", dir, err)
	}
	begun, err := fs.Glob(os.DirFS(dir), newPrefix+"*")
	if err != nil {
		return err
	}
	for _, name := range begun {
		if err := finish(dir, filepath.Join(dir, name), filepath.Join(dir, replacedPrefix+strings.TrimPrefix(name, newPrefix))); err != nil {
			return fmt.Errorf("cannot finish the restore or recovery of %s that was interrupted: %w", dir, err)
		}
	}
	if err := os.RemoveAll(filepath.Join(dir, unfinishedDir)); err != nil {
		return fmt.Errorf("cannot remove what an interrupted restore or recovery left: %w", err)
	}
	return nil
}

// finish puts new content in place. While a file is still among it, what has its name in dir is old.
func finish(dir, from, aside string) error {
	for _, name := range content {
		if _, err := os.Lstat(filepath.Join(from, name)); errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return err
		}
		if err := moveAside(dir, aside, name); err != nil {
			return err
		}
		if err := os.Rename(filepath.Join(from, name), filepath.Join(dir, name)); err != nil {
			return err
		}
		step("new " + name + " in place")
	}
	if err := errors.Join(datadir.Sync(dir), datadir.Sync(from)); err != nil {
		return err
	}
	if err := os.RemoveAll(from); err != nil {
		return err
	}
	return datadir.Sync(dir)
}

// moveAside takes an old file out of the way, durably.
func moveAside(dir, aside, name string) error {
	old := filepath.Join(dir, name)
	if _, err := os.Lstat(old); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if err := os.MkdirAll(aside, 0o700); err != nil {
		return err
	}
	if err := os.Rename(old, filepath.Join(aside, name)); err != nil {
		return err
	}
	step("old " + name + " aside")
	return errors.Join(datadir.Sync(aside), datadir.Sync(dir))
}

// syncTree makes a directory with all in it durable.
func syncTree(root string) error {
	return filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return datadir.Sync(path)
	})
}
