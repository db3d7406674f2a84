//go:build programs

package release

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	running "github.com/lancemaster/lancemaster/internal/test/programs"
)

func statusOf(t *testing.T, url string) int {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	check(t, err)
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	check(t, err)
	defer response.Body.Close()
	return response.StatusCode
}

// onlyProbes checks that a port serves health and metrics, and nothing that came later.
func onlyProbes(t *testing.T, address string) {
	t.Helper()
	for path, want := range map[string]int{
		"/livez": 200, "/readyz": 200, "/metrics": 200, "/jobs": 404, "/api/v1/jobs": 404, "/api/v1/openapi.json": 404, "/v1/namespace/$/list": 404,
	} {
		if got := statusOf(t, "http://"+address+path); got != want {
			t.Errorf("%s answers %d, want %d", path, got, want)
		}
	}
}

// The first release writes a file with all its keys. Today's master starts with it, and with the file that it shows for it.
func TestProgramsFirstConfiguration(t *testing.T) {
	t.Parallel()
	at, file := running.FreeAddresses(t, 4), filepath.Join(t.TempDir(), "config.yaml")
	env := []string{"LANCEMASTER_ADDR=" + at[0]}
	text := first.must(t, nil, "config", "show", "--data-dir", filepath.Join(t.TempDir(), "data"),
		"--admin-listen", at[0], "--http-listen", at[1], "--raft-listen", at[2], "--report-listen", at[3])
	for range 2 {
		check(t, os.WriteFile(file, []byte(text), 0o600))
		master := today.start(t, nil, "serve", "--config", file)
		master.ExpectLine("msg=started .* admin=" + at[0])
		first.await(t, env, "settings", "list")
		second.must(t, env, "settings", "list")
		today.must(t, env, "settings", "list")
		onlyProbes(t, at[1])
		master.Terminate()
		text = today.must(t, nil, "config", "show", "--config", file)
	}
}

// One script runs against the first release's dev, and then against today's on the same folder.
func TestProgramsDev(t *testing.T) {
	t.Parallel()
	table, err := filepath.Abs("../../../testdata/lance/typed.lance")
	check(t, err)
	dev := []string{"dev", "--data", filepath.Join(t.TempDir(), "data"), "-o", "json"}
	for _, port := range []string{"admin", "report", "http", "raft", "stub", "stub-heartbeat"} {
		dev = append(dev, "--"+port+"-listen", "127.0.0.1:0")
	}
	var jobs []string
	for _, b := range []build{first, today, today} {
		master := b.start(t, nil, dev...)
		at := master.ExpectLine(`(?s)"admin": "(.+?)".*"report": .*"http": "(.+?)".*"raft": .*"stub": .*"data": `)
		env := []string{"LANCEMASTER_ADDR=" + at[1]}
		onlyProbes(t, at[2])
		for _, caller := range slices.Compact([]build{first, b}) {
			ran := caller.try(t, env, "index", "create", "demo_vec", "--catalog", "local", "--table", "demo.items", "--dataset", table,
				"--column", "vec", "--type", "ivf_pq", "--property", "num_partitions=2", "--property", "num_sub_vectors=4", "--wait", "-o", "name")
			if ran.Code != 3 {
				t.Fatalf("%s calls %s: want a job that is not committed: %s", caller, b, ran)
			}
			jobs = slices.Insert(jobs, 0, strings.TrimSpace(ran.Stdout))
		}
		if got := strings.Fields(first.must(t, env, "job", "list", "-o", "name")); !slices.Equal(got, jobs) {
			t.Errorf("%s has the jobs %q, want %q", b, got, jobs)
		}
		if got := strings.Fields(first.must(t, env, "backend", "list", "-o", "name")); len(got) != 1 {
			t.Errorf("%s has the backends %q, want its one stub", b, got)
		}
		master.Terminate()
	}
}

// A master of the first release ran without old keys, and has a job on a table whose URI is spelled otherwise today.
func TestProgramsUpgradeWithoutOldKeys(t *testing.T) {
	t.Parallel()
	at := running.FreeAddresses(t, 4)
	serve := []string{"serve", "--data-dir", filepath.Join(t.TempDir(), "data"), "--http-listen", at[1], "--raft-listen", at[2], "--report-listen", at[3]}
	const table = "s3a://lake/items.lance"
	drop := []string{"index", "drop", "one", "--catalog", "lake", "--table", "db.items", "--dataset", table, "--dataset-version", "1"}

	env := []string{"LANCEMASTER_ADDR=" + at[0]}
	master := first.start(t, nil, append(slices.Clone(serve), "--admin-listen", at[0])...)
	first.await(t, env, "settings", "set", "admission.enabled=true")
	first.must(t, env, "catalog", "create", "lake")
	first.must(t, env, drop...)
	master.Terminate()

	env = []string{"LANCEMASTER_ADDR=" + at[1]}
	today.start(t, nil, serve...).ExpectLine("if you still use them, set admin.listen")
	today.await(t, env, "settings", "list")
	if ran := today.try(t, env, drop...); !strings.Contains(ran.Stderr, "FENCE_HELD") {
		t.Errorf("a second job on the index: %s", ran)
	}
	if got := today.must(t, env, "job", "list", "--dataset", table, "-o", "name"); got != "1\n" {
		t.Errorf("the table has the jobs %q", got)
	}
	if got := today.must(t, env, "job", "explain", "1", "--color", "never"); !strings.Contains(got, "\nFENCE_HELD: ") {
		t.Errorf("an old line shows no codes: %s", got)
	}
}
