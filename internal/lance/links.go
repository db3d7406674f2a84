package lance

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// links returns the subfolders of a dataset that are symbolic links.
func (d dir) links() (subs []string) {
	for _, sub := range []string{dataDir, deletionsDir, indicesDir, managedBlobsDir, transactionsDir, versionsDir + "/", branchesDir} {
		if info, err := os.Lstat(filepath.Join(string(d), sub)); err == nil && info.Mode()&fs.ModeSymlink != 0 {
			subs = append(subs, sub)
		}
	}
	return subs
}

// outsideLinks returns the folders of rows and indexes that are links to a place outside of the dataset.
func (d dir) outsideLinks() (subs []string) {
	own, _ := filepath.EvalSymlinks(string(d)) // without it, every link leads outside
	for _, sub := range d.links() {
		target, err := filepath.EvalSymlinks(filepath.Join(string(d), sub))
		inside := err == nil && own != "" && strings.HasPrefix(target, own+string(filepath.Separator))
		if !inside && (rewritable(sub) || sub == deletionsDir) {
			subs = append(subs, sub)
		}
	}
	return subs
}

// linkedFolders returns where the links of a dataset lead, and whether it has any. One may lead nowhere yet.
func linkedFolders(in folder) (targets []string, linked bool) {
	local, onDisk := in.(dir)
	if !onDisk {
		return nil, false
	}
	subs := local.links()
	for _, sub := range subs {
		if target, err := filepath.EvalSymlinks(filepath.Join(string(local), sub)); err == nil {
			targets = append(targets, target)
		}
	}
	return targets, len(subs) > 0
}

// checkUnshared fails if another table links to a folder of this one, as a copy by `cp -r` does if that is a link itself.
// The engine's safety/links.py looks for the signs of a table that is not known here.
func checkUnshared(in folder, locator string, others []Clone) error {
	local, onDisk := in.(dir)
	for _, other := range others {
		if !onDisk || len(other.links) == 0 || other.Locator == locator {
			continue
		}
		for _, sub := range []string{dataDir, deletionsDir, indicesDir, managedBlobsDir} {
			if own, err := filepath.EvalSymlinks(filepath.Join(string(local), sub)); err == nil && slices.Contains(other.links, own) {
				return fmt.Errorf("the table %s uses the folder %s too, through a link; give each table its own copy of that folder", quote(other.Locator), quote(own))
			}
		}
	}
	return nil
}
