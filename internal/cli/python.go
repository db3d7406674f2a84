package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/worker"
)

// findPython returns a Python with a pylance that a worker can use: the one that is named, the default, or a private one,
// which it installs if need be. That goes into the user's cache folder, or else into the given one.
func (a *cli) findPython(ctx context.Context, named, folder string, check worker.PythonCheck) (string, error) {
	missing := check(ctx, named)
	if missing != nil && named != "" && a.became != 0 {
		missing = fmt.Errorf("%w; this runs as user %d, who owns the journal, so name a Python that this user can run", missing, a.became)
	}
	other, differs := errors.AsType[*worker.OtherPylanceError](missing)
	if !differs && (!errors.Is(missing, worker.ErrNoPylance) || named != "") {
		return named, missing
	}
	if cache, err := cacheFolder(); err == nil && os.MkdirAll(filepath.Join(cache, "lancemaster"), 0o700) == nil {
		folder = filepath.Join(cache, "lancemaster")
	}
	folder, err := filepath.Abs(filepath.Join(folder, "python"))
	if err != nil {
		return "", err
	}
	if python, ok := worker.Installed(ctx, folder, check); ok {
		return python, nil
	}
	lock, err := lockInstallation(ctx, folder+".lock")
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if python, ok := worker.Installed(ctx, folder, check); ok {
		return python, nil
	}
	why := "pylance, which builds the indexes, is not installed"
	if differs {
		why = "your pylance " + other.Version + " stays as it is, and the indexes are built with the one that was measured against applications"
	}
	a.note("%s; installing a private pylance %s into %s (about 100 MB, once)", why, worker.Pylance, folder)
	return worker.Install(ctx, folder, named)
}

// cacheFolder is never one in which another user could leave a Python for root.
func cacheFolder() (string, error) {
	cache, err := os.UserCacheDir()
	if err == nil && exposedToOthers(cache) {
		cache = filepath.Join(rootHome(), ".cache")
	}
	return cache, err
}

// lockInstallation waits for another process that installs, which is bounded.
func lockInstallation(ctx context.Context, folder string) (*os.File, error) {
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return nil, err
	}
	for {
		lock, err := datadir.Lock(folder)
		if _, busy := errors.AsType[*datadir.InUseError](err); !busy || ctx.Err() != nil {
			return lock, err
		}
	}
}
