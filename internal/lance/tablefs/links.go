package tablefs

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// Links returns the subfolders of a dataset that are symbolic links.
func (d Dir) Links() (subs []string) {
	for _, sub := range []string{lance.DataDir, lance.DeletionsDir, lance.IndicesDir, lance.ManagedBlobsDir, lance.TransactionsDir, lance.VersionsDir + "/", lance.BranchesDir} {
		if info, err := os.Lstat(filepath.Join(string(d), sub)); err == nil && info.Mode()&fs.ModeSymlink != 0 {
			subs = append(subs, sub)
		}
	}
	return subs
}

// OutsideLinks returns the folders of rows and indexes that are links to a place outside of the dataset.
func (d Dir) OutsideLinks() (subs []string) {
	own, _ := filepath.EvalSymlinks(string(d)) // without it, every link leads outside
	for _, sub := range d.Links() {
		target, err := filepath.EvalSymlinks(filepath.Join(string(d), sub))
		inside := err == nil && own != "" && strings.HasPrefix(target, own+string(filepath.Separator))
		if !inside && (lance.Rewritable(sub) || sub == lance.DeletionsDir || sub == lance.ManagedBlobsDir) {
			subs = append(subs, sub)
		}
	}
	return subs
}

// LinkedFolders returns where the links of a dataset lead, and whether it has any. One may lead nowhere yet.
func LinkedFolders(in Folder) (targets []string, linked bool) {
	local, onDisk := in.(Dir)
	if !onDisk {
		return nil, false
	}
	subs := local.Links()
	for _, sub := range subs {
		if target, err := filepath.EvalSymlinks(filepath.Join(string(local), sub)); err == nil {
			targets = append(targets, target)
		}
	}
	return targets, len(subs) > 0
}

// diskTime bounds the following of links, on a disk that may hang.
const diskTime = 15 * time.Second

// RealLocator follows all links. It is empty for what is not there, or not local.
func RealLocator(ctx context.Context, locator string) string {
	path, local := uri.LocalPath(locator)
	if !local {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, diskTime)
	defer cancel()
	done := make(chan string, 1)
	go func() {
		path, _ := filepath.EvalSymlinks(path) // empty if it fails
		actual, _ := uri.Normalize("file://" + uri.EscapePath(path))
		done <- actual
	}()
	select {
	case actual := <-done:
		return actual
	case <-ctx.Done():
		return ""
	}
}
