package local

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
)

// A table must never be maintained by one journal while another has the rule that protects it. So a run looks for the
// journals at, above and below its folder, and refuses where it is in doubt.

const (
	// journalFolder is where a folder on a disk has its journal.
	journalFolder = discover.JournalName
	// originFile says which folder of an object store a journal in the state folder is for.
	originFile = "origin.json"
)

// origin is a folder in an object store. Store stands for the endpoint, which may have a password in it.
type origin struct {
	Folder Folder `json:"folder"`
	Store  string `json:"store"`
}

// storeVariables tell two stores apart that have buckets of one name.
var storeVariables = []string{"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT", "AZURE_STORAGE_ACCOUNT_NAME", "AZURE_STORAGE_ENDPOINT"}

func (h *Host) originOf(f Folder) origin {
	store := ""
	for _, name := range storeVariables {
		store = cmp.Or(store, strings.TrimRight(h.Getenv(name, ""), "/"))
	}
	return origin{f, Digest(store)}
}

// Digest is a short name for a text.
func Digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x", sum[:4])
}

func readOrigin(data string) (o origin, ok bool) {
	text, err := os.ReadFile(filepath.Join(data, originFile))
	return o, err == nil && json.Unmarshal(text, &o) == nil
}

// noteOrigin is called once a master has a journal.
func (h *Host) noteOrigin(data string, f Folder) error {
	if _, noted := readOrigin(data); noted || f.OnDisk() {
		return nil
	}
	text, err := json.Marshal(h.originOf(f))
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(data, originFile), text, 0o600)
}

var notPlain = regexp.MustCompile(`[^A-Za-z0-9]+`)

// FileNameOf is a folder's name in the state folder.
func FileNameOf(f Folder) string {
	return fmt.Sprintf("%.60s-%s", notPlain.ReplaceAllString(string(f), "-"), Digest(string(f)))
}

// journalOf returns the data directory for a folder. That of one in an object store is in the user's state folder.
func (h *Host) journalOf(f Folder) (string, error) {
	if f.OnDisk() {
		return filepath.Join(f.String(), journalFolder), nil
	}
	state, ok := h.StateFolder()
	if !ok {
		return "", exit.Usagef("there is no home folder for the journal of %s; name a folder with --data", f)
	}
	data := filepath.Join(state, FileNameOf(f))
	if noted, ok := readOrigin(data); ok && noted != h.originOf(f) {
		return "", exit.Usagef("the journal of %s was made with another endpoint; if it is the same store, give --data %s, and else a new folder", f, safetext.Quoted(data))
	}
	return data, nil
}

// NearestJournal returns the folder at or above one that has a journal, or else the folder itself.
func (h *Host) NearestJournal(f Folder) (root Folder, found bool, err error) {
	for at, ok := f, true; ok; at, ok = at.Parent() {
		data, err := h.journalOf(at)
		if err != nil {
			return "", false, err
		}
		if _, err := os.Stat(data); err == nil || h.hasJournalOutside(at) {
			return at, true, nil
		}
	}
	return f, false, nil
}

// journalBelow returns a folder inside one that has a journal of its own, and that journal; or nothing.
func (h *Host) journalBelow(f Folder) (inner, data string) {
	if !f.OnDisk() {
		own, _ := h.journalOf(f) // without a state folder there is none
		all, _ := filepath.Glob(filepath.Join(filepath.Dir(own), "*", originFile))
		for _, file := range all {
			if o, ok := readOrigin(filepath.Dir(file)); ok && o.Folder != f && uri.Within(string(o.Folder), string(f)) {
				return o.Folder.String(), filepath.Dir(file)
			}
		}
		return "", ""
	}
	top := f.Resolved().String()
	_ = filepath.WalkDir(top, func(path string, entry fs.DirEntry, err error) error { // the master reports what cannot be read
		switch {
		case err != nil || path == top:
			return nil //nolint:nilerr // see above
		case entry.Name() == journalFolder && filepath.Dir(path) != top:
			inner, data = filepath.Dir(path), path
			return filepath.SkipAll
		case !entry.IsDir():
		case strings.HasPrefix(entry.Name(), "."), discover.IsToolFolder(path), strings.HasSuffix(path, lance.Suffix), IsFolder(filepath.Join(path, "_versions")):
			return filepath.SkipDir
		}
		return nil
	})
	return inner, data
}

// checkPlace refuses a data directory whose file system cannot hold a journal.
func (h *Host) checkPlace(f Folder, data string) error {
	err := datadir.Probe(data)
	if err == nil {
		return nil
	}
	other := "DIR"
	if state, ok := h.StateFolder(); ok && datadir.Probe(state) == nil {
		other = safetext.Quoted(filepath.Join(state, FileNameOf(f)))
	}
	advice := "keep the journal on a local disk: give this and later commands --data " + other
	if _, unread := datadir.Read(data); unread == nil {
		advice += "; copy the present one there first, if it has your rules"
	}
	return exit.With(exit.Failed, "%s cannot hold the journal: %v", data, err).Next(advice)
}

// explainStart replaces the error of a master's start if the journal's file system has caused it.
func (h *Host) explainStart(err error, f Folder, data string) error {
	if _, busy := errors.AsType[*datadir.InUseError](err); err == nil || busy {
		return err
	}
	return cmp.Or(h.checkPlace(f, data), err)
}

// warnOfOtherJournals is for up, which goes on.
func (h *Host) warnOfOtherJournals(f Folder) {
	other, _ := h.journalBelow(f)
	if above, ok := f.Resolved().Parent(); ok && other == "" {
		if root, found, _ := h.NearestJournal(above); found {
			other = root.String()
		}
	}
	if other != "" {
		h.Warn("warning: %s has a journal of its own; neither follows the rules of the other, so use only one of them", other)
	}
}
