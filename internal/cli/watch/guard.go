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

// guard keeps plans, which contain filter values, out of any stderr but our stream. LanceDB's logger writes only to stderr, so
// no process inherits the plan log: a hook within it switches plans on, once it is sure of its stderr. There are hooks for Python
// and Node.js. As JSON, a guard is their orders.
type guard struct {
	Stream    string              `json:"stream"`    // the identity of the stderr that we read
	Variables map[string]variable `json:"variables"` // by name
	Report    string              `json:"report"`    // a file to which a process writes whose plans do not reach us
	Program   string              `json:"program"`   // ours, to start a filter with

	hooks string // their folder, or empty if there is no place for them
}

// variable is a log setting that a hook changes while the library is loaded.
type variable struct {
	Ours   string  `json:"ours"`
	Before *string `json:"before,omitempty"`
}

// newGuard returns the guard of a stream. It leaves a setting alone by which the user asks for plans.
func newGuard(stream *os.File) *guard {
	g := &guard{Variables: map[string]variable{}}
	g.Program, _ = os.Executable() // without it, a redirected stderr is discarded
	if info, err := stream.Stat(); err == nil {
		g.Stream = identity(info)
	}
	withPlans := planlog.Environment(os.Environ())
	for _, name := range []string{planlog.Variable, planlog.PylanceVariable} {
		v := variable{Ours: lookup(withPlans, name)}
		before, isSet := os.LookupEnv(name)
		if isSet {
			v.Before = &before
		}
		if v.Ours != before && !planlog.AsksForPlans([]string{name + "=" + before}) {
			g.Variables[name] = v
		}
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

// hasActed reports whether a process that uses Lance has redirected its stderr.
func (g *guard) hasActed() bool {
	info, err := os.Stat(g.Report)
	return err == nil && info.Size() > 0
}

// close leaves the hooks, which a daemon needs for the processes that it starts after our end.
func (g *guard) close() { _ = os.Remove(g.Report) }

// environment adds the orders and the hooks.
func (g *guard) environment(env, argv []string) []string {
	orders, _ := json.Marshal(g) // it has only strings
	env = append(slices.Clip(env), guardVariable+"="+string(orders))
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
