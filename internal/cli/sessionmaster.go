package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// probeTime is how long a master that nobody has named may take to say which folders it serves.
const probeTime = 15 * time.Second

const otherJournal = "name the folder in which the job ran, as in: lancemaster undo JOB DIR; or its journal with --data, or its master with --addr"

// findMaster connects to the master that serves the folder, or starts one.
func (s *folderSession) findMaster(ctx context.Context) error {
	if s.access.namesMaster() {
		return s.useNamedMaster(ctx)
	}
	root, data, err := s.journal()
	if err == nil && s.local.data == "" {
		data, err = s.placeJournal(root, data)
	}
	if err != nil && s.needs == anyJournal { // it is in doubt which journal counts
		return s.startWithoutJournal(ctx, s.above(s.folder))
	}
	if err != nil {
		return err
	}
	first := !isFolder(data) && !s.apart.isMoving()
	if s.rescues && !first && !hasRoom(data, journalRoom) { // an up would die of its next write, too
		return s.startOnCopy(ctx, root, data)
	}
	if found, err := s.useUp(ctx, data); found || err != nil {
		return err
	}
	if s.local.data == "" {
		if found, err := s.useDefaultMaster(ctx, data, first); found || err != nil {
			return err
		}
	}
	return s.startOwn(ctx, root, data, first)
}

// startOwn starts the session's own master, on the journal or in its place. first says that there is none yet.
func (s *folderSession) startOwn(ctx context.Context, root folder, data string, first bool) error {
	switch {
	case first && s.needs == oldJournal:
		return &statusError{
			status: exitFailed, message: fmt.Sprintf("%s has no journal, and no master serves it", s.folder),
			next: otherJournal,
		}
	case s.needs == readJournal && !s.hasJournal(data):
		return &statusError{
			status: exitFailed, message: fmt.Sprintf("%s has no journal, and no master serves it", s.folder),
			next: "name its journal with --data, or see its tables with: lancemaster scan " + safetext.Quoted(s.folder.String()),
		}
	case s.needs <= previewJournal && (first || !isWritable(data) && !s.apart.isMoving()):
		return s.startWithoutJournal(ctx, root)
	case first && s.rescues && !hasRoom(data, journalRoom):
		s.copied = true
		return s.startWithoutJournal(ctx, root)
	}
	return s.awaitJournal(ctx, root, data)
}

func (s *folderSession) hasJournal(data string) bool {
	_, err := fs.Stat(s.apart.files(data), datadir.IdentityFile)
	return !errors.Is(err, fs.ErrNotExist)
}

// awaitJournal starts the session's own master once no other run has the journal.
func (s *folderSession) awaitJournal(ctx context.Context, root folder, data string) error {
	for said := false; ; said = true {
		err := s.apart.move() // both wait a moment for the lock
		if err == nil {
			err = s.startMaster(ctx, root, data)
		}
		if _, busy := errors.AsType[*datadir.InUseError](err); !busy || ctx.Err() != nil {
			return err
		}
		if found, err := s.useUp(ctx, data); found || err != nil { // it may have been starting
			return err
		}
		if !said && !s.quiet {
			s.note("another run has the journal in %s; waiting for it", data)
		}
	}
}

// journal returns the folder that the session's own master would serve, and its data directory.
func (s *folderSession) journal() (root folder, data string, err error) {
	if s.local.data != "" {
		return s.above(s.folder), s.local.data, nil
	}
	root, found, err := s.nearestJournal(s.above(s.folder))
	if target := s.folder.resolved(); err == nil && (!found || root != s.folder) {
		if behind, found, _ := s.nearestJournal(s.above(target)); found && behind != root.resolved() {
			root, s.folder = behind, target
		}
	}
	if err != nil {
		return "", "", err
	}
	if inner, journal := s.journalBelow(s.folder); inner != "" {
		return "", "", usagef("%s has a journal of its own, whose rules this run would not follow; run there, or remove %s", inner, journal)
	}
	data, err = s.journalOf(root)
	return root, data, err
}

// above returns the folder around a table, and any other folder as it is. f is the session's, in any spelling.
func (s *folderSession) above(f folder) folder {
	if parent, ok := f.parent(); ok && s.isTable() {
		return parent
	}
	return f
}

func isWritable(path string) bool {
	const write = 2 // W_OK
	return syscall.Access(path, write) == nil
}

// useNamedMaster connects to the master at --addr.
func (s *folderSession) useNamedMaster(ctx context.Context) error {
	c, err := s.dial()
	if err != nil {
		return err
	}
	served, err := s.use(ctx, c)
	if err == nil && !served {
		err = &statusError{
			status: exitFailed, message: fmt.Sprintf("the master at %s has no catalog with %s in it", s.address, s.folder),
			next: "add one with lancemaster catalog create, or run without " + s.access.source("addr"),
		}
	}
	return err
}

// dial makes a client of the master that other commands call.
func (s *folderSession) dial() (*client.Client, error) {
	addresses, _ := client.ParseAddresses(s.addr) // connect checks them; a URL may have a password
	s.address = strings.Join(addresses, ",")
	return s.connect()
}

// useUp connects to a lancemaster up that has the journal.
func (s *folderSession) useUp(ctx context.Context, data string) (found bool, _ error) {
	if noted, err := fs.ReadFile(s.apart.files(data), datadir.AddressFile); err == nil {
		found, _ = s.probe(ctx, strings.TrimSpace(string(noted)), true) // else it was killed, and has left the file
	}
	return found, ctx.Err()
}

// useDefaultMaster connects to a master at the default address that serves the folder. Its rules and those of a journal do
// not know of each other, so a person has to choose between them.
func (s *folderSession) useDefaultMaster(ctx context.Context, data string, first bool) (found bool, _ error) {
	found, err := s.probe(ctx, defaultAddress, false)
	choose := fmt.Sprintf("use that master with --addr %s, or run apart from it with --data %s", defaultAddress, safetext.Quoted(data))
	switch {
	case found && !first:
		return false, &statusError{status: exitFailed, message: fmt.Sprintf("the master at %s serves %s, which has a journal of its own, too", defaultAddress, s.folder), next: choose}
	case err != nil && first && ctx.Err() == nil:
		return false, &statusError{status: exitFailed, message: fmt.Sprintf("a master at %s may serve %s, but does not say so: %v", defaultAddress, s.folder, err), next: choose}
	}
	return found, ctx.Err()
}

// probe uses the master at an address, if there is one that serves the folder.
func (s *folderSession) probe(ctx context.Context, address string, plain bool) (found bool, _ error) {
	if !listens(ctx, address) {
		return false, nil
	}
	s.addr, s.plain = address, plain
	c, err := s.connect()
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	if found, err = s.use(ctx, c); found {
		s.address = address
	}
	return found, err
}

// listens saves the client's retries where there is no master.
func listens(ctx context.Context, address string) bool {
	network := "tcp"
	if socket, is := strings.CutPrefix(address, "unix:"); is {
		network, address = "unix", socket
	}
	conn, err := (&net.Dialer{Timeout: probeTime}).DialContext(ctx, network, address)
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	return err == nil
}

// use makes a master the session's, if one of its catalogs has the folder, also by way of a link.
func (s *folderSession) use(ctx context.Context, c *client.Client) (served bool, err error) {
	all, err := c.Catalogs(ctx)
	for _, at := range []folder{s.folder, s.folder.resolved()} {
		for _, catalog := range all.Catalogs {
			for _, root := range []folder{folder(catalog.Root), folder(catalog.Root).resolved()} {
				if inside, ok := uri.Rebase(string(at), string(root), catalog.Root); ok && root != "" && len(catalog.Root) > len(s.catalog.Root) {
					s.master, s.catalog, s.folder = c, catalog, folder(inside)
				}
			}
		}
	}
	if s.master == nil {
		c.Close()
	}
	return s.master != nil, err
}

// startWithoutJournal starts a master whose journal is removed at the end.
func (s *folderSession) startWithoutJournal(ctx context.Context, root folder) error {
	if err := s.makeScratch(); err != nil {
		return err
	}
	return s.startMaster(ctx, root, s.scratch)
}

func (s *folderSession) makeScratch() (err error) {
	if s.scratch, err = os.MkdirTemp(s.local.temp, "lancemaster-journal-"); err != nil {
		return fmt.Errorf("cannot make a temporary journal: %w; name a writable folder in TMPDIR", err)
	}
	return nil
}

// startMaster starts the session's own. Its worker starts only once there is work.
func (s *folderSession) startMaster(ctx context.Context, root folder, data string) error {
	log, level, err := s.logger(s.local, true)
	if err != nil {
		return err
	}
	s.log = log
	s.data = data
	own, err := app.StartSingle(ctx, app.SingleOptions{
		Tables: root.String(), DataDir: data, Listen: app.AnyPort, Logger: log, LogLevel: level, OnDemand: true, Private: true,
		OfTables: s.local.data == "" && root.onDisk() || filepath.Dir(s.local.data) == root.String(), Muted: s.copied,
		Stays: s.needs == readJournal,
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
	s.own, s.addr, s.plain = own, own.Addrs().HTTP, true
	c, err := s.connect()
	if err != nil {
		return err
	}
	if _, err := s.use(ctx, c); err != nil {
		return err
	}
	if err := errors.Join(s.noteOrigin(data, folder(s.catalog.Root)), s.apart.restore(ctx, c)); err != nil {
		return err
	}
	return s.checkStore(ctx, c, s.catalog.Name)
}
