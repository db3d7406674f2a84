package cli

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// folder is one with tables, on a disk or in an object store, by its locator.
type folder string

// folderArg reads DIR or URI. A folder on a disk must exist.
func (a *cli) folderArg(arg string) (folder, error) {
	arg = a.expandHome(arg)
	if arg == "" { // a script's unset variable
		return "", usagef("the folder is empty; name the one with your tables")
	}
	if strings.HasPrefix(strings.ToLower(strings.TrimSpace(arg)), "s3+ddb:") {
		return "", usagef("DynamoDB is an option of the catalog here: start lancemaster up with the s3:// URI, and before you make a rule,"+
			" run: lancemaster catalog update local --option %s=TABLE", catalog.OptionDynamoDB)
	}
	locator, err := scanLocator(arg)
	if err != nil {
		return "", err
	}
	if dir, local := uri.LocalPath(locator); local {
		if info, err := os.Stat(dir); err != nil || !info.IsDir() {
			return "", usagef("there is no folder %s; name the one with your tables", dir)
		}
	}
	return folder(locator), nil
}

// String is how people write it.
func (f folder) String() string {
	if dir, local := uri.LocalPath(string(f)); local {
		return dir
	}
	return string(f)
}

func (f folder) onDisk() bool { return uri.Scheme(string(f)) == "file" }

func (f folder) isTable() bool {
	dir, local := uri.LocalPath(string(f))
	if !local {
		return strings.HasSuffix(string(f), lance.Suffix)
	}
	return isFolder(filepath.Join(dir, "_versions")) || isFolder(filepath.Join(dir, "_transactions")) // damage may have taken either
}

// isEmptyTable reports whether the folder is named like a table, but has no manifest.
func (f folder) isEmptyTable() bool { return lance.IsEmptyFolder(string(f)) }

func (f folder) emptyTableError() error {
	return &statusError{status: exitFailed, message: "there is no Lance table at or below " + f.String(), next: lance.EmptyFolderAdvice(string(f)).Line()}
}

// resolved follows the links in a path.
func (f folder) resolved() folder {
	if dir, local := uri.LocalPath(string(f)); local {
		target, err := filepath.EvalSymlinks(dir)
		if err != nil && lance.WasSetAside(dir) {
			target, err = filepath.EvalSymlinks(filepath.Dir(dir))
			target = filepath.Join(target, filepath.Base(dir))
		}
		if err == nil {
			if locator, err := uri.Normalize(target); err == nil {
				return folder(locator)
			}
		}
	}
	return f
}

// has reports whether a table is the folder or lies in it, also by way of a link.
func (f folder) has(table folder) bool {
	return uri.Within(string(table), string(f)) || uri.Within(string(table.resolved()), string(f.resolved()))
}

// parent is false at the top of a disk or a bucket.
func (f folder) parent() (folder, bool) {
	above, err := uri.Normalize(string(f[:strings.LastIndexByte(string(f), '/')]))
	return folder(above), err == nil && len(above) < len(f)
}
