package local

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/app/service"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/inbox"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
)

// Need says what a command needs of a folder's journal, if no master serves the folder.
type Need int

// The needs.
const (
	AnyJournal     Need = iota // it follows no rule and changes no table, so a temporary one will do
	PreviewJournal             // the same, but it follows the rules that there are
	NewJournal                 // it makes one if there is none
	OldJournal                 // it is about an earlier job
	ReadJournal                // the same, and it starts no job
)

// Remote is the master that --addr names, or else the one at the default address.
type Remote struct {
	Address string   // without a password
	NamedBy string   // the flag or the variable; empty if neither was given
	Flags   []string // --addr, if it was given
	// Connect calls it with the user's token and TLS. ConnectLocal calls a master of up or run, which wants neither.
	Connect      func() (*client.Client, error)
	ConnectLocal func(address string) (*client.Client, error)
}

// Named reports whether the user has chosen the master.
func (r Remote) Named() bool { return r.NamedBy != "" }

// Session is a command's connection to the master of a folder: one that runs already, or else its own.
type Session struct {
	*Host
	Options Options
	Remote  Remote
	Flags   []string // that give another command the same master and the same worker
	Limit   time.Duration
	Need    Need
	Resumes string // what to do after the session's own master was stopped early; default: run it again
	Rescues bool   // it goes on with a copy of the journal, if that has no room
	Quiet   bool
	Peeks   bool // it only asks a master for its rules, and reaches the tables by itself

	Manner   Manner
	Beside   bool          // it runs beside an application, whose signals are not meant for it
	Patience time.Duration // how long a master may take for its first answer; 0: the usual time

	Folder    Folder
	Master    *client.Client
	Address   string        // of that master, without a password; empty for the session's own
	Catalog   api.Catalog   // that has the folder
	Own       *app.Single   // nil: another process is the master
	Data      string        // the journal of the session's own master
	Temporary bool          // that journal is removed at the end
	NoJournal bool          // it has failed because the folder has none to read
	Copied    bool          // it stands in for one that has no room
	Inbox     inbox.Folder  // of the folder's journal; empty if the master has another one
	Taken     inbox.Receipt // of what the session's own master has found there

	unserved       Folder // the journal's, if the session does without that
	inboxDue       time.Time
	bare           bool            // the folder is a table that lacks the suffix in a store, or is empty or set aside
	outside        *outsideJournal // nil, unless the folder's journal is kept outside of it
	hasWorker      bool
	checkedPython  string // one that has passed the quick check
	defaultAddress string // in place of DefaultAddress, for tests
	stop           context.CancelCauseFunc
}

// IsTable reports whether the session's folder is one table.
func (s *Session) IsTable() bool { return s.bare || s.Folder.IsTable() }

var (
	errTimeLimit   = errors.New("the time limit has passed")
	errInterrupted = errors.New("the run was interrupted")
)

// Run finds a master and works with it, until the time limit or a signal. Then it stops what it has started.
func (s *Session) Run(ctx context.Context, find, work func(context.Context) error) (err error) {
	var signals <-chan os.Signal
	if !s.Beside {
		var end func()
		signals, end = s.stopSignals(s.Options)
		defer end()
	}
	ctx, s.stop = context.WithCancelCause(ctx)
	defer s.stop(nil)
	ctx, cancel := context.WithTimeoutCause(ctx, s.Limit, errTimeLimit)
	defer cancel()
	go func() {
		select {
		case <-signals:
			s.stop(errInterrupted)
		case <-ctx.Done():
		}
	}()
	defer s.close()
	err = find(ctx)
	if err == nil {
		err = work(ctx)
	}
	if _, explained := errors.AsType[*exit.Error](err); err != nil && ctx.Err() != nil && !explained {
		err = s.stopped(context.Cause(ctx))
	}
	if s.Own != nil && !s.Temporary {
		s.outside.publish(ctx, s.Master)
	}
	s.stop(nil)
	if s.Own != nil {
		lifecycle := service.Lifecycle{Signals: signals, StopTimeout: func() time.Duration { return StopTimeout }}
		err = cmp.Or(err, lifecycle.Stop(ctx, s.Own))
	}
	if s.Rescues {
		return err
	}
	return withReclaim(err, s.Data, s.Command("reclaim"))
}

func (s *Session) close() {
	if s.Master != nil {
		s.Master.Close()
	}
	s.outside.close()
	if s.Posts() { // that may have made the journal's folder
		datadir.Exclude(filepath.Dir(string(s.Inbox)))
	}
	if s.Temporary {
		_ = os.RemoveAll(s.Data) // it is in the temporary folder
	}
}

// stopped returns the error of a session that was cut short.
func (s *Session) stopped(cause error) error {
	failure := exit.With(exit.Failed, "%v", cause)
	if errors.Is(cause, errTimeLimit) {
		failure = exit.With(exit.TimedOut, "the time limit of %s has passed", times.Duration(s.Limit))
	}
	if s.Own == nil && s.Master != nil {
		return failure.Next("the master goes on with the jobs that it has begun; see", remedy.Lancemaster("status")...)
	}
	return failure.Next(cmp.Or(s.Resumes, "run it again"))
}

// CancelLeftovers keeps the session's own worker from the maintenance and the checks that an earlier session has left.
func (s *Session) CancelLeftovers(ctx context.Context) error {
	if s.Own == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, StopTimeout)
	defer cancel()
	return s.Own.CancelLeftovers(ctx)
}

// InToolFolder reports whether the session's folder is one that a listing of its catalog leaves out, such as .snapshots.
func (s *Session) InToolFolder() bool {
	return discover.ToolFolderAround(s.Catalog.Root, string(s.Folder)) != ""
}

// Name is what the session's folder is called in its catalog.
func (s *Session) Name() string {
	return s.Catalog.Name + uri.UnescapePath(strings.TrimPrefix(string(s.Folder), s.Catalog.Root))
}
