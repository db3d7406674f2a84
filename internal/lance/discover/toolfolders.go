package discover

import (
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// A tool folder belongs to a file system, a file server, a sync tool or version control. A table in it is a snapshot, a
// deleted table or an earlier state, which maintenance would spoil. Applications keep their tables in hidden folders too,
// so a leading dot alone says nothing.

var (
	// keepsCopies matches a name that is marked as special, and has a word for what such a folder keeps.
	keepsCopies = regexp.MustCompile(`(?i)^[.#@$~](.*[^a-z])?(snap|snapshots?|recycle|recycler|recyclebin|trash|trashes|backups?)([^a-z].*)?$`)
	// ofSystem matches those of these names that file systems, file servers and desktops give, and that no person chooses.
	ofSystem = regexp.MustCompile(`(?i)^[.#@$~](snap|snapshots?|recently-snapshot|recycle|recycle\.bin|trash|trash-\d+|trashes)$`)
	// ofTool matches the other names that tools give their folders.
	ofTool = regexp.MustCompile(`(?i)^(` + strings.Join([]string{
		`\.(git|hg|svn|bzr|jj|dvc)`,
		`\.(stversions|stfolder.*|sync|dropbox\.cache|debris|rsync-partial|~tmp~|unison|tmp\.driveupload|synologyworkingdirectory)`,
		`lost\+found|\.(zfs|ckpt|glusterfs|deleted)|system volume information|recycler`,
		`@(eadir|tmp|sharesnap|gmt-.*)|\.?@__.*|\.apple(double|db|desktop)|__macosx|network trash folder`,
		`\.(fseventsd|spotlight-v100|temporaryitems|documentrevisions-v100)`,
	}, "|") + `)$`)
)

// desktopTrash is where Linux desktops keep the deleted files of a home folder.
const desktopTrash = "/.local/share/Trash"

var copiesOfTool = reason.TableSkipped.With("it holds a tool's copies of tables, such as snapshots or deleted ones").
	Then(remedy.Do("if an application uses them, name that folder in a run or a rule"))

// IsToolFolder reports whether the folder at a locator or a path is one.
func IsToolFolder(folder string) bool {
	name := baseName(folder)
	if strings.HasSuffix(name, lance.Suffix) {
		return false
	}
	return keepsCopies.MatchString(name) || ofTool.MatchString(name) || strings.HasSuffix(folder, desktopTrash)
}

// mayHaveClones reports whether a person may have made the folder, and put a clone into it.
func (f *toolFolder) mayHaveClones() bool {
	name := baseName(f.locator)
	return keepsCopies.MatchString(name) && !ofSystem.MatchString(name)
}

func baseName(folder string) string {
	return uri.UnescapePath(folder[strings.LastIndexByte(folder, '/')+1:])
}

// ToolFolderAround returns the innermost tool folder below a root that a locator is in or at, or nothing.
func ToolFolderAround(root, locator string) string {
	for ; locator != root && uri.Within(locator, root); locator = locator[:strings.LastIndexByte(locator, '/')] {
		if IsToolFolder(locator) {
			return locator
		}
	}
	return ""
}

// toolFolder is one that a search has entered. It is searched only up to its first table, and then reported in its place.
type toolFolder struct {
	locator  string
	reported atomic.Bool
}

// freeIfNamed takes a place out of its tool folder if it is, or lies in, one that somebody has asked for by name.
func (s *search) freeIfNamed(p place) place {
	names := func(named string) bool {
		return uri.Within(named, p.tool.locator) && (uri.Within(p.locator, named) || p.locator == named+lance.Suffix)
	}
	if p.tool != nil && slices.ContainsFunc(s.Named, names) {
		p.tool = nil
	}
	return p
}

// isSettled reports whether a place is in a tool folder that was reported, and has nothing in it that was asked for by name.
func (s *search) isSettled(p place) bool {
	leadsTo := func(named string) bool { return uri.Within(named, p.locator) }
	return p.tool != nil && p.tool.reported.Load() && !slices.ContainsFunc(s.Named, leadsTo)
}
