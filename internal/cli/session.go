package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/worker"
)

// runLimit is how long a session may take, if nothing else is said.
const runLimit = 12 * time.Hour

// journalNeed says what a command needs of a folder's journal, if no master serves the folder.
type journalNeed int

const (
	anyJournal     journalNeed = iota // it follows no rule and changes no table, so a temporary one will do
	previewJournal                    // the same, but it follows the rules that there are
	newJournal                        // it makes one if there is none
	oldJournal                        // it is about an earlier job
	readJournal                       // the same, and it starts no job
)

// folderSession is a command's time with the master of a folder: one that runs already, or else its own.
type folderSession struct {
	*cli
	cmd     *cobra.Command
	local   up
	limit   time.Duration
	needs   journalNeed
	resumes string // what to do after the session's own master was stopped early
	rescues bool   // it goes on with a copy of the journal, if that has no room
	copied  bool   // it does
	quiet   bool   // it prints only what needs a person
	folder  folder
	bare    bool // the folder is a table, though it does not look so: it lacks the suffix in a store, or is empty or set aside

	master    *client.Client
	address   string       // of that master, without a password; empty for the session's own
	catalog   api.Catalog  // that has the folder
	own       *app.Single  // nil: another process is the master
	log       *slog.Logger // of that master and its worker
	data      string       // its journal
	scratch   string       // the same, if it is temporary
	apart     *rootJournal // nil, unless root keeps the folder's journal outside of it
	hasWorker bool
	stop      context.CancelCauseFunc
}

func (s *folderSession) addFlags(cmd *cobra.Command, timeoutHelp string) {
	s.cmd = cmd
	cmd.Flags().DurationVar(&s.limit, "timeout", runLimit, timeoutHelp)
	s.localFlags(cmd, &s.local)
}

func (s *folderSession) checkFlags() error {
	if s.limit <= 0 {
		return usagef("--timeout must be more than 0")
	}
	_, err := jobMemory(s.local.memory)
	return err
}

func (s *folderSession) isTable() bool { return s.bare || s.folder.isTable() }

var (
	errTimeLimit   = errors.New("the time limit has passed")
	errInterrupted = errors.New("the run was interrupted")
)

// run finds a master and works with it, until the time limit or a signal. Then it stops what it has started.
func (s *folderSession) run(ctx context.Context, find, work func(context.Context) error) (err error) {
	signals, end := s.stopSignals(s.local)
	defer end()
	ctx, s.stop = context.WithCancelCause(ctx)
	defer s.stop(nil)
	ctx, cancel := context.WithTimeoutCause(ctx, s.limit, errTimeLimit)
	defer cancel()
	go func() {
		select {
		case <-signals:
			s.stop(errInterrupted)
		case <-ctx.Done():
		}
	}()
	defer s.leave()
	if err = find(ctx); err == nil {
		err = work(ctx)
	}
	if err != nil && ctx.Err() != nil {
		if _, said := errors.AsType[*statusError](err); !said {
			err = s.stopped(context.Cause(ctx))
		}
	}
	if s.own != nil && s.scratch == "" {
		s.apart.publish(ctx, s.master)
	}
	s.stop(nil)
	if s.own != nil {
		if failed := (tending{signals: signals, bound: func() time.Duration { return upStop }}).stop(ctx, s.own); err == nil {
			err = failed
		}
	}
	if s.rescues {
		return err
	}
	return withReclaim(err, s.data, s.reclaimCommand())
}

func (s *folderSession) leave() {
	if s.master != nil {
		s.master.Close()
	}
	s.apart.close()
	if s.scratch != "" {
		_ = os.RemoveAll(s.scratch) // it is in the temporary folder
	}
}

// stopped turns why a session has not come to its end into its exit status.
func (s *folderSession) stopped(cause error) error {
	next := s.resumes
	if s.own == nil && s.master != nil {
		next = "the master goes on with the jobs that it has begun; see: lancemaster status"
	}
	if errors.Is(cause, errTimeLimit) {
		return &statusError{status: exitTimedOut, message: fmt.Sprintf("the time limit of %s has passed", times.Duration(s.limit)), next: next}
	}
	return &statusError{status: exitFailed, message: cause.Error(), next: next}
}

// startWorker gives the session's own master a worker.
func (s *folderSession) startWorker(ctx context.Context) error {
	o := s.local
	o.data, o.readOnly, o.onlyCleanup = s.data, s.needs == anyJournal, s.copied
	o.brief = true
	s.hasWorker = true
	w, err := s.localWorker(ctx, o, s.log, worker.QuickCheck)
	if err != nil {
		return err
	}
	if err = s.own.StartWorker(ctx, w); err == nil || w.Status().Mutations != nil || ctx.Err() != nil {
		return err
	}
	// The self-test has failed. If that pylance does not even load, a private one takes its place.
	if w, err = s.localWorker(ctx, o, s.log, worker.Check); err != nil {
		return err
	}
	return s.own.StartWorker(ctx, w)
}

// cancelLeftovers keeps the session's own worker from the maintenance and the checks that an earlier session has left.
func (s *folderSession) cancelLeftovers(ctx context.Context) error {
	if s.own == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, upStop)
	defer cancel()
	return s.own.CancelLeftovers(ctx)
}

// findsByFolder reports whether another command needs the folder to find the same master.
func (s *folderSession) findsByFolder() bool { return s.folder != "" && !s.access.namesMaster() }

// nameOf returns a table as another command takes it.
func (s *folderSession) nameOf(t job.Target) string {
	if s.findsByFolder() {
		return folder(t.Locator).String()
	}
	return text.TableName(t)
}

// sameMaster returns the flags that give another command the same master and the same worker, each after a space.
func (s *folderSession) sameMaster() (flags string) {
	if s.cmd.Flags().Changed("addr") {
		flags += " --addr " + safetext.Quoted(s.address)
	}
	for _, name := range []string{"token-file", "tls-ca", "tls-cert", "tls-key", "tls-server-name", "data", "python", "job-memory"} {
		if flag := s.cmd.Flag(name); flag != nil && flag.Changed {
			flags += " --" + name + " " + safetext.Quoted(flag.Value.String())
		}
	}
	return flags
}

// tell shows something to people while the session goes on. Beside JSON, it goes to stderr.
func (s *folderSession) tell(people func(*page)) error {
	p := s.page()
	people(p)
	s.finish(p)
	to := s.Out
	if s.output == "json" {
		to = s.Err
	}
	_, err := to.Write(p.text.Bytes())
	return err
}

// learnCommand is the start of a learn on the same folder, with the same master.
func (s *folderSession) learnCommand() string {
	return "lancemaster learn " + safetext.Quoted(s.folder.String()) + s.sameMaster()
}
