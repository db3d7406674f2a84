// Package pylance runs Python scripts for tests that compare with Lance itself.
package pylance

import (
	"bytes"
	"cmp"
	"os"
	"os/exec"
	"testing"

	_ "github.com/lancemaster/lancemaster/internal/test/hermetic" // for the tests that use this package
)

// Run runs the Python that LANCEMASTER_PYTHON names, and returns its output. If that has no pylance the test is skipped,
// or fails if LANCEMASTER_NEED_PYLANCE is set, as make test does.
func Run(t testing.TB, args ...string) []byte {
	t.Helper()
	python := cmp.Or(os.Getenv("LANCEMASTER_PYTHON"), "python3")
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), python, append([]string{"-B"}, args...)...) //nolint:gosec // the developer names it
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err == nil {
		return out
	}
	if os.Getenv("LANCEMASTER_NEED_PYLANCE") == "" && exec.CommandContext(t.Context(), python, "-c", "import lance").Run() != nil { //nolint:gosec // as above
		t.Skipf("%s has no pylance; make pylance installs it", python)
	}
	t.Fatalf("%s: %v\n%s", args[0], err, &stderr)
	return nil
}
