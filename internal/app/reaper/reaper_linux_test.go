package reaper

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lancemaster/lancemaster/internal/test/await"
	_ "github.com/lancemaster/lancemaster/internal/test/hermetic"
)

// TestMain makes the tests a subreaper, which inherits orphans as process 1 does and needs no privileges.
func TestMain(m *testing.M) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(Around(m.Run))
}

func TestOrphansAreReaped(t *testing.T) {
	// Each orphan ends with its input, which is closed only once its parent is gone.
	input, release, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer input.Close()
	parent := exec.CommandContext(t.Context(), "sh", "-c", `for i in $(seq 50); do cat <&3 >/dev/null 2>&1 & echo $!; done`)
	parent.ExtraFiles = []*os.File{input}
	out, err := parent.Output()
	orphans := strings.Fields(string(out))
	if err := errors.Join(err, release.Close()); err != nil || len(orphans) != 50 {
		t.Fatalf("%d orphans: %v", len(orphans), err)
	}

	for _, pid := range orphans {
		await.Until(t, time.Minute, "the end of the zombie "+pid, func() bool {
			_, err := os.Stat("/proc/" + pid)
			return err != nil
		})
	}
}

func TestOwnChildrenKeepTheirStatus(t *testing.T) {
	var running sync.WaitGroup
	for want := range 40 {
		running.Go(func() {
			if got, err := statusAfterOrphan(t.Context(), want); got != want {
				t.Errorf("got the status %d, want %d: %v", got, want, err)
			}
		})
	}
	running.Wait()
}

// statusAfterOrphan leaves a child a zombie while another one and its orphan end, and only then asks for its status.
func statusAfterOrphan(ctx context.Context, code int) (int, error) {
	child := exec.CommandContext(ctx, "sh", "-c", fmt.Sprint("exit ", code))
	if err := child.Start(); err != nil {
		return -1, err
	}
	if _, err := exec.CommandContext(ctx, "sh", "-c", "sleep 0.05 &").Output(); err != nil {
		return -1, err
	}
	err := child.Wait()
	return child.ProcessState.ExitCode(), err
}
