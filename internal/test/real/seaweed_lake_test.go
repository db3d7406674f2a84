//go:build real && linux

package real

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// withAPIKey is the option with which lancemaster signs in to the catalog.
const withAPIKey = "--option=rest.header.x-api-key=env:KEY"

// lake is lancemaster beside SeaweedFS. It has no key for the store, and all that it prints is kept for the canary.
type lake struct {
	*seaweed
	cluster   *cluster // nil until launchCluster
	home      string   // also for temporary files
	env       []string // of all programs
	processes []*programs.Process
	outputs   []output

	alsoSearched string // by the canary: a folder of another program, or ""
}

type output struct{ command, text string }

func newLake(t testing.TB, serverFlags ...string) *lake {
	t.Helper()
	l := &lake{seaweed: launchSeaweed(t, serverFlags...), home: t.TempDir()}
	l.env = []string{"HOME=" + l.home, "XDG_STATE_HOME=" + l.home, "XDG_CACHE_HOME=" + l.home, "TMPDIR=" + l.home}
	// A program that misses the vended endpoint would call Amazon.
	outside := decoy(t)
	for _, variable := range []string{"HTTP_PROXY=" + outside, "HTTPS_PROXY=" + outside, "NO_PROXY=127.0.0.1,localhost"} {
		l.env = append(l.env, variable, strings.ToLower(variable))
	}
	return l
}

// launchCluster starts three masters, which have the caller's key for the catalog, and two workers, which do not.
func (l *lake) launchCluster(caller identity) {
	l.t.Helper()
	l.cluster = launchMasters(l.t, slices.Concat(l.env, []string{"KEY=" + caller.apiKey(), "SECRET=" + caller.secret}))
	l.env = append(l.env, l.cluster.env...)
	l.cluster.env = l.env
	l.succeeds("settings", "set", "admission.enabled=true", "backend.heartbeat_interval=500ms", "upkeep.interval=1s")
	l.cluster.launchWorkers()
	for _, p := range slices.Concat(l.cluster.masters[:], l.cluster.workers[:]) {
		l.processes = append(l.processes, p.Process)
	}
}

func (l *lake) command(args ...string) programs.Ran {
	l.t.Helper()
	r := programs.Run(l.t, l.env, programs.Path(l.t, "lancemaster"), args...)
	l.outputs = append(l.outputs, output{strings.Join(args, " "), r.Stdout + r.Stderr})
	return r
}

// succeeds runs a command that must succeed, and returns its standard output.
func (l *lake) succeeds(args ...string) string {
	l.t.Helper()
	r := l.command(args...)
	if r.Code != 0 {
		l.t.Fatalf("%q: %s", args, r)
	}
	return r.Stdout
}

// says runs a command, whose output must have all texts.
func (l *lake) says(command string, texts ...string) {
	l.t.Helper()
	if missing := l.lacks(command, texts); missing != "" {
		l.t.Error(missing)
	}
}

// awaitSays repeats a command until its output has all texts.
func (l *lake) awaitSays(command string, texts ...string) {
	l.t.Helper()
	l.await(func() string { return l.lacks(command, texts) })
}

func (l *lake) lacks(command string, texts []string) string {
	l.t.Helper()
	r := l.command(strings.Fields(command)...)
	for _, text := range texts {
		if !strings.Contains(r.Stdout+r.Stderr, text) {
			return fmt.Sprintf("%s does not say %q: %s", command, text, r)
		}
	}
	return ""
}

// await is programs.Eventually for polls that start a process, and would take the processors from the jobs.
func (l *lake) await(poll func() (missing string)) {
	l.t.Helper()
	var missing string
	await.Poll(time.Second, patience, func() bool {
		missing = poll()
		return missing == ""
	})
	if missing != "" {
		l.t.Fatalf("after %s: %s", patience, missing)
	}
}

// submit starts a job, and returns its number.
func (l *lake) submit(args ...string) string {
	l.t.Helper()
	answer := l.succeeds(append(args, "-o", "json")...)
	submitted := decoded[api.Submitted](l.t, answer)
	if submitted.Job == nil {
		l.t.Fatalf("%q has started no job: %s", args, answer)
	}
	return fmt.Sprint(submitted.Job.ID)
}

func (l *lake) job(id string) api.Job {
	l.t.Helper()
	return decoded[api.Job](l.t, l.succeeds("job", "show", id, "-o", "json"))
}

// awaitJob waits for the end of a job.
func (l *lake) awaitJob(id string) (j api.Job) {
	l.t.Helper()
	l.await(func() string {
		if j = l.job(id); j.Result == nil {
			return l.succeeds("job", "explain", id)
		}
		return ""
	})
	return j
}

// awaitIndexed waits until indexes cover all rows of a table, and queries use them.
func (l *lake) awaitIndexed(tb *table, indexes ...string) {
	l.t.Helper()
	for _, index := range indexes {
		l.await(func() string {
			if found := tb.look(index); found.Covered != found.Rows || !found.Used || found.Results == 0 {
				return fmt.Sprintf("%s is %+v: %s", index, found, l.command("table", "show", tb.name))
			}
			return ""
		})
	}
}
