package local

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/localuser"
	"github.com/lancemaster/lancemaster/internal/worker"
	"github.com/lancemaster/lancemaster/internal/worker/endpoint"
)

// findPython returns a Python with a pylance that a worker can use: the one that is named, the default, or a private one,
// which it installs if need be. That goes into the user's cache folder, or else into the given one.
func (h *Host) findPython(ctx context.Context, named, folder string, check worker.PythonCheck) (string, error) {
	missing := check(ctx, named)
	if ctx.Err() != nil { // so the check says nothing
		return "", ctx.Err()
	}
	if unusable, found := errors.AsType[*worker.PythonError](missing); found && named != "" {
		return "", h.refusePython(unusable)
	}
	other, differs := errors.AsType[*worker.OtherPylanceError](missing)
	if !errors.Is(missing, worker.ErrNoPylance) {
		return named, missing
	}
	if cache, err := cacheFolder(); err == nil && os.MkdirAll(filepath.Join(cache, "lancemaster"), 0o700) == nil {
		folder = filepath.Join(cache, "lancemaster")
	}
	folder, err := filepath.Abs(worker.InstallFolder(folder))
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
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	why := "pylance, which builds the indexes, is not installed"
	if differs {
		why = "your pylance " + other.Version + " stays as it is, but lancemaster builds indexes with the version that it was tested with"
	}
	h.Warn("%s; installing a private pylance %s into %s (about 100 MB, once)", why, readers.Pylance, folder)
	return worker.Install(ctx, folder, named)
}

// CheckPython refuses a Python that the user has named, if no worker could use it.
func (s *Session) CheckPython(ctx context.Context) error {
	if unusable, found := errors.AsType[*worker.PythonError](s.quickCheck(ctx, s.Options.Python)); found && ctx.Err() == nil {
		return s.refusePython(unusable)
	}
	return ctx.Err()
}

// quickCheck is [worker.QuickCheck], but starts no Python again that has passed in this session.
func (s *Session) quickCheck(ctx context.Context, python string) error {
	if python != "" && python == s.checkedPython {
		return nil
	}
	err := worker.QuickCheck(ctx, python)
	if err == nil {
		s.checkedPython = python
	}
	return err
}

// refusePython is the failure for a Python that the user has named.
func (h *Host) refusePython(unusable *worker.PythonError) error {
	cause := unusable.Cause
	if h.became != 0 {
		cause += fmt.Sprintf("; this runs as user %d, who owns the journal, so name a Python that this user can run", h.became)
	}
	step := unusable.Step.Preceded("leave out --python, and a private pylance is installed if need be; or ")
	return exit.With(exit.Failed, "%s", cause).Next(step.Words(), step.Command...)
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

// StartWorker gives the session's own master a worker, unless it has one. It reports whether it has started one.
func (s *Session) StartWorker(ctx context.Context) (started bool, _ error) {
	if s.Own == nil || s.hasWorker {
		return false, nil
	}
	s.hasWorker = true
	options := s.Options
	options.Data = s.Data
	limited := worker.Config{ReadOnly: s.Need == AnyJournal, OnlyCleanup: s.Copied, Brief: true} // it then starts faster
	w, err := s.newWorker(ctx, options, limited, s.quickCheck)
	if err != nil {
		return false, err
	}
	err = s.Own.StartWorker(ctx, w)
	if err == nil || w.Status().Mutations != nil || ctx.Err() != nil {
		return true, err
	}
	// The self-test has failed. If that pylance does not even load, a private one takes its place.
	w, err = s.newWorker(ctx, options, limited, worker.Check)
	if err != nil {
		return false, err
	}
	return true, s.Own.StartWorker(ctx, w)
}

// memoryShare is the percentage of memory that a job may use. The application most likely runs on the same machine.
const memoryShare = 50

// Endpoint is that of a worker in this process.
func Endpoint(log *slog.Logger) endpoint.Config {
	return endpoint.Config{
		Listen: app.AnyPort, HeartbeatListen: app.AnyPort, ListenWith: app.ListenPrivately, Masters: localuser.Own,
		Version: config.BuildInfo().Version, Logger: log.With("part", "worker"),
	}
}

// newWorker completes a configuration with a Python that has pylance, which it installs if need be.
func (h *Host) newWorker(ctx context.Context, o Options, cfg worker.Config, check worker.PythonCheck) (_ *worker.Worker, err error) {
	if cfg.Python, err = h.findPython(ctx, o.Python, o.Data, check); err != nil {
		return nil, err
	}
	cfg.Endpoint = Endpoint(o.Log)
	cfg.LocalFiles = true
	cfg.JobMemory = o.JobMemory
	cfg.MemoryShare = memoryShare
	cfg.Slots = o.Slots
	cfg.ShortSlots = o.ShortSlots
	cfg.Folder = o.Temp
	if cache, err := cacheFolder(); err == nil {
		cfg.Cache = filepath.Join(cache, "lancemaster")
	}
	return worker.New(cfg)
}
