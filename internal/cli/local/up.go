package local

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/app/service"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/worker"
	"github.com/lancemaster/lancemaster/internal/worker/stub"
)

// DefaultAddress is where a master's API is, if nothing else is said.
const DefaultAddress = "127.0.0.1:8030"

// StopTimeout bounds the stop of a master and its worker.
const StopTimeout = 10 * time.Second

// Options are those of a master and a worker in this process.
type Options struct {
	Data              string // the journal; empty: the folder's own
	Python            string
	Temp              string // for temporary files; empty: TMPDIR
	JobMemory         int64  // bytes
	Slots, ShortSlots int
	StopWithStdin     bool
	Catalog           []catalog.Option // of a REST catalog; they change those in the journal
	Log               *slog.Logger
	LogLevel          *slog.LevelVar
}

// Up is a master with a worker that runs until it is stopped.
type Up struct {
	Options
	Tables Folder
	Listen string
	Stub   bool
	// Ready is called once the master answers at an address.
	Ready func(address, data string) error
}

func checkFree(ctx context.Context, address string) error {
	if strings.HasPrefix(address, "unix:") {
		return nil
	}
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("%w; is lancemaster up running already? Stop it, or choose another address with --listen", err)
	}
	return l.Close()
}

// Serve runs the master until a signal comes.
func (h *Host) Serve(ctx context.Context, u Up) (err error) {
	reclaim := remedy.Lancemaster("reclaim", u.Tables.String()).With(u.dataFlag()...)
	var outside *outsideJournal
	if u.Data == "" {
		if u.Data, outside, err = h.ownJournal(u.Tables); err != nil {
			return err
		}
		defer outside.close()
		h.warnOfOtherJournals(u.Tables)
	}
	if err := checkFree(ctx, u.Listen); err != nil { // before anything is installed
		return err
	}
	if !IsFolder(u.Data) {
		if err := h.checkPlace(u.Tables, u.Data); err != nil {
			return err
		}
	}
	h.warnOfSync(u.Tables, u.Data)
	if err = outside.move(); err == nil {
		err = h.serve(ctx, u, outside)
	}
	return withReclaim(err, u.Data, reclaim)
}

func (h *Host) serve(ctx context.Context, u Up, outside *outsideJournal) error {
	signals, end := h.stopSignals(u.Options)
	defer end()
	serving, stopServing := context.WithCancel(ctx)
	defer stopServing()
	var master *app.Single
	addressFile := filepath.Join(u.Data, datadir.AddressFile)
	return service.Run(ctx, service.Lifecycle{
		Signals:     signals,
		StopTimeout: func() time.Duration { return StopTimeout },
		Start: func(ctx context.Context) (_ service.Node, err error) {
			options := app.SingleOptions{Tables: u.Tables.String(), Options: u.Catalog, DataDir: u.Data, Listen: u.Listen, Logger: u.Log, LogLevel: u.LogLevel, Stub: u.Stub}
			if u.Stub {
				options.Backend, err = stub.New(Endpoint(u.Log))
			} else {
				options.Backend, err = h.newWorker(ctx, u.Options, worker.Config{}, worker.Check)
			}
			if err != nil {
				return nil, err
			}
			master, err = h.startWhenFree(ctx, options)
			return master, h.explainStart(err, u.Tables, u.Data)
		},
		Started: func() error {
			address := master.Addrs().HTTP
			// Both files are for lancemaster run.
			if err := errors.Join(h.noteOrigin(u.Data, u.Tables), os.WriteFile(addressFile, []byte(address+"\n"), 0o600)); err != nil {
				return err
			}
			if err := outside.follow(ctx, address); err != nil {
				return err
			}
			if err := h.followInbox(serving, u, address); err != nil {
				return err
			}
			return u.Ready(address, u.Data)
		},
		Stopping: func() {
			stopServing()
			_ = os.Remove(addressFile) // one that stays is found to be wrong
			_ = outside.follow(ctx, master.Addrs().HTTP)
		},
	})
}

// upPatience bounds how long up waits for a command that has its journal.
const upPatience = 2 * time.Minute

// startWhenFree starts the master of up. It waits for a command that ends by itself, such as a run, but not for another up.
func (h *Host) startWhenFree(ctx context.Context, o app.SingleOptions) (*app.Single, error) {
	deadline := time.Now().Add(upPatience)
	for warned := false; ; warned = true {
		master, err := app.StartSingle(ctx, o) // it waits a moment for the lock
		if _, busy := errors.AsType[*datadir.InUseError](err); !busy || time.Now().After(deadline) {
			return master, err
		}
		if address, unread := os.ReadFile(filepath.Join(o.DataDir, datadir.AddressFile)); unread == nil && Listens(ctx, strings.TrimSpace(string(address))) {
			return nil, err
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if !warned {
			h.Warn("another command has the journal in %s; waiting for it", o.DataDir)
		}
	}
}

// CheckStore says why a master cannot list a catalog.
func CheckStore(ctx context.Context, c *client.Client, name string) error {
	check, err := c.CheckCatalog(ctx, name)
	if err != nil || check.Listed || len(check.Warnings) == 0 {
		return err
	}
	w := check.Warnings[len(check.Warnings)-1]
	if k, err := c.Catalog(ctx, name); err == nil && k.MayVendCredentials() { // then the environment is not the place to look
		return exit.With(exit.Failed, "%s", w.Message).Next(w.Next)
	}
	return exit.With(exit.Failed, "%s", w.Message).Next("check the URI, and the credentials and the endpoint in the environment")
}
