package datadir

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/test/await"
)

// start opens a directory as a master does, and reports whether it counts as a copy.
func start(t *testing.T, dir string) bool {
	t.Helper()
	id, err := Open(dir, "m1")
	id.Copied = id.Copied || IsCopy(os.DirFS(dir))
	if err := errors.Join(err, Write(dir, id)); err != nil {
		t.Fatal(err)
	}
	born, _ := fileTimes(os.DirFS(dir), IdentityFile)
	if born == 0 {
		t.Skip("the file system keeps no birth times")
	}
	await.Until(t, time.Minute, "a tick of the clock that stamps files", func() bool {
		now, _ := fileTimes(os.DirFS(t.TempDir()), ".")
		return now > born
	})
	return id.Copied
}

func TestACopyIsToldFromItsOriginal(t *testing.T) {
	const unstamped = `echo '{"node_id":"m1","instance_id":"i"}' >data/node.json; mkdir data/raft; echo log >data/raft/raft.db; `
	for name, c := range map[string]struct {
		script string
		copied bool
	}{
		"untouched":                   {`true`, false},
		"renamed":                     {`mv data away; mv away data`, false},
		"given new rights and times":  {`chmod -R g+r data; touch data/*`, false},
		"backed up with hard links":   {`cp -al data linked`, false},
		"of an earlier release":       {unstamped, false},
		"replaced by its backup":      {`rm -r data; mv backup data`, true},
		"overwritten in place":        {`cp -a backup/. data`, true},
		"unpacked":                    {`tar cf all.tar data; rm -r data; tar xf all.tar`, true},
		"of an earlier one, unpacked": {unstamped + `tar cf all.tar --mtime=yesterday data; rm -r data; tar xf all.tar`, true},
	} {
		t.Run(name, func(t *testing.T) {
			top, ours := t.TempDir(), t.TempDir()
			data := filepath.Join(top, "data")
			if err := Make(data); err != nil {
				t.Fatal(err)
			}
			start(t, data)
			err := os.CopyFS(filepath.Join(top, "backup"), os.DirFS(data))
			start(t, data)
			script := exec.CommandContext(t.Context(), "sh", "-ec", c.script)
			script.Dir = top
			if err := errors.Join(err, script.Run(), Copy(os.DirFS(data), ours)); err != nil {
				t.Fatal(err)
			}

			got := [3]bool{start(t, data), start(t, data), start(t, ours)}

			if got != [3]bool{c.copied, c.copied, c.copied} {
				t.Errorf("at its first start, at its second, and after our own Copy it is a copy: %v, want %t", got, c.copied)
			}
		})
	}
}
