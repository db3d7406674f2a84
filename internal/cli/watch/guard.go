package watch

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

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
	return fmt.Sprintf("%d:%d", unsigned(status.Dev), status.Ino)
}

// unsigned converts the number of a device, which is signed on macOS.
func unsigned[T int32 | uint64](device T) uint64 { return uint64(device) }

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

// environment adds the orders and the hooks.
func (g *guard) environment(env, argv []string) []string {
	env = append(slices.Clip(env), g.orders())
	if g.hooks == "" {
		return env
	}
	path := g.hooks
	if own := lookup(env, "PYTHONPATH"); own != "" {
		path += ":" + own
	}
	env = append(env, "PYTHONPATH="+path)
	if g.suitsNode(env, argv) {
		hook := strconv.Quote(filepath.Join(g.hooks, "guard.cjs"))
		env = append(env, "NODE_OPTIONS="+strings.TrimSpace(lookup(env, "NODE_OPTIONS")+" --require "+hook))
	}
	return env
}

// suitsNode reports whether Node.js is sure to find its hook, since it does not start otherwise. The temporary folder is cleaned
// while services run, and the permission model hides all files that it is not told of.
func (g *guard) suitsNode(env, argv []string) bool {
	isRestricted := strings.Contains(strings.Join(argv, " ")+lookup(env, "NODE_OPTIONS"), "-permission")
	return g.hooks != temporaryHooks() && !isRestricted && strconv.CanBackquote(g.hooks)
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
