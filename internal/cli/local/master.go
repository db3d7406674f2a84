package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/inbox"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
)

// Enter makes a folder or a table the session's.
func (s *Session) Enter(ctx context.Context, path string) (err error) {
	if s.Folder, err = s.ParseFolder(path); err != nil {
		return err
	}
	s.FindService(ctx)
	if err := s.Options.CheckFor(s.Folder); err != nil || s.Folder.IsURL() {
		return err
	}
	s.bare = !s.Folder.IsTable() && s.Folder.IsEmptyTable()
	if parent, ok := s.Folder.Parent(); ok && !s.Folder.OnDisk() && !s.Folder.IsTable() {
		t, err := discover.NewFinder(new(inspect.Reader)).Resolve(ctx, string(parent), string(s.Folder), nil)
		s.bare = err == nil && !t.Missing && t.Locator == string(s.Folder) // a failure shows when the master lists it
	}
	return nil
}

// probeTime is how long a master that nobody has named may take to say which folders it serves.
const probeTime = 15 * time.Second

// OtherJournal is the next step where a job is not found.
const OtherJournal = "give the folder in which the job ran, its journal with --data, or its master with --addr"

// FindMaster connects to the master that serves the folder, or starts one.
func (s *Session) FindMaster(ctx context.Context) error {
	if s.Remote.Named() {
		return s.useNamedMaster(ctx)
	}
	for {
		if err := s.findFolderMaster(ctx); !errors.Is(err, errJournalTaken) {
			return err
		}
		select {
		case <-time.After(takenPause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// errJournalTaken says that a master answers at the default address while a process has the folder's journal. Most likely both
// are one up that is starting. It writes its address into the journal once it is ready.
var errJournalTaken = errors.New("another process has the journal")

// takenPause is the time between two tries while that is undecided.
const takenPause = 200 * time.Millisecond

func (s *Session) findFolderMaster(ctx context.Context) error {
	root, data, err := s.journal()
	if err == nil && s.Options.Data == "" {
		data, err = s.placeJournal(root, data)
	}
	if err != nil && s.Need == AnyJournal { // it is in doubt which journal counts
		return s.startWithoutJournal(ctx, s.above(s.Folder))
	}
	if err != nil {
		return err
	}
	first := !IsFolder(data) && !s.outside.isMoving()
	if s.Rescues && !first && !hasRoom(data, journalRoom) { // an up would die of its next write, too
		return s.startOnCopy(ctx, root, data)
	}
	s.Inbox = inbox.Of(data)
	if found, err := s.useUp(ctx, data); found || err != nil {
		return err
	}
	if s.Options.Data == "" {
		found, err := s.useDefaultMaster(ctx, data, first)
		if errors.Is(err, errJournalTaken) && s.leaves(data) {
			s.unserved = root
			return nil
		}
		if found || err != nil {
			s.Inbox = ""
			return err
		}
	}
	return s.startOwn(ctx, root, data, first)
}

// FindRunningMaster connects to the master that serves the session's folder, which need not exist. It starts none, and
// changes nothing.
func (s *Session) FindRunningMaster(ctx context.Context) (found bool, err error) {
	if s.Remote.Named() {
		if err := s.Dial(); err != nil {
			return false, err
		}
		if _, err := s.FindCatalog(ctx); err != nil { // without one, the folder may be around some
			s.Master.Close()
			return false, err
		}
		return true, nil
	}
	for _, spelling := range slices.Compact([]Folder{s.Folder, s.Folder.Resolved()}) {
		root, kept, _ := s.NearestJournal(spelling) // one that is in doubt has no master of ours
		if !kept {
			continue
		}
		data, _ := s.journalOf(root)
		if s.hasJournalOutside(root) && !IsFolder(data) {
			data = s.outsideJournalOf(root)
		}
		if found, err := s.useUp(ctx, data); found || err != nil {
			return found, err
		}
	}
	found, _ = s.probe(ctx, DefaultAddress, s.Remote.Connect) // it may be anybody's
	return found, nil
}

// startOwn starts the session's own master, on the journal or in its place. first says that there is none yet.
func (s *Session) startOwn(ctx context.Context, root Folder, data string, first bool) error {
	if first && s.Need == NewJournal { // before anything is left there
		if err := s.checkPlace(root, data); err != nil {
			return err
		}
	}
	switch {
	case s.leaves(data):
		s.unserved = root
		return nil
	case first && s.Need == OldJournal:
		return exit.With(exit.Failed, "%s has no journal, and no master serves it", s.Folder).Next(OtherJournal)
	case s.Need == ReadJournal && !s.hasJournal(data):
		s.NoJournal = true
		return exit.With(exit.Failed, "%s has no journal, and no master serves it", s.Folder).
			Next("name its journal with --data, or see its tables with", remedy.Lancemaster("scan", s.Folder.String())...)
	case s.Need <= PreviewJournal && (first || !isWritable(data) && !s.outside.isMoving()):
		return s.startWithoutJournal(ctx, root)
	case first && s.Rescues && !hasRoom(data, journalRoom):
		s.Copied = true
		return s.startWithoutJournal(ctx, root)
	}
	s.warnOfSync(root, data)
	return s.explainStart(s.awaitJournal(ctx, root, data), root, data)
}

func (s *Session) hasJournal(data string) bool {
	_, err := fs.Stat(s.outside.files(data), datadir.IdentityFile)
	return !errors.Is(err, fs.ErrNotExist) || !s.Inbox.IsEmpty()
}

// awaitJournal starts the session's own master once no other run has the journal.
func (s *Session) awaitJournal(ctx context.Context, root Folder, data string) error {
	for warned := false; ; warned = true {
		err := s.outside.move() // both wait a moment for the lock
		if err == nil {
			err = s.startMaster(ctx, root, data)
		}
		if _, busy := errors.AsType[*datadir.InUseError](err); !busy || ctx.Err() != nil {
			return err
		}
		if found, err := s.useUp(ctx, data); found || err != nil { // it may have been starting
			return err
		}
		if s.leaves(data) {
			s.unserved = root
			return nil
		}
		if !warned && !s.Quiet {
			s.Warn("another run has the journal in %s; waiting for it", data)
		}
	}
}

// journal returns the folder that the session's own master would serve, and its data directory.
func (s *Session) journal() (root Folder, data string, err error) {
	if s.Options.Data != "" {
		return s.above(s.Folder), s.Options.Data, nil
	}
	root, found, err := s.NearestJournal(s.above(s.Folder))
	if target := s.Folder.Resolved(); err == nil && (!found || root != s.Folder) {
		if behind, found, _ := s.NearestJournal(s.above(target)); found && behind != root.Resolved() {
			root = behind
			s.Folder = target
		}
	}
	if err != nil {
		return "", "", err
	}
	if inner, journal := s.journalBelow(s.Folder); inner != "" {
		return "", "", exit.Usagef("%s has a journal of its own, whose rules this run would not follow; run there, or remove %s", inner, journal)
	}
	data, err = s.journalOf(root)
	return root, data, err
}

// InnerFolder returns one below the session's that has a journal of its own, and so rules out a run on the whole.
func (s *Session) InnerFolder() string {
	inner, _ := s.journalBelow(s.Folder)
	return inner
}

// above returns the folder around a table, and any other folder as it is. f is the session's, in any spelling.
func (s *Session) above(f Folder) Folder {
	if service := s.Options.service(f); service != f {
		return service
	}
	if parent, ok := f.Parent(); ok && s.IsTable() {
		return parent
	}
	return f
}

func isWritable(path string) bool {
	const write = 2 // W_OK
	return syscall.Access(path, write) == nil
}

// useNamedMaster connects to the master at --addr.
func (s *Session) useNamedMaster(ctx context.Context) error {
	if err := s.Dial(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(s.Patience, s.Limit))
	defer cancel()
	served, err := s.FindCatalog(ctx)
	if err != nil || served {
		return err
	}
	return exit.With(exit.Failed, "the master at %s has no catalog with %s in it", s.Address, s.Folder).
		Next("run without "+s.Remote.NamedBy+", or add one with", s.createCatalog()...)
}

// Dial connects to the master that other commands call.
func (s *Session) Dial() (err error) {
	s.Address = s.Remote.Address
	s.Master, err = s.Remote.Connect()
	return err
}

// useUp connects to a lancemaster up that has the journal. One that was killed has left its address behind.
func (s *Session) useUp(ctx context.Context, data string) (found bool, _ error) {
	if content, err := fs.ReadFile(s.outside.files(data), datadir.AddressFile); err == nil {
		address := strings.TrimSpace(string(content))
		found, _ = s.probe(ctx, address, func() (*client.Client, error) { return s.Remote.ConnectLocal(address) })
	}
	return found, ctx.Err()
}

// useDefaultMaster connects to a master at the default address that serves the folder. Its rules and those of a journal do
// not know of each other, so a person has to choose between them.
func (s *Session) useDefaultMaster(ctx context.Context, data string, first bool) (found bool, _ error) {
	folder := s.Folder
	address := cmp.Or(s.defaultAddress, DefaultAddress)
	found, err := s.probe(ctx, address, s.Remote.Connect)
	if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == refuse.CodeUnauthenticated && isAnotherUsers(ctx, address) {
		return false, nil // a service of the machine, to which this user has no access
	}
	if (found || err != nil) && datadir.InUse(data) {
		s.disconnect()
		s.Folder = folder
		return false, errJournalTaken
	}
	choose := fmt.Sprintf("use that master with --addr %s, or run apart from it with --data %s", DefaultAddress, safetext.Quoted(data))
	switch {
	case found && !first:
		return false, exit.With(exit.Failed, "the master at %s serves %s, which has a journal of its own, too", DefaultAddress, s.Folder).Next(choose)
	case err != nil && first && ctx.Err() == nil:
		return false, exit.With(exit.Failed, "a master at %s may serve %s, but does not say so: %v", DefaultAddress, s.Folder, err).Next(choose)
	}
	return found, ctx.Err()
}

// disconnect takes back a probe that has found a master.
func (s *Session) disconnect() {
	if s.Master != nil {
		s.Master.Close()
	}
	s.Master = nil
	s.Address = ""
	s.Catalog = api.Catalog{}
}

// probe uses the master at an address, if there is one that serves the folder.
func (s *Session) probe(ctx context.Context, address string, connect func() (*client.Client, error)) (found bool, err error) {
	if !Listens(ctx, address) {
		return false, nil
	}
	if s.Master, err = connect(); err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(s.Patience/2, probeTime)) // there are two to ask
	defer cancel()
	found, err = s.FindCatalog(ctx)
	if !found {
		s.Master.Close()
		s.Master = nil
		return false, err
	}
	s.Address = address
	return true, err
}

// FindCatalog looks for the master's catalog that has the folder, also by way of a link.
func (s *Session) FindCatalog(ctx context.Context) (found bool, _ error) {
	all, err := s.Master.Catalogs(ctx)
	if down, ok := errors.AsType[*api.Problem](err); ok && down.Cause != nil && s.Remote.Named() {
		down.Detail += "; " + s.Remote.NamedBy + " has the command call that master"
	}
	if s.Folder.IsURL() {
		s.findRESTCatalog(ctx, all.Catalogs)
	}
	for _, at := range []Folder{s.Folder, s.Folder.Resolved()} {
		for _, catalog := range all.Catalogs {
			for _, root := range []Folder{Folder(catalog.Root), Folder(catalog.Root).Resolved()} {
				inside, ok := uri.Rebase(string(at), string(root), catalog.Root)
				if ok && root != "" && len(catalog.Root) > len(s.Catalog.Root) {
					s.Catalog = catalog
					s.Folder = Folder(inside)
				}
			}
		}
	}
	return s.Catalog.Root != "", err
}

// startWithoutJournal starts a master whose journal is removed at the end.
func (s *Session) startWithoutJournal(ctx context.Context, root Folder) error {
	if err := s.makeTemporaryJournal(); err != nil {
		return err
	}
	return s.startMaster(ctx, root, s.Data)
}

func (s *Session) makeTemporaryJournal() (err error) {
	if s.Data, err = os.MkdirTemp(s.Options.Temp, "lancemaster-journal-"); err != nil {
		return fmt.Errorf("cannot make a temporary journal: %w; name a writable folder in TMPDIR", err)
	}
	s.Temporary = true
	return nil
}

// startMaster starts the session's own. Its worker starts only once there is work.
func (s *Session) startMaster(ctx context.Context, root Folder, data string) error {
	s.Data = data
	app.CollectRarely()
	own, err := app.StartSingle(ctx, app.SingleOptions{
		Tables: root.String(), Options: s.Options.Catalog, DataDir: data, Listen: app.AnyPort, Logger: s.Options.Log, LogLevel: s.Options.LogLevel, OnDemand: true, Private: true,
		OfTables: s.Options.Data == "" && root.OnDisk() || filepath.Dir(s.Options.Data) == root.String(), Muted: s.Copied,
		Stays: s.Need == ReadJournal, Idle: s.Copied && s.Need == ReadJournal,
	})
	if err != nil {
		return err
	}
	go func() {
		select {
		case err := <-own.Done():
			s.stop(fmt.Errorf("the master cannot go on: %w", err))
		case <-ctx.Done():
		}
	}()
	s.Own = own
	if s.Master, err = s.Remote.ConnectLocal(own.Addrs().HTTP); err != nil {
		return err
	}
	if _, err := s.FindCatalog(ctx); err != nil {
		return err
	}
	if err := errors.Join(s.noteOrigin(data, Folder(s.Catalog.Root)), s.outside.restore(ctx, s.Master)); err != nil {
		return err
	}
	if err := CheckStore(ctx, s.Master, s.Catalog.Name); err != nil {
		return err
	}
	s.TakeInbox(ctx)
	return nil
}

// FindMasterOfJob connects to the master of the folder, if one is given.
func (s *Session) FindMasterOfJob(ctx context.Context, given []string) (err error) {
	switch {
	case len(given) > 0 && !IsFolder(given[0]) && discover.WasSetAside(given[0]):
		var locator string
		locator, err = Locator(given[0])
		s.Folder = Folder(locator)
		s.bare = true
	case len(given) > 0:
		err = s.Enter(ctx, given[0])
	case s.Options.Data != "":
		return exit.Usagef("--data needs the folder of the journal's tables, too: give it after the job")
	case s.Remote.Named(), Listens(ctx, DefaultAddress):
		return s.Dial()
	default:
		if err = s.Enter(ctx, "."); err == nil {
			s.Folder, _, err = s.NearestJournal(s.Folder)
		}
	}
	if err != nil {
		return err
	}
	return s.FindMaster(ctx)
}

// StartOnCopy starts a master on a copy of the folder's journal, and so changes nothing. Root copies only its own journal.
func (s *Session) StartOnCopy(ctx context.Context) error {
	root, data, err := s.journal()
	if err != nil {
		return err
	}
	if root.OnDisk() && exposedToOthers(root.String()) || !IsFolder(data) && s.hasJournalOutside(root) {
		data = s.outsideJournalOf(root)
	}
	if !IsFolder(data) {
		return fs.ErrNotExist
	}
	s.Need = ReadJournal
	return s.startOnCopy(ctx, root, data)
}
