package datadir

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/lancemaster/lancemaster/internal/lance/discover"
)

// exclusions are the files by which a directory asks tools to leave it out: git reads the first, and tar, restic, borg and
// kopia the second.
var exclusions = map[string]string{
	".gitignore":   "# The journal of lancemaster belongs to this machine.\n*\n",
	"CACHEDIR.TAG": "Signature: 8a477f597d28d172789f06886806bc55\n# The journal of lancemaster belongs to this machine.\n",
}

// Exclude keeps a directory that lies among tables out of their commits and archives. It leaves a file that is there as it is,
// so an empty one turns that off. No other data directory gets them, since its backups are wanted.
func Exclude(dir string) {
	if filepath.Base(dir) != discover.JournalName {
		return
	}
	for name, text := range exclusions {
		path := filepath.Join(dir, name)
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil { // the journal works without it
			continue
		}
		_, err = f.WriteString(text)
		if f.Close() != nil || err != nil {
			_ = os.Remove(path) // the next start tries again
		}
	}
}

// IsExcluded reports whether [Exclude] has been at a directory.
func IsExcluded(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, ".gitignore"))
	return err == nil
}

// ConflictCopy returns a file that a sync tool has left beside the state or the log because two machines wrote them, or nothing.
func ConflictCopy(dir string) string {
	for _, pattern := range []string{"*.db*", RaftDir + "/*.db*"} {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
		for _, name := range names {
			if strings.Contains(strings.ToLower(name), "conflict") {
				return filepath.Join(dir, name)
			}
		}
	}
	return ""
}
