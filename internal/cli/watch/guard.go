package watch

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance/planlog"
)

// guardVariable passes the orders to the hooks in the folder guard.
const guardVariable = "PLAN_LOG_GUARD"

// guard keeps plans, which contain filter values, out of any stderr but our stream. LanceDB's logger writes only to stderr, and
// reads its settings once, so only a hook within the process can turn plans off after a redirection. The hooks cover Python and
// Node.js, and warnOfRedirections covers the rest. As JSON, a guard is their orders.
type guard struct {
	Stream    string     `json:"stream"`    // the identity of the stderr that we read
	Variables []variable `json:"variables"` // to put back in a process that has another one
	Report    string     `json:"report"`    // a file to which such a process writes, and which it keeps open

	hooks string // their folder, or empty if there is no place for them
}

// variable is a log setting that we have changed.
type variable struct {
	Name   string  `json:"name"`
	Ours   string  `json:"ours"`
	Before *string `json:"before,omitempty"`
}

// newGuard returns the guard of a stream, for an environment that has the plan log turned on.
func newGuard(stream *os.File, env []string) *guard {
	g := &guard{Variables: []variable{}}
	if info, err := stream.Stat(); err == nil {
		g.Stream = identity(info)
	}
	for _, name := range []string{planlog.Variable, planlog.PylanceVariable} {
		v := variable{Name: name, Ours: lookup(env, name)}
		if before, isSet := os.LookupEnv(name); isSet {
			v.Before = &before
		}
		g.Variables = append(g.Variables, v)
	}
	for _, folder := range hookFolders() {
		if installHooks(folder) == nil && g.createReport(folder) == nil {
			g.hooks = folder
			break
		}
	}
	return g
}

func identity(file os.FileInfo) string {
	status, _ := file.Sys().(*syscall.Stat_t)
	return fmt.Sprintf("%d:%d", uint64(status.Dev), status.Ino) //nolint:unconvert // Dev is signed on macOS.
}

// createReport makes a file that any user may write, since a service may drop its privileges. Only its size is ever read.
func (g *guard) createReport(folder string) error {
	file, err := os.CreateTemp(folder, "report-")
	if err != nil {
		return err
	}
	g.Report = file.Name()
	return errors.Join(file.Chmod(0o622), file.Close())
}

// hasActed reports whether a hook has turned plans off in a process that uses Lance.
func (g *guard) hasActed() bool {
	info, err := os.Stat(g.Report)
	return err == nil && info.Size() > 0
}

// close leaves the hooks, which a daemon needs for the processes that it starts after our end.
func (g *guard) close() { _ = os.Remove(g.Report) }

// orders returns the entry of the environment by which the application's processes are also recognized.
func (g *guard) orders() string {
	text, _ := json.Marshal(g) // it has only strings
	return guardVariable + "=" + string(text)
}

// environment adds the orders and the hooks. Both runtimes start as usual if their hook is gone.
func (g *guard) environment(ctx context.Context, env []string, program string) []string {
	env = append(slices.Clip(env), g.orders())
	if g.hooks == "" {
		return env
	}
	path := g.hooks
	if own := lookup(env, "PYTHONPATH"); own != "" {
		path += ":" + own
	}
	env = append(env, "PYTHONPATH="+path)
	if nodeTakesImport(ctx, program) {
		hook := url.URL{Scheme: "file", Path: filepath.Join(g.hooks, "guard.mjs")}
		script := url.PathEscape(fmt.Sprintf("await import(%q).catch(() => {})", hook.String()))
		env = append(env, "NODE_OPTIONS="+strings.TrimSpace(lookup(env, "NODE_OPTIONS")+" --import=data:text/javascript,"+script))
	}
	return env
}

// nodeTakesImport reports whether the application's Node.js can load the hook. An old one refuses --import, or with it some scripts.
func nodeTakesImport(ctx context.Context, program string) bool {
	const limit = 10 * time.Second
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if filepath.Base(program) != "node" {
		program = "node"
	}
	cmd := exec.CommandContext(ctx, program, "--version") //nolint:gosec // It is the user's own command.
	cmd.WaitDelay = time.Second
	out, _ := cmd.Output() // without a version, the answer is no
	return takesImport(string(out))
}

func takesImport(version string) bool {
	var major, minor int
	_, _ = fmt.Sscanf(version, "v%d.%d", &major, &minor)
	return major > 20 || major == 20 && minor >= 10 || major == 18 && minor >= 19
}

// lookup returns the value that a child gets for a variable, which is the last one.
func lookup(env []string, name string) string {
	for _, entry := range slices.Backward(env) {
		if value, found := strings.CutPrefix(entry, name+"="); found {
			return value
		}
	}
	return ""
}
