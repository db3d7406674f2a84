//go:build unix

package backup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/state/format1"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

// upgraderEnv makes this test binary convert a directory: "FAULT STEP DIR". At that step it kills itself, or its disk is
// full from then on.
const upgraderEnv = "LANCEMASTER_UPGRADE_VICTIM"

var quiet = slog.New(slog.DiscardHandler)

func init() {
	var fault, dir string
	var left int
	if _, err := fmt.Sscan(os.Getenv(upgraderEnv), &fault, &left, &dir); err != nil {
		return
	}
	step = func(name string) {
		if left--; left != 0 {
			return
		}
		fmt.Println(name)
		if fault == "kill" {
			_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
			select {}
		}
		_ = syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{})
	}
	if err := Upgrade(context.Background(), dir, slog.New(slog.DiscardHandler)); err != nil {
		fmt.Println(err)
	}
	os.Exit(0)
}

// format1Dir is a data directory of the first release with a state, a snapshot and a log.
func format1Dir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	untar := exec.CommandContext(t.Context(), "tar", "xzf", "../../test/release/testdata/0.1.0/files.tar.gz", "-C", dir, "compacted")
	if out, err := untar.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return filepath.Join(dir, "compacted")
}

func TestAConversionSurvivesFaults(t *testing.T) {
	long.Test(t)
	t.Parallel()
	undisturbed := format1Dir(t)
	former := fingerprint(t, undisturbed)
	if err := Upgrade(t.Context(), undisturbed, quiet); err != nil {
		t.Fatal(err)
	}
	want := stateHash(t, undisturbed)
	for _, fault := range []string{"kill", "full"} {
		steps := 0
		for ; ; steps++ {
			dir := format1Dir(t)
			victim := exec.CommandContext(t.Context(), os.Args[0])
			victim.Env = append(os.Environ(), fmt.Sprint(upgraderEnv, "=", fault, " ", steps+1, " ", dir))
			said, _ := victim.Output()
			if len(said) == 0 {
				break
			}
			if strings.Contains(string(said), "left it as it was") && fingerprint(t, dir) != former {
				t.Errorf("%s at %s: the directory has changed", fault, said)
			}
			if err := errors.Join(Settle(dir), Upgrade(t.Context(), dir, quiet), Upgrade(t.Context(), dir, quiet)); err != nil {
				t.Fatalf("%s at %s: %v", fault, said, err)
			}
			kept := aside(t, dir)
			if len(kept) != 1 || fingerprint(t, kept[0]) != former || stateHash(t, dir) != want {
				t.Fatalf("%s at %s: the state is another, or the former content is not kept once: %q", fault, said, kept)
			}
			if old, err := format1.Detect(datadir.Files(kept[0]), lockWait); !old {
				t.Errorf("%s at %s: the kept content has not format 1: %v", fault, said, err)
			}
			wantFiles(t, dir, datadir.LockFile, datadir.IdentityFile, datadir.RaftDir, filepath.Base(kept[0]), datadir.StateFile)
		}
		if steps < 12 {
			t.Errorf("%s was tried at %d steps only", fault, steps)
		}
	}
}

func TestAConversionNeedsRoom(t *testing.T) {
	t.Parallel()
	dir := format1Dir(t)
	former := fingerprint(t, dir)
	err := upgrade(t.Context(), dir, quiet, func(string) (uint64, bool) { return upgradeReserve, true })
	if !strings.Contains(fmt.Sprint(err), "16 MiB are free") || fingerprint(t, dir) != former {
		t.Errorf("the conversion ends with %v, or has changed the directory", err)
	}
}
