package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/state/format1"
)

// A conversion replaces a directory's content as a restore does, but under the names that release 0.1.0 has for it:
// the new content is in DIR/new-data, with a file that says where the old content goes. If that release is started after
// a crash, it finishes the move and then refuses the result. Otherwise it would go on with data that is about to be
// replaced.
const (
	upgradeDir = "new-data"
	moveFile   = "move.json"
	// lockWait bounds the wait for the files of a process that has just been killed.
	lockWait = 2 * time.Second
	// upgradeReserve is what a conversion leaves free for the journal, in bytes.
	upgradeReserve = 16 << 20
)

type move struct {
	Aside string `json:"aside"`
}

// Upgrade converts a data directory of format 1, and keeps the former content in a directory inside. It refuses one of
// an unknown format, or whose former content is in use again. The caller holds the lock and has called Settle.
func Upgrade(ctx context.Context, dir string, log *slog.Logger) error {
	if err := datadir.CheckKept(dir); err != nil {
		return err
	}
	return upgrade(ctx, dir, log, freeBytes)
}

func upgrade(ctx context.Context, dir string, log *slog.Logger, free func(string) (uint64, bool)) error {
	files := datadir.Files(dir)
	if old, err := format1.Detect(files, lockWait); !old {
		return err
	}
	need := format1.RoomToConvert(files) + upgradeReserve
	if have, known := free(dir); known && have < need {
		return fmt.Errorf("the data directory %s has format 1; converting it needs %d MiB on its disk, and %d MiB are free;"+
			" nothing was changed: free space and start again", dir, need>>20+1, have>>20)
	}
	aside := replacedPrefix + stamp(dir) + datadir.KeptSuffix
	// A warning, so that it shows at the log levels of up and run.
	log.Warn("the data directory has format 1 and is converted; its former content is kept", "data_dir", dir, "kept_in", filepath.Join(dir, aside))
	if err := convert(ctx, dir, aside); err != nil {
		return errors.Join(fmt.Errorf("cannot convert the data directory %s from format 1, and left it as it was: %w", dir, err),
			os.RemoveAll(filepath.Join(dir, unfinishedDir)))
	}
	step("move begun")
	if err := datadir.Sync(dir); err != nil {
		return err
	}
	return Settle(dir)
}

// convert makes the new content. From its successful end on, that content counts.
func convert(ctx context.Context, dir, aside string) error {
	unfinished := filepath.Join(dir, unfinishedDir)
	if err := os.Mkdir(unfinished, 0o700); err != nil {
		return err
	}
	step("directory made")
	if err := format1.ConvertFolder(ctx, datadir.Files(dir), datadir.Files(unfinished), step); err != nil {
		return err
	}
	described, err := json.Marshal(move{Aside: aside})
	if err := errors.Join(err,
		copyFile(ctx, filepath.Join(dir, datadir.IdentityFile), filepath.Join(unfinished, datadir.IdentityFile)),
		os.WriteFile(filepath.Join(unfinished, moveFile), described, 0o600),
		syncTree(unfinished),
	); err != nil {
		return err
	}
	step("new content durable")
	return os.Rename(unfinished, filepath.Join(dir, upgradeDir))
}

// settleUpgrade finishes the move of a conversion, or that of a restore or recovery by release 0.1.0.
func settleUpgrade(dir string) error {
	from := filepath.Join(dir, upgradeDir)
	described, err := os.ReadFile(filepath.Join(from, moveFile))
	if errors.Is(err, fs.ErrNotExist) { // it goes last
		if err := os.Remove(from); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	if err != nil {
		return err
	}
	var m move
	if json.Unmarshal(described, &m) != nil || !strings.HasPrefix(m.Aside, replacedPrefix) || m.Aside != filepath.Base(m.Aside) {
		return fmt.Errorf("%s is damaged", filepath.Join(from, moveFile))
	}
	return finish(dir, from, filepath.Join(dir, m.Aside))
}
