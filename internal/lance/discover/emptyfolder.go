package discover

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// maxLeftovers bounds the files that are looked at in a folder without a manifest.
const maxLeftovers = 100_000

// asideName matches what a repair renames such a folder to: .NAME.lance.UUID.aside.
var asideName = regexp.MustCompile(`^\.(.+)\.[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\.aside$`)

// inUseMarkers show that a namespace manages a folder, or that it is a database.
var inUseMarkers = []string{".lance-reserved", lance.DeregisteredName, registryName, JournalName}

// IsEmptyFolder reports whether a locator is a local NAME.lance folder that holds neither a manifest nor other tables.
// LanceDB lists it as a table and then fails to open it.
func IsEmptyFolder(locator string) bool {
	top, local := uri.LocalPath(locator)
	if !local || !strings.HasSuffix(top, lance.Suffix) {
		return false
	}
	seen := 0
	err := filepath.WalkDir(top, func(path string, e fs.DirEntry, err error) error {
		seen++
		switch {
		case err != nil:
			return err
		case path == top && e.IsDir():
			return nil
		case path == top, seen > maxLeftovers, showsUse(e):
			return fs.ErrExist
		}
		return nil
	})
	return err == nil
}

func showsUse(e fs.DirEntry) bool {
	switch {
	case e.Type() == fs.ModeSymlink, slices.Contains(inUseMarkers, e.Name()):
		return true
	case e.IsDir():
		return strings.HasSuffix(e.Name(), lance.Suffix)
	}
	return strings.HasSuffix(e.Name(), ".manifest")
}

// EmptyFolderAdvice says what is wrong with an empty folder, and what to do.
func EmptyFolderAdvice(locator string) reason.Reason {
	path, _ := uri.LocalPath(locator)
	return reason.TableSkipped.With("applications list this folder as a table but cannot open it").
		Then(remedy.Run("repair it with", hint.RepairCommand(path)))
}

// WasSetAside reports whether a repair has renamed the folder that was at a path.
func WasSetAside(path string) bool {
	path = filepath.Clean(path)
	siblings, _ := os.ReadDir(filepath.Dir(path)) // without a listing there is no sign of it
	return slices.ContainsFunc(siblings, func(e fs.DirEntry) bool {
		match := asideName.FindStringSubmatch(e.Name())
		return match != nil && match[1] == filepath.Base(path)
	})
}
