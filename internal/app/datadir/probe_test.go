package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestProbeNamesWhatAFileSystemLacks(t *testing.T) {
	top := t.TempDir()
	dir := filepath.Join(top, "not", "yet")
	if err := Probe(dir); err != nil {
		t.Errorf("an ordinary disk is refused: %v", err)
	}
	for i, need := range needs {
		for answer, refused := range map[syscall.Errno]bool{syscall.ENODEV: true, syscall.ENOLCK: true, syscall.ENOSPC: false} {
			needs[i].try = func(*os.File) error { return answer }
			err := Probe(dir)
			needs[i] = need
			if errors.Is(err, answer) != refused || refused && !strings.Contains(err.Error(), need.what) {
				t.Errorf("if it cannot %s for %q: got %v", need.what, answer, err)
			}
		}
	}
	if left, err := os.ReadDir(top); err != nil || len(left) > 0 {
		t.Errorf("it has left %v, %v", left, err)
	}
}

// A pipe answers a mapping as a file on FUSE with direct_io does.
func TestTheTrialOfAMappingCanFail(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	if tryMapping(r) == nil {
		t.Error("a pipe was mapped")
	}
}
