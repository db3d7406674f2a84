//go:build programs

package release

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/state/journal"
	running "github.com/lancemaster/lancemaster/internal/test/programs"
	"github.com/lancemaster/lancemaster/internal/test/pylance"
)

// rolling is a cluster of three masters whose programs are replaced one by one.
type rolling struct {
	t        *testing.T
	old      build // its command line makes the calls
	dir      string
	api      []string
	flags    [][]string
	masters  []*running.Process
	requests map[string]int // the job of each request id
}

func startRolling(t *testing.T, b build) *rolling {
	t.Helper()
	ports := running.FreeAddresses(t, 9)
	r := &rolling{t: t, old: b, dir: t.TempDir(), api: ports[:3], requests: map[string]int{}}
	for i := range 3 {
		id := "m" + strconv.Itoa(i)
		r.flags = append(r.flags, []string{
			"serve", "--node-id", id, "--data-dir", filepath.Join(r.dir, id), "--http-listen", ports[i], "--raft-listen", ports[3+i],
			"--report-listen", ports[6+i], "--cluster-members", fmt.Sprintf("m0=%s,m1=%s,m2=%s", ports[3], ports[4], ports[5]),
		})
		r.masters = append(r.masters, b.start(t, nil, r.flags[i]...))
	}
	r.settled()
	return r
}

func (r *rolling) all() []string { return []string{"LANCEMASTER_ADDR=" + strings.Join(r.api, ",")} }

func (r *rolling) at(i int) []string { return []string{"LANCEMASTER_ADDR=" + r.api[i]} }

type rollingStatus struct {
	Node struct {
		ID    string `json:"node_id"`
		Level int    `json:"feature_level"`
	}
	Tolerated int `json:"failures_tolerated"`
}

// settled waits until the cluster may lose a master, and returns what the leader says.
func (r *rolling) settled() (status rollingStatus) {
	r.t.Helper()
	running.Eventually(r.t, patience, func() string {
		r.old.await(r.t, r.all(), "cluster", "status")
		if r.old.decode(r.t, r.all(), &status, "cluster", "status"); status.Tolerated != 1 {
			return fmt.Sprintf("%+v", status)
		}
		return ""
	})
	return status
}

func (r *rolling) replace(i int, b build) {
	r.t.Helper()
	r.masters[i].Terminate()
	r.masters[i] = b.start(r.t, nil, r.flags[i]...)
	r.old.await(r.t, r.at(i), "settings", "list")
	r.settled()
}

func (r *rolling) lead(i int) {
	r.t.Helper()
	id := "m" + strconv.Itoa(i)
	running.Eventually(r.t, patience, func() string {
		if r.settled().Node.ID == id {
			return ""
		}
		return r.old.try(r.t, r.all(), "cluster", "transfer-leader", id).String()
	})
}

// submit has the old command line ask for an index, with the index's name as the request id.
func (r *rolling) submit(env []string, name string) int {
	r.t.Helper()
	var answer struct {
		Job struct {
			ID int `json:"job_id"`
		}
	}
	r.old.decode(r.t, env, &answer, "index", "create", "lake/items", "id", "--type", "btree", "--name", name, "--request-id", name)
	return answer.Job.ID
}

// works builds an index through one master, and repeats every earlier request through it.
func (r *rolling) works(name string, through int) {
	r.t.Helper()
	r.requests[name] = r.submit(r.at(through), name)
	r.old.must(r.t, r.all(), "job", "wait", strconv.Itoa(r.requests[name]))
	for request, id := range r.requests {
		if again := r.submit(r.at(through), request); again != id {
			r.t.Fatalf("at %s, the request %s made job %d after job %d", name, request, again, id)
		}
	}
}

// agree waits until all masters have the same jobs, whatever their programs.
func (r *rolling) agree() {
	r.t.Helper()
	running.Eventually(r.t, patience, func() string {
		var lists []string
		for i := range r.api {
			lists = append(lists, r.old.must(r.t, r.at(i), "job", "list", "--stale", "-o", "json"))
		}
		if len(slices.Compact(lists)) > 1 {
			return strings.Join(lists, "\n")
		}
		return ""
	})
}

const (
	preamble = `import lance, os, pyarrow as pa, sys
os.environ.update(pair.split("=", 1) for pair in sys.argv[2:])
`
	appendRows  = `lance.write_dataset(pa.table({"id": range(500)}), sys.argv[1], mode="append")`
	listIndexes = `table = lance.dataset(sys.argv[1])
assert table.count_rows("id = 7") == table.count_rows() // 500
print(table.version, *sorted(i.name for i in table.describe_indices()))`
	describeRows = `table = lance.dataset(sys.argv[1])
unindexed = table.stats.index_stats("id_idx")["num_unindexed_rows"]
print(f"{table.count_rows()} rows, {unindexed} unindexed, {table.count_rows('id = 7')} found")`
)

// The old worker and the old command line serve throughout, with every mix of masters and a leader of either release.
func TestProgramsRollingUpgrade(t *testing.T) {
	t.Parallel()
	const old, oldLevel = previous, 7
	r := startRolling(t, old)
	s3 := running.LaunchS3(t)
	lance := func(script, table string) string {
		return strings.TrimSpace(string(pylance.Run(t, append([]string{"-c", preamble + script, s3.Bucket + "/" + table + ".lance"}, s3.Env()...)...)))
	}
	lance(appendRows, "items")
	lance(appendRows, "kept")
	old.must(t, r.all(), "settings", "set", "admission.enabled=true", "admission.nullable_columns=allow", "backend.heartbeat_interval=1s")
	old.must(t, r.all(), append([]string{"catalog", "create", "lake", s3.Bucket}, s3.Options()...)...)
	worker := []string{"worker", "--port", "0", "--heartbeat-port", "0", "--grace", "2s"}
	oldWorker := old.start(t, r.all(), append(worker, old.python(t))...)
	r.lead(0)
	r.works("all_old", 1)

	r.replace(1, today)
	r.works("old_leader", 1)
	r.replace(2, today)
	r.lead(2)
	r.works("new_leader", 0)
	r.agree()
	if level := r.settled().Node.Level; level != oldLevel {
		t.Fatalf("the feature level is %d beside an old master", level)
	}

	r.replace(2, old) // the way back, over what the new program has written
	r.lead(2)
	r.works("gone_back", 1)
	r.agree()

	old.must(t, r.all(), "settings", "set", "dispatch.paused=true")
	waiting := r.submit(r.all(), "waited")
	r.replace(2, today)
	r.replace(0, today)
	running.Eventually(t, patience, func() string {
		if r.settled().Node.Level != int(journal.MaxLevel) {
			return "the feature level has not risen"
		}
		return ""
	})
	old.must(t, r.all(), "settings", "reset", "dispatch.paused")
	old.must(t, r.all(), "job", "wait", strconv.Itoa(waiting))
	r.works("all_new", 0)

	old.must(t, r.all(), "keep", "lake/kept", "--index", "id:btree")
	running.Eventually(t, patience, func() string {
		if out := old.must(t, r.all(), "job", "list", "--table", "lake/kept", "--state", "committed"); !strings.Contains(out, "id_idx") {
			return "the old worker has not built the rule's index: " + out
		}
		return ""
	})
	lance(appendRows, "kept")
	lance(appendRows, "kept")
	for _, job := range []string{"optimize", "compact"} {
		old.must(t, r.all(), "table", job, "lake/kept", "--wait")
	}
	if got := lance(describeRows, "kept"); got != "1500 rows, 0 unindexed, 3 found" {
		t.Errorf("after the old worker's maintenance the table has %s", got)
	}
	oldWorker.Terminate()
	today.start(t, r.all(), append(worker, today.python(t))...)
	r.works("new_worker", 1)
	r.agree()

	// One version for the rows, and one for each index: none was built twice.
	if got, want := lance(listIndexes, "items"), "8 all_new all_old gone_back new_leader new_worker old_leader waited"; got != want {
		t.Errorf("the table has the version and the indexes %s, want %s", got, want)
	}
}
