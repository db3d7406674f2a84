//go:build programs

// The tests with this tag run the programs of the previous release, which make releases builds. Their names begin with TestPrograms.

package release

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	running "github.com/lancemaster/lancemaster/internal/test/programs"
)

func TestMain(m *testing.M) { os.Exit(running.Main(m)) }

// build is the programs of one release, or those of today.
type build string

const (
	previous build = "releases/" + previousRelease
	today    build = "."
)

// patience bounds a wait that takes seconds on an idle machine.
const patience = 2 * time.Minute

// path returns where lancemaster or lanceworker-stub is.
func (b build) path(t *testing.T, program string) string {
	t.Helper()
	return running.Path(t, filepath.Join(string(b), program))
}

// python returns the flag that names a Python with the build's own pylance, since its worker writes with no other.
func (b build) python(t *testing.T) string {
	t.Helper()
	if b == today {
		return "--python=" + os.Getenv("LANCEMASTER_PYTHON")
	}
	return "--python=" + b.path(t, "python/bin/python3")
}

// start runs lancemaster beside the test.
func (b build) start(t *testing.T, env []string, args ...string) *running.Process {
	t.Helper()
	return running.Launch(t, string(b)+" "+args[0], env, b.path(t, "lancemaster"), args...)
}

// try runs lancemaster to its end.
func (b build) try(t *testing.T, env []string, args ...string) running.Ran {
	t.Helper()
	return running.Run(t, env, b.path(t, "lancemaster"), args...)
}

// must runs lancemaster, which must succeed, and returns its output.
func (b build) must(t *testing.T, env []string, args ...string) string {
	t.Helper()
	ran := b.try(t, env, args...)
	if ran.Code != 0 {
		t.Fatalf("%s %q: %s", b, args, ran)
	}
	return ran.Stdout
}

// decode runs lancemaster with -o json, and reads its output.
func (b build) decode(t *testing.T, env []string, into any, args ...string) {
	t.Helper()
	check(t, json.Unmarshal([]byte(b.must(t, env, append(args, "-o", "json")...)), into))
}

// await runs lancemaster until it succeeds.
func (b build) await(t *testing.T, env []string, args ...string) {
	t.Helper()
	running.Eventually(t, patience, func() string {
		if ran := b.try(t, env, args...); ran.Code != 0 {
			return ran.String()
		}
		return ""
	})
}
