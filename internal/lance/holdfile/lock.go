package holdfile

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

const (
	// turnTime is how long the work under a Lock may take, whose file is not renewed.
	turnTime = hold.Term - 2*hold.Renewal
	// The pauses between two tries for a Lock grow from the first to the longest.
	firstPause, longestPause = 10 * time.Millisecond, time.Second
)

// ErrBusy says that the wait for a Lock has ended while another's commit was under way.
var ErrBusy = errors.New("a commit to the table is under way")

// Lock is for changes of tags, which no store can delete on a condition. It is a commit's file that stands alone: its owner writes
// it, and goes on only if the folder then has no other fresh one.
type Lock struct {
	Table  Table
	Holder string
	// Lease is renewed before each try, so that a worker which begins later sees it. It may be nil.
	Lease *Lease
	// Waits is told for how long the wait has lasted. It may be nil.
	Waits func(time.Duration)
}

// Turn is what the owner of a Lock works with.
type Turn struct {
	tablefs.Folder
	Writer Writer
	Now    time.Time // by the store's clock
	Leases []Entry   // all files of the folder, as they were listed under the lock
}

// Locked does some work under a lock. Only the context bounds the wait for that.
func Locked[T any](ctx context.Context, l Lock, work func(context.Context, Turn) (T, error)) (answer T, err error) {
	own := &Lease{Files: l.Table.Files, Table: l.Table.Locator, Access: l.Table.Access, ID: NewID(), Content: Content{Holder: l.Holder}, commits: true}
	turn, until, err := l.await(ctx, own)
	inDoubt := false
	if err == nil {
		answer, err = In(ctx, l.Table, turnTime, func(ctx context.Context, folder tablefs.Folder, w Writer) (T, error) {
			return work(ctx, Turn{Folder: folder, Writer: punctual{w, until}, Now: turn.Now, Leases: turn.Leases})
		})
		inDoubt = lance.TimedOut(err) || errors.Is(err, objectstore.ErrDown)
	}
	if !inDoubt { // else a write may still land, so the file is left to expire
		_ = own.Release(context.WithoutCancel(ctx)) // it expires
	}
	return answer, err
}

// await returns once the file stands alone, and says until when the work may write. Of several that meet, the one with the lowest
// name keeps its file, and the others only watch.
func (l Lock) await(ctx context.Context, own *Lease) (turn Turn, until time.Time, err error) {
	began := time.Now()
	var ahead time.Duration // the store's clock
	watching, busy := false, false
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		asked := time.Now().Round(0)
		if watching {
			turn.Leases, err = In(ctx, l.Table, tablefs.StoreTime, func(ctx context.Context, folder tablefs.Folder, _ Writer) ([]Entry, error) {
				return List(ctx, folder)
			})
			turn.Now = asked.Add(ahead)
		} else {
			turn, err = l.try(ctx, own)
			ahead = turn.Now.Sub(asked)
		}
		others := slices.DeleteFunc(slices.Clone(turn.Leases), func(e Entry) bool { return !e.IsCommit() || e.Path == own.path() || e.Expired(turn.Now) })
		switch {
		case err != nil:
		case len(others) == 0 && !watching:
			return turn, asked.Add(turnTime), nil
		case len(others) == 0:
			watching = false
		case !watching && slices.ContainsFunc(others, func(e Entry) bool { return e.Path < own.path() }):
			watching = true
			err = own.Release(ctx)
		}
		busy = busy || len(others) > 0
		if err == nil {
			err = l.pause(ctx, pause, began)
		}
		if err != nil && busy && ctx.Err() != nil {
			return turn, until, errors.Join(ErrBusy, ctx.Err())
		}
		if err != nil {
			return turn, until, err
		}
	}
}

// try writes the files, and lists the folder.
func (l Lock) try(ctx context.Context, own *Lease) (Turn, error) {
	if l.Lease != nil {
		if err := l.Lease.Renew(ctx); err != nil {
			return Turn{}, err
		}
	}
	if err := own.Renew(ctx); err != nil {
		return Turn{}, err
	}
	return In(ctx, l.Table, tablefs.StoreTime, func(ctx context.Context, folder tablefs.Folder, _ Writer) (Turn, error) {
		files, now, err := own.list(ctx, folder)
		return Turn{Now: now, Leases: files}, err
	})
}

func (l Lock) pause(ctx context.Context, most time.Duration, began time.Time) error {
	if l.Waits != nil {
		l.Waits(time.Since(began))
	}
	select {
	case <-time.After(most/2 + rand.N(most/2)): //nolint:gosec // it only spreads the tries
	case <-ctx.Done():
	}
	return ctx.Err()
}

// punctual begins no change once the lock may have expired. It goes by the wall clock, which runs on while the machine sleeps.
type punctual struct {
	Writer
	until time.Time
}

func (p punctual) inTime(change func() error) error {
	if time.Now().After(p.until) {
		return &lance.Error{Code: lance.Unreadable, Reason: "the lock on its tags has expired before the change", Down: true}
	}
	return change()
}

func (p punctual) Create(ctx context.Context, name string, content []byte) error {
	return p.inTime(func() error { return p.Writer.Create(ctx, name, content) })
}

func (p punctual) Replace(ctx context.Context, name string, content []byte) error {
	return p.inTime(func() error { return p.Writer.Replace(ctx, name, content) })
}

func (p punctual) Remove(ctx context.Context, name string) error {
	return p.inTime(func() error { return p.Writer.Remove(ctx, name) })
}
