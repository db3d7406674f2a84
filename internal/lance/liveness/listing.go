package liveness

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// onePage is up to how many files a table in an object store is listed again as a whole, which takes one request and not three.
const onePage = 500

// listing has the files that a table had when its plan was made. No other file is ever deleted.
type listing struct {
	Files  []tablefs.Entry
	byPath map[string]tablefs.Entry
	linked []string // folders that lead outside, where another table may have files too
}

// LinkError says that a link leads nowhere, in a place where it may hide a root.
type LinkError struct{ Link, Target string }

func (e *LinkError) Error() string {
	return fmt.Sprintf("%s links to %s, which is not there", safetext.WithoutControls(e.Link), safetext.WithoutControls(e.Target))
}

var (
	// mayHideRoots matches the paths behind which there may be manifests, tags or branches, unless ofRows does too.
	mayHideRoots = regexp.MustCompile(`^(_versions|_refs(/tags|/branches|/.+\.json)?|tree(/.+)?|.+\.manifest)$`)
	ofRows       = regexp.MustCompile(`/(data|_deletions|_indices|_transactions|_blobs)/`)
	// ownFolder matches those that Lance makes.
	ownFolder = regexp.MustCompile(`^((_versions|_refs|tree)(/.+)?|data|_deletions|_indices|_transactions|_blobs)$`)
)

// listFiles follows the links to folders whose paths follows accepts, or all if that is nil.
func listFiles(ctx context.Context, in tablefs.Folder, follows func(path string) bool, subs ...string) (files []tablefs.Entry, _ error) {
	add := func(f tablefs.Entry) bool {
		if !strings.HasSuffix(f.Path, "/") && utf8.ValidString(f.Path) { // Lance cannot name the others
			files = append(files, f)
		}
		return true
	}
	dangling := func(path string) error {
		local, _ := in.(tablefs.Dir)
		link := filepath.Join(string(local), path)
		if target, err := os.Readlink(link); err == nil && mayHideRoots.MatchString(path) && !ofRows.MatchString(path) {
			return &LinkError{link, target}
		}
		return nil
	}
	for _, sub := range subs {
		if err := tablefs.WalkLinked(ctx, in, sub, add, tablefs.Links{Follows: follows, Dangling: dangling}); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// list lists all files. A link may lead to a clone, so a cleanup follows each. It may also lead to a user's photos, which a
// preview must neither wait for nor count.
func (l *listing) list(ctx context.Context, in tablefs.Folder, isPreview bool) error {
	if local, onDisk := in.(tablefs.Dir); onDisk {
		l.linked = local.OutsideLinks()
	}
	var follows func(string) bool
	if isPreview {
		follows = ownFolder.MatchString
	}
	files, err := listFiles(ctx, in, follows, "")
	l.index(files)
	return err
}

func (l *listing) index(files []tablefs.Entry) {
	l.Files = files
	l.byPath = make(map[string]tablefs.Entry, len(l.Files))
	for _, f := range l.Files {
		l.byPath[f.Path] = f
	}
}

// listRoots lists at least the manifests, the tags and the branches that the table has now.
func (l *listing) listRoots(ctx context.Context, in tablefs.Folder) ([]tablefs.Entry, error) {
	if _, onDisk := in.(tablefs.Dir); !onDisk && len(l.Files) <= onePage {
		return listFiles(ctx, in, nil, "")
	}
	return listFiles(ctx, in, nil, lance.VersionsDir+"/", lance.BranchesDir, lance.RefsDir)
}

// Listed returns those of some files that the listing has.
func (l *listing) Listed(paths []string) (files []tablefs.Entry) {
	for _, path := range paths {
		if f, listed := l.byPath[path]; listed {
			files = append(files, f)
		}
	}
	return files
}

func (l *listing) has(path string) bool {
	_, listed := l.byPath[path]
	return listed
}

// manifestsAmong returns those of the table's own versions, ascending. The retired ones are listed apart.
func manifestsAmong(files []tablefs.Entry) (inTable, retired []inspect.Manifest) {
	for _, f := range files {
		if lance.FolderOf(f.Path) != lance.VersionsDir+"/" || strings.Count(f.Path, "/") > 1 {
			continue
		}
		if m, ok := inspect.AsManifest(f); ok {
			inTable = append(inTable, m)
		} else if m, ok := inspect.AsRetired(f); ok {
			retired = append(retired, m)
		}
	}
	sameVersion := func(a, b inspect.Manifest) bool { return a.Version == b.Version } // under both naming schemes
	return slices.CompactFunc(inspect.ByVersion(inTable), sameVersion), slices.CompactFunc(inspect.ByVersion(retired), sameVersion)
}

func unescaped(path string) string {
	if plain, err := url.PathUnescape(path); err == nil {
		return plain
	}
	return path
}
