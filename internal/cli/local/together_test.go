package local

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

func singleOn(dir, data string) app.SingleOptions {
	return app.SingleOptions{Tables: dir, DataDir: data, Listen: app.AnyPort, Logger: slog.New(slog.DiscardHandler)}
}

func stopAtEnd(t *testing.T, master *app.Single, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = master.Stop(context.WithoutCancel(t.Context())) })
}

// sessionBeside returns a session for which a master is at the default address. asked is called at each connection to that.
func sessionBeside(t *testing.T, dir string, master *app.Single, asked func()) *Session {
	t.Helper()
	connect := func(address string) (*client.Client, error) {
		return client.New(client.Config{Addresses: []string{address}})
	}
	s := &Session{Host: &Host{}, Folder: Folder("file://" + dir), Need: NewJournal, Limit: time.Hour, defaultAddress: master.Addrs().HTTP}
	s.Remote.ConnectLocal = connect
	s.Remote.Connect = func() (*client.Client, error) {
		asked()
		return connect(s.defaultAddress)
	}
	t.Cleanup(s.close)
	return s
}

func TestAnUpThatIsStartingIsNoSecondJournal(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	data := filepath.Join(dir, journalFolder)
	up, err := app.StartSingle(t.Context(), singleOn(dir, data))
	stopAtEnd(t, up, err)

	learn := sessionBeside(t, dir, up, func() {})
	learn.Manner = LeavesFree
	if err := learn.FindMaster(t.Context()); err != nil || !learn.Posts() || learn.Inbox == "" || learn.Master != nil {
		t.Errorf("a session that does not wait gets %v, and posts to %q", err, learn.Inbox)
	}

	run := sessionBeside(t, dir, up, func() {
		if err := os.WriteFile(filepath.Join(data, datadir.AddressFile), []byte(up.Addrs().HTTP), 0o600); err != nil {
			t.Error(err)
		}
	})
	if err := run.FindMaster(t.Context()); err != nil || run.Address != up.Addrs().HTTP || run.Inbox == "" {
		t.Errorf("a session that waits gets %v, and the master at %q", err, run.Address)
	}
}

func TestAMasterWithAnotherJournalIsStillRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	other, err := app.StartSingle(t.Context(), singleOn(dir, filepath.Join(t.TempDir(), "data")))
	stopAtEnd(t, other, errors.Join(err, datadir.Make(filepath.Join(dir, journalFolder))))

	err = sessionBeside(t, dir, other, func() {}).FindMaster(t.Context())

	if err == nil || !strings.Contains(err.Error(), "has a journal of its own, too") {
		t.Errorf("got %v", err)
	}
}

func TestUpWaitsForARunButNotForAnotherUp(t *testing.T) {
	long.Test(t)
	t.Parallel()
	dir := t.TempDir()
	data := filepath.Join(dir, journalFolder)
	if err := datadir.Make(data); err != nil {
		t.Fatal(err)
	}
	run, err := datadir.Lock(data)
	if err != nil {
		t.Fatal(err)
	}
	waited := 0
	h := &Host{Warn: func(string, ...any) {
		waited++
		_ = run.Close()
	}}

	up, err := h.startWhenFree(t.Context(), singleOn(dir, data))
	stopAtEnd(t, up, err)
	if err := os.WriteFile(filepath.Join(data, datadir.AddressFile), []byte(up.Addrs().HTTP), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err = h.startWhenFree(t.Context(), singleOn(dir, data))

	if _, busy := errors.AsType[*datadir.InUseError](err); !busy || waited != 1 {
		t.Errorf("the second up gets %v, and there were %d waits", err, waited)
	}
}
