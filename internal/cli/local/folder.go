package local

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
)

// Folder is one with tables, on a disk or in an object store, by its locator.
type Folder string

// ParseFolder reads DIR or URI. A folder on a disk must exist.
func (h *Host) ParseFolder(arg string) (Folder, error) {
	arg = h.ExpandHome(arg)
	if arg == "" { // a script's unset variable
		return "", exit.Usagef("the folder is empty; name the one with your tables")
	}
	if strings.HasPrefix(strings.ToLower(strings.TrimSpace(arg)), "s3+ddb:") {
		return "", exit.Usagef("DynamoDB is an option of the catalog here: start lancemaster up with the s3:// URI, and before you make a rule,"+
			" run: lancemaster catalog update local --option %s=TABLE", catalog.OptionDynamoDB)
	}
	locator, err := Locator(arg)
	if err != nil {
		return "", err
	}
	if dir, local := uri.LocalPath(locator); local {
		if info, err := os.Stat(dir); err != nil || !info.IsDir() {
			return "", exit.Usagef("there is no folder %s; name the one with your tables", dir)
		}
	}
	return Folder(locator), nil
}

// String is how people write it.
func (f Folder) String() string {
	if dir, local := uri.LocalPath(string(f)); local {
		return dir
	}
	return string(f)
}

// OnDisk reports whether the folder is on a file system.
func (f Folder) OnDisk() bool { return uri.Scheme(string(f)) == "file" }

// IsTable reports whether the folder looks like one table.
func (f Folder) IsTable() bool {
	dir, local := uri.LocalPath(string(f))
	if !local {
		return strings.HasSuffix(string(f), lance.Suffix)
	}
	return IsFolder(filepath.Join(dir, "_versions")) || IsFolder(filepath.Join(dir, "_transactions")) // damage may have taken either
}

// IsEmptyTable reports whether the folder is named like a table, but has no manifest.
func (f Folder) IsEmptyTable() bool { return discover.IsEmptyFolder(string(f)) }

// NoTables is the error of a command that has found none in the folder.
func (f Folder) NoTables() error {
	failure := exit.With(exit.Failed, "there is no Lance table at or below %s", f)
	if f.IsURL() {
		return failure.Next("check the URL, and what the key may see there")
	}
	if !f.IsEmptyTable() {
		return failure.Next("check the folder")
	}
	advice := discover.EmptyFolderAdvice(string(f))
	failure.Why.Detail += ": " + advice.Detail
	return failure.Next(advice.Action, advice.Command...)
}

// Resolved follows the links in a path.
func (f Folder) Resolved() Folder {
	if dir, local := uri.LocalPath(string(f)); local {
		target, err := filepath.EvalSymlinks(dir)
		if err != nil && discover.WasSetAside(dir) {
			target, err = filepath.EvalSymlinks(filepath.Dir(dir))
			target = filepath.Join(target, filepath.Base(dir))
		}
		if err == nil {
			if locator, err := uri.Normalize(target); err == nil {
				return Folder(locator)
			}
		}
	}
	return f
}

// Has reports whether a table is the folder or lies in it, also by way of a link.
func (f Folder) Has(table Folder) bool {
	return uri.Within(string(table), string(f)) || uri.Within(string(table.Resolved()), string(f.Resolved()))
}

// Parent is false at the top of a disk or a bucket.
func (f Folder) Parent() (Folder, bool) {
	above, err := uri.Normalize(string(f[:strings.LastIndexByte(string(f), '/')]))
	return Folder(above), err == nil && len(above) < len(f)
}

// Locator returns the locator of a folder or an address.
func Locator(address string) (string, error) {
	if !strings.Contains(address, "://") {
		var err error
		if address, err = filepath.Abs(address); err != nil {
			return "", err
		}
	}
	locator, err := uri.Normalize(address)
	if err != nil {
		return "", exit.Usagef("%v", err)
	}
	return locator, nil
}

// IsFolder reports whether a path is a directory.
func IsFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
