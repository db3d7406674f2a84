package datadir

import (
	"encoding/json"
	"io/fs"
	"os"
	"path"
)

// stamped is the content of the identity file. It has the birth time of that very file, which a rename or a chown keeps and
// a copy does not. So a directory that tar, cp or rsync has brought back is told from its original.
type stamped struct {
	Identity
	Born int64 `json:"born,omitempty"` // in nanoseconds; 0: the file system or the release keeps none
}

// IsCopy reports whether a directory's files are known not to be those that its master wrote.
func IsCopy(dir fs.FS) bool {
	var id stamped
	raw, err := fs.ReadFile(dir, IdentityFile)
	if err != nil || json.Unmarshal(raw, &id) != nil {
		return false // no master starts on it
	}
	if id.Born != 0 {
		born, _ := fileTimes(dir, IdentityFile)
		return born != id.Born
	}
	// Each start writes the log, so only a copy of it can be younger than its last write.
	born, modified := fileTimes(dir, path.Join(RaftDir, "raft.db"))
	return born > modified
}

// fileTimes returns nanoseconds, or 0 for what is not known.
func fileTimes(dir fs.FS, name string) (born, modified int64) {
	opened, err := dir.Open(name)
	if err != nil {
		return 0, 0
	}
	defer opened.Close()
	f, onDisk := opened.(*os.File)
	info, err := opened.Stat()
	if !onDisk || err != nil {
		return 0, 0
	}
	return birthTime(f), info.ModTime().UnixNano()
}

// restamp has a copy that we have just made count as its source does.
func restamp(from fs.FS, to string) error {
	id, err := Read(to)
	if err != nil {
		return nil //nolint:nilerr // the start makes a missing identity, and reports a damaged one
	}
	id.Copied = id.Copied || IsCopy(from)
	return Write(to, id)
}
