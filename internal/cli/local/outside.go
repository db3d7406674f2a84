package local

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/rulefile"
	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// outsideJournal is the journal of a folder that is no place for one, and so is in the state folder. Either a sync tool would
// copy it, or it is root's and another user can write in the folder. There it would keep that user from copying or deleting
// the folder, and the user could swap it for one that tells root what to do.
//
// A note takes its place, which all may read. It keeps others from maintaining the tables under other rules, and carries the
// rules along when the folder moves or reaches another machine. It is read only where the folder has no journal yet, and by
// root only if root wrote it.
//
// Its methods do nothing for nil.
type outsideJournal struct {
	data, note string
	heading    string      // of the note
	old        *os.Root    // the journal that an earlier release has left in the folder
	rules      []rule.Rule // of the note, for a new journal
}

// placeJournal returns where the journal of a folder really is. data is its usual place.
func (s *Session) placeJournal(root Folder, data string) (_ string, err error) {
	if os.Geteuid() != 0 && s.Need <= PreviewJournal && isFile(data) && !isSyncNote(data) {
		s.outside = &outsideJournal{note: data}
		s.outside.rules, err = readNote(data, false)
		return data, err
	}
	data, s.outside, err = s.ownJournal(root)
	return data, err
}

// ownJournal is journalOf for a master that is about to start. For root, it may change this process's user.
func (h *Host) ownJournal(f Folder) (data string, _ *outsideJournal, err error) {
	if data, err = h.journalOf(f); err != nil || !f.OnDisk() {
		return data, nil, err
	}
	_, err = os.Lstat(data)
	j := &outsideJournal{data: h.outsideJournalOf(f), note: data, heading: rootHeading}
	switch {
	case exposedToOthers(f.String()):
	case isSyncNote(data), errors.Is(err, fs.ErrNotExist) && h.avoidsSync(f):
		j.heading = syncHeading
	case !isFile(data):
		return data, nil, nil
	case os.Geteuid() != 0:
		return "", nil, maintainedByRoot(f, data, "run this command as root")
	}
	return h.heedPlace(f, j)
}

// heedPlace is ownJournal for a journal that belongs outside of its folder. It goes by what is in the journal's usual place.
func (h *Host) heedPlace(f Folder, j *outsideJournal) (data string, _ *outsideJournal, _ error) {
	isRoot := os.Geteuid() == 0
	found, err := os.Lstat(j.note)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return j.data, j, nil
	case err != nil:
		return "", nil, err
	case found.IsDir() && ownerOf(found) == 0:
		j.old, err = openAsFound(j.note, found)
	case IsFolder(j.data):
		if !found.Mode().IsRegular() {
			h.Warn("warning: root follows its own journal of %s, and not the rules in %s, which another user can change", f, j.note)
		}
	case isRoot && ownerOf(found) != 0 && isSyncNote(j.note):
		if err := h.becomeOwner(f, found); err != nil {
			return "", nil, err
		}
		return h.ownJournal(f)
	case found.Mode().IsRegular():
		if j.rules, err = readNote(j.note, isRoot); err != nil {
			err = j.untrusted(f, err)
		}
	case ownerOf(found) == 0: // an administrator's link
		return linkedJournal(j.note)
	default:
		return j.note, nil, h.becomeOwner(f, found)
	}
	return j.data, j, err
}

func (j *outsideJournal) untrusted(f Folder, why error) error {
	advice := fmt.Sprintf("this copy is not trusted (%v), so read it first", why)
	if j.heading == rootHeading {
		return maintainedByRoot(f, j.note, advice)
	}
	return takeOver(f, exit.With(exit.Failed, "the rules of %s are in %s; %s", f, j.note, advice))
}

func maintainedByRoot(f Folder, note, advice string) error {
	return takeOver(f, exit.With(exit.Failed, "root maintains %s, by the rules in %s; %s", f, note, advice))
}

func takeOver(f Folder, failure *exit.Error) error {
	return failure.Next("to take those rules over, move that file to rules.yaml, and run", remedy.Lancemaster("run", f.String(), "--rules", "rules.yaml")...)
}

func linkedJournal(link string) (string, *outsideJournal, error) {
	target, err := filepath.EvalSymlinks(link)
	if err == nil && exposedToOthers(target) {
		err = fmt.Errorf("%s leads to %s, which other users can change; if you trust them, name it with --data", link, target)
	}
	return target, nil, err
}

func (h *Host) outsideJournalOf(f Folder) string {
	state, ok := h.StateFolder()
	if !ok || exposedToOthers(state) {
		state = filepath.Join(rootHome(), ".local", "state", "lancemaster")
	}
	return filepath.Join(state, FileNameOf(f.Resolved()))
}

// hasJournalOutside holds also if the folder's owner has removed the note.
func (h *Host) hasJournalOutside(f Folder) bool {
	if !f.OnDisk() || !IsFolder(h.outsideJournalOf(f)) {
		return false
	}
	return exposedToOthers(f.String()) || isFile(filepath.Join(f.String(), journalFolder)) || h.avoidsSync(f)
}

func isFile(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode().IsRegular()
}

// openAsFound opens a directory of root's, unless its name has come to mean something else.
func openAsFound(path string, found fs.FileInfo) (*os.Root, error) {
	dir, err := os.OpenRoot(path)
	if err != nil {
		return nil, err
	}
	if opened, err := dir.Stat("."); err != nil || !os.SameFile(found, opened) || othersWrite(opened) {
		return nil, errors.Join(fmt.Errorf("other users can change %s; if you trust them, name it with --data", path), dir.Close())
	}
	return dir, nil
}

// readNote returns the rules in a note. ofRoot refuses one that anybody else can have written.
func readNote(path string, ofRoot bool) ([]rule.Rule, error) {
	text, err := noteText(path, ofRoot)
	if err != nil {
		return nil, err
	}
	return rulefile.Read(text)
}

func noteText(path string, ofRoot bool) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if ofRoot && othersWrite(info) {
		return nil, errors.New("another user can write it")
	}
	text, err := io.ReadAll(io.LimitReader(f, rulefile.MaxBytes))
	if err != nil || !bytes.HasPrefix(text, []byte(rootHeading)) && !bytes.HasPrefix(text, []byte(syncHeading)) { // the error of a parser might quote a secret file
		return nil, cmp.Or(err, errors.New("it is no note of lancemaster"))
	}
	return text, nil
}

// A note's first line says why the journal is elsewhere.
const (
	rootHeading = "# Root maintains these tables with lancemaster, by these rules. Changing this file changes nothing.\n"
	syncHeading = "# lancemaster maintains these tables by these rules. The folder is synced, so each machine keeps its own journal.\n"
)

func isSyncNote(path string) bool {
	if !isFile(path) {
		return false
	}
	text, err := noteText(path, false)
	return err == nil && bytes.HasPrefix(text, []byte(syncHeading))
}

func (j *outsideJournal) isMoving() bool { return j != nil && j.old != nil }

// files are those of the journal, wherever it is now.
func (j *outsideJournal) files(data string) fs.FS {
	if j.isMoving() {
		return j.old.FS()
	}
	return os.DirFS(data)
}

// move takes the journal of an earlier release out of the folder.
func (j *outsideJournal) move() error {
	if !j.isMoving() {
		return nil
	}
	if err := datadir.Move(j.old, j.data); err != nil {
		return fmt.Errorf("cannot move root's journal out of %s: %w; XDG_STATE_HOME says where it goes", j.note, err)
	}
	_ = syscall.Rmdir(j.note) // another process may have been faster
	j.close()
	return nil
}

func (j *outsideJournal) close() {
	if j.isMoving() {
		_ = j.old.Close() // nothing is written through it
		j.old = nil
	}
}

// restore gives a new journal the rules of the note.
func (j *outsideJournal) restore(ctx context.Context, c *client.Client) error {
	if j == nil || len(j.rules) == 0 {
		return nil
	}
	if _, err := c.ChangeRules(ctx, api.RulesBody{Rules: j.rules}); err != nil {
		return fmt.Errorf("cannot take over the rules in %s: %w", j.note, err)
	}
	j.rules = nil
	return nil
}

// publish brings the note up to date. The journal does not depend on it, so a full or read-only disk is no failure.
func (j *outsideJournal) publish(ctx context.Context, c *client.Client) {
	if j == nil || c == nil || len(j.rules) > 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), StopTimeout/2)
	defer cancel()
	all, err := c.Rules(ctx)
	if err != nil {
		return
	}
	rules, err := json.MarshalIndent(all, "", "  ")
	if err != nil {
		return
	}
	text := fmt.Appendf(nil, "%s# The journal is in %s\n%s\n", j.heading, safetext.Quoted(j.data), rules)
	if old, err := noteText(j.note, os.Geteuid() == 0); err == nil && bytes.Equal(old, text) {
		return
	}
	_ = WriteFile(j.note, 0o644, true, func(f *os.File) error {
		_, err := f.Write(text)
		return err
	})
}

// follow is restore and publish for the master of up.
func (j *outsideJournal) follow(ctx context.Context, address string) error {
	if j == nil {
		return nil
	}
	c, err := client.New(client.Config{Addresses: []string{address}})
	if err != nil {
		return err
	}
	defer c.Close()
	err = j.restore(ctx, c)
	j.publish(ctx, c)
	return err
}
