package watch

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// lanceLibrary matches the native library of a client in the memory map of a process.
var lanceLibrary = regexp.MustCompile(`/(_|lib)?lance[^/\n]*\.(so|node)\b`)

// leakFinder searches all processes, since a daemon is no longer our descendant.
type leakFinder struct {
	guard *guard
	// misses counts how often a process was not the application's. Once proves nothing, as it may have been about to start it.
	misses map[int]int
}

func newLeakFinder(g *guard) *leakFinder { return &leakFinder{guard: g} }

// find returns a process of the application whose plans leak, or nil. It cannot see one that we may not inspect.
func (f *leakFinder) find() *leak {
	entries, _ := os.ReadDir("/proc")
	before := f.misses
	f.misses = map[int]int{}
	orders := f.guard.orders()
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		var env []string
		if before[pid] < 2 {
			env = strings.Split(process(pid).read("environ"), "\x00")
		}
		if !slices.Contains(env, orders) {
			f.misses[pid] = before[pid] + 1
		} else if found := f.leakOf(process(pid), env); found != nil {
			return found
		}
	}
	return nil
}

func (f *leakFinder) leakOf(p process, env []string) *leak {
	stderr, err := os.Stat(p.path("fd/2"))
	if err != nil || identity(stderr) == f.guard.Stream || stderr.Mode()&os.ModeCharDevice != 0 { // a terminal or /dev/null stores nothing
		return nil
	}
	hasOurSetting := slices.ContainsFunc(f.guard.Variables, func(v variable) bool { return lookup(env, v.Name) == v.Ours })
	// A hook opens the report before the library is loaded, and a process that ends loses its memory before its files. So the
	// files tell the truth only if the library is there both before and after they are read.
	if !hasOurSetting || !p.hasLance() || p.hasOpen(f.guard.Report) || !p.hasLance() {
		return nil
	}
	target, _ := os.Readlink(p.path("fd/2"))
	if !stderr.Mode().IsRegular() {
		target = "another program"
	}
	return &leak{pid: int(p), program: strings.TrimSpace(p.read("comm")), target: target}
}

// process is the id of one that may end at any time. All that is read of it is then empty.
type process int

func (p process) path(file string) string { return fmt.Sprintf("/proc/%d/%s", p, file) }

func (p process) read(file string) string {
	text, _ := os.ReadFile(p.path(file))
	return string(text)
}

func (p process) hasLance() bool { return lanceLibrary.MatchString(p.read("maps")) }

func (p process) hasOpen(path string) bool {
	descriptors, _ := os.ReadDir(p.path("fd"))
	return slices.ContainsFunc(descriptors, func(fd os.DirEntry) bool {
		target, _ := os.Readlink(p.path("fd/" + fd.Name()))
		return filepath.Base(target) == filepath.Base(path) // the name is random, and the folder may be behind a link
	})
}
