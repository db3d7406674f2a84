//go:build unix

package cli

import (
	"bytes"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/output"
)

// Ctrl-C ends a wait, which says how to go on.
func TestWaitIsInterrupted(t *testing.T) {
	s := newSession(t)
	s.lancemaster(t, "catalog", "create", "lake")
	s.lancemaster(t, words("index drop s3://lake/items.lance x --catalog lake --dataset-version 7")...)
	// The wait has begun when it says where the job is.
	errs := &onLines{steps: []func() error{func() error { return syscall.Kill(os.Getpid(), syscall.SIGINT) }}}
	status := Run(t.Context(), []string{"job", "wait", "1"}, []string{"LANCEMASTER_ADDR=" + s.addr}, output.Streams{In: strings.NewReader(""), Out: &bytes.Buffer{}, Err: errs})
	if status != exit.Failed || !strings.Contains(errs.String(), "the wait was ended; job 1 goes on") || !strings.Contains(errs.String(), "lancemaster job wait 1") {
		t.Errorf("exit %d\n%s", status, errs.String())
	}
}
