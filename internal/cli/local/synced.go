package local

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// A sync tool would copy a journal while it is written, and mix the files of two machines. Syncthing and others honour
// nothing that a folder says of itself, so a new journal stays out of a synced folder; see [outsideJournal].

// syncMarkers are what Syncthing, Dropbox, Nextcloud, ownCloud, Resilio, Synology Drive and MEGA keep at the top of a folder
// that they sync.
var syncMarkers = []string{".stfolder", ".dropbox.cache", ".sync_*.db", "._sync_*.db", ".sync/ID", ".SynologyWorkingDirectory", ".debris"}

// isSynced reports whether a sync tool handles a directory, which need not exist.
func isSynced(dir string) bool {
	if target, err := filepath.EvalSymlinks(dir); err == nil {
		dir = target
	}
	for ; ; dir = filepath.Dir(dir) {
		has := func(marker string) bool {
			found, _ := fs.Glob(os.DirFS(dir), marker) // the patterns are valid
			return len(found) > 0
		}
		if slices.ContainsFunc(syncMarkers, has) {
			return true
		}
		if dir == filepath.Dir(dir) {
			return false
		}
	}
}

// avoidsSync reports whether a folder is synced, and the user's state folder is not.
func (h *Host) avoidsSync(f Folder) bool {
	state, ok := h.StateFolder()
	return ok && isSynced(f.String()) && !isSynced(state)
}

// warnOfSync is for a journal that an earlier release has put into a synced folder, or that was there before the sync. It
// warns once, and then for as long as there is a conflict copy.
func (h *Host) warnOfSync(f Folder, data string) {
	if data != filepath.Join(f.String(), journalFolder) || !IsFolder(data) {
		return
	}
	advice := "have the sync tool ignore " + journalFolder
	if h.avoidsSync(f) {
		outside := h.outsideJournalOf(f)
		advice += ", or stop lancemaster and run: mkdir -p " + safetext.Quoted(filepath.Dir(outside)) + " && mv " + safetext.Quoted(data) + " " + safetext.Quoted(outside)
	}
	if file := datadir.ConflictCopy(data); file != "" {
		h.Warn("warning: two machines have written this journal, so it may lack rules of the other; check them, remove %s, and %s", file, advice)
	} else if !datadir.IsExcluded(data) && isSynced(f.String()) {
		h.Warn("warning: a sync tool copies the journal in %s, which only one machine may use; %s", data, advice)
	}
}
