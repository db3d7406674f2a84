//go:build programs

package release

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	running "github.com/lancemaster/lancemaster/internal/test/programs"
)

// oldStyleMaster is a master that is configured as in the first release.
type oldStyleMaster struct {
	*running.Process
	id, admin, http, raft string
	flags                 []string
}

func newOldStyleMaster(t *testing.T, id string) *oldStyleMaster {
	t.Helper()
	ports := running.FreeAddresses(t, 4)
	return &oldStyleMaster{id: id, admin: ports[0], http: ports[1], raft: ports[2], flags: []string{
		"serve", "--node-id", id, "--data-dir", filepath.Join(t.TempDir(), id),
		"--admin-listen", ports[0], "--http-listen", ports[1], "--raft-listen", ports[2], "--report-listen", ports[3],
	}}
}

func (m *oldStyleMaster) start(t *testing.T, b build, more ...string) *oldStyleMaster {
	t.Helper()
	m.Process = b.start(t, []string{"AWS_EC2_METADATA_DISABLED=true"}, slices.Concat(m.flags, more)...)
	return m
}

func (m *oldStyleMaster) env(more ...string) []string {
	return append(more, "LANCEMASTER_ADDR="+m.admin)
}

func fetchPage(t *testing.T, c *http.Client, url string) (status int, text string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody)
	check(t, err)
	request.Close = true
	answer, err := c.Do(request)
	check(t, err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	check(t, err)
	return answer.StatusCode, string(body)
}

// adminScenario is what the first release's command line is asked, line by line. A line that begins with "await" is
// repeated until its output has the word after that.
const adminScenario = `
health
index create shut $ON --column id --type btree
settings set admission.enabled=true local_datasets.allowed=true dispatch.paused=true
settings set dispatch.execute_deadline=2h -o name
settings set no.such=1
settings set admission.max_num_partitions=0
settings get admission.enabled
settings history admission.enabled
settings set admission.max_num_partitions=99
settings reset admission.max_num_partitions
catalog create local
catalog create local
catalog create lake --option region=eu --secret-option aws_secret_access_key=env:KEY --refresher http --refresh-url http://127.0.0.1:1/r --refresh-timeout 1500ms
catalog update lake --option endpoint=http://127.0.0.1:1 --unset-option region
catalog show lake
catalog show lake/tables
catalog list
dataset inspect $TYPED --column vec
dataset inspect $TYPED/missing.lance
index list --dataset $INDEXED --catalog local
index create ok_vec $ON --column vec --type ivf_pq --property num_partitions=2 --property num_sub_vectors=4 --request-id a --execute-deadline 90m
index create ok_vec $ON --column vec --type ivf_pq --property num_partitions=2 --property num_sub_vectors=4 --request-id a --execute-deadline 90m
index create other $ON --column id --type btree --request-id a
index create ok_vec $ON --column id --type btree --request-id b
index create ok_vec $ON --column id --type btree --request-id b --dry-run
index create bad $ON --column none --type btree
index create bad $ON --column vec --type ivf_pq --property metric=l2 --property METRIC=dot --property num_partitions=2 --property num_sub_vectors=4
index create gone $ON --column title --type bitmap --request-id c
index create lost $ON --column id --type btree --request-id d
index create far --catalog lake --table a.b.c --dataset s3://bucket/far.lance --column id --type btree --request-id e --dataset-version 3 --schema-contract {"scv":1,"flds":[{"fid":0,"nn":"id","nt":"int64","nul":false}]}
index create vec_ivfpq --catalog local --table demo.indexed --dataset $INDEXED --column vec --type ivf_pq --property num_partitions=2 --property num_sub_vectors=2 --replace --dry-run --request-id f
index drop vec_ivfpq --catalog local --table demo.indexed --dataset $INDEXED --dry-run --request-id g
index drop none $ON --if-exists --request-id h
index drop none $ON
dataset inspect $TYPED --catalog local
job cancel 2 --expected-revision 7
job cancel 2 --note needless
job cancel 2
job cancel 4
job show 99
job list --catalog local --table demo.items --limit 2
job list --catalog lake --table a.b.c
job list --state PENDING,RUNNING --open --since 24h --index OK_VEC --dataset $TYPED
job list --until 2001-01-01T00:00:00Z --stale
catalog remove local
catalog remove lake
backend add 127.0.0.1 --be-port $BE --heartbeat-port $BEAT --label zone=a -o name
await "alive":true backend list
backend drain 1
backend undrain 1
backend drain 9
job explain 1
settings set dispatch.paused=false
await "open":false job show 1
await UNKNOWN job show 3
job wait 1
job history 1
job watch 1 --from-index 0 --until resolved
job release-slot 1 --note none --yes
job force-release 3 --note early --yes
job list --backend 1 --unresolved
backend remove 1
token create ci/a.b --role submit
token create ci/a.b --role submit
token list
token revoke ci/a.b --yes
token revoke ci/a.b --yes
cluster status
cluster reopen --note none --masters-stopped --backends-restarted
cluster remove none --yes
snapshot save $DIR/saved.lms
`

// varying are the keys whose values are prose, or differ from run to run. Only their presence is compared.
var varying = regexp.MustCompile(`(_at|\bat|address|_index|_port|\bport|epoch|_id|message|next|next_step|help|detail|evidence|` +
	`creator|actor|_by|\bversion|level|token|sha256|size_bytes|\bfile|\bid|\bterm|_term)$`)

var refusalCode = regexp.MustCompile(`lancemaster: [A-Z_]+:`)

// shapeOf lists what the JSON documents of an output hold.
func shapeOf(output string) (lines []string) {
	var walk func(path string, v any)
	walk = func(path string, v any) {
		switch v := v.(type) {
		case map[string]any:
			for _, key := range slices.Sorted(maps.Keys(v)) {
				walk(path+"."+key, v[key])
			}
		case []any:
			for i, elem := range v {
				walk(fmt.Sprintf("%s[%d]", path, i), elem)
			}
		default:
			if varying.MatchString(path) && !strings.HasSuffix(path, "job_id") && v != "" && v != 0.0 {
				v = "some"
			}
			lines = append(lines, fmt.Sprintf("%s=%v", path, v))
		}
	}
	for decoder := json.NewDecoder(strings.NewReader(output)); ; {
		var v any
		if err := decoder.Decode(&v); errors.Is(err, io.EOF) {
			return lines
		} else if err != nil {
			return append(lines, "no JSON")
		}
		walk("", v)
	}
}

// playAdminScenario returns the answers of a master to the scenario, and the folder with its snapshot.
func playAdminScenario(t *testing.T, b build) (m *oldStyleMaster, answers [][]string, dir string) {
	t.Helper()
	ports, dir := running.FreeAddresses(t, 2), t.TempDir()
	running.Launch(t, "stub", nil, first.path(t, "lanceworker-stub"), "--listen", ports[0], "--heartbeat-listen", ports[1],
		"--simulate", "ok_*:report=NATIVE_OK,after=200ms,proof=CHILD_REAPED", "--simulate", "lost:report=NATIVE_IO")
	m = newOldStyleMaster(t, "m1").start(t, b)
	first.await(t, m.env(), "settings", "list")
	tables, err := filepath.Abs("../../../testdata/lance")
	check(t, err)
	values := map[string]string{
		"TYPED": "file://" + tables + "/typed.lance", "INDEXED": "file://" + tables + "/indexed.lance", "DIR": dir,
		"BE": strings.Split(ports[0], ":")[1], "BEAT": strings.Split(ports[1], ":")[1],
	}
	for line := range strings.SplitSeq(strings.TrimSpace(adminScenario), "\n") {
		args := strings.Fields(strings.ReplaceAll(line, "$ON", "--catalog local --table demo.items --dataset $TYPED") + " -o json")
		if strings.HasSuffix(line, "-o name") { // the rest depends on time, or on a default that has changed
			args = args[:len(args)-2]
		}
		for i := range args {
			args[i] = os.Expand(args[i], func(name string) string { return values[name] })
		}
		awaited := ""
		if args[0] == "await" {
			awaited, args = args[1], args[2:]
		}
		var ran running.Ran
		running.Eventually(t, patience, func() string {
			if ran = first.try(t, m.env(), args...); !strings.Contains(strings.ReplaceAll(ran.Stdout, " ", ""), awaited) {
				return ran.String()
			}
			return ""
		})
		if ran.Code == 2 {
			t.Fatalf("%s: %s", line, ran)
		}
		answers = append(answers, slices.Concat([]string{line, fmt.Sprint("exit ", ran.Code)}, shapeOf(ran.Stdout), refusalCode.FindAllString(ran.Stderr, 1)))
	}
	return m, answers, dir
}

func missingFrom(these, those []string) []string {
	return slices.DeleteFunc(slices.Clone(these), func(line string) bool { return slices.Contains(those, line) })
}

// surprising is all that today's master adds to an answer but warnings.
func surprising(line string) bool { return !strings.HasPrefix(line, ".warnings[") }

func TestProgramsOldCommandLineIsAnsweredAsByItsOwnMaster(t *testing.T) {
	old, want, _ := playAdminScenario(t, first)
	m, got, dir := playAdminScenario(t, today)
	for i := range want {
		if lost, added := missingFrom(want[i], got[i]), missingFrom(got[i], want[i]); len(lost) > 0 || slices.ContainsFunc(added, surprising) {
			t.Errorf("%s:\nonly then: %q\nonly now:  %q", want[i][0], lost, added)
		}
	}

	var settings, oldSettings struct{ Settings []struct{ Name, Type string } }
	first.decode(t, m.env(), &settings, "settings", "list")
	first.decode(t, old.env(), &oldSettings, "settings", "list")
	for _, s := range oldSettings.Settings {
		if !slices.Contains(settings.Settings, s) {
			t.Errorf("the setting %v is gone", s)
		}
	}
	today.must(t, nil, "snapshot", "restore", filepath.Join(dir, "saved.lms"), "--data-dir", filepath.Join(dir, "restored"), "--node-id", "m1",
		"--raft-advertise", m.raft, "--expect-cluster-id", clusterIDAt(t, m.env()))

	for _, path := range []string{"/", "/livez", "/readyz", "/readyz?standbyok", "/leader", "/api/v1/jobs", "/v1/table/"} {
		wantStatus, wantText := fetchPage(t, http.DefaultClient, "http://"+old.http+path)
		status, text := fetchPage(t, http.DefaultClient, "http://"+m.http+path)
		same := text == wantText || status == http.StatusNotFound || path == "/leader" && len(missingFrom(shapeOf(wantText), shapeOf(text))) == 0
		if status != wantStatus || !same {
			t.Errorf("%s: %d %s, was %d %s", path, status, text, wantStatus, wantText)
		}
	}
	if lost := missingFrom(seriesAt(t, old), seriesAt(t, m)); len(lost) > 0 {
		t.Errorf("series are gone:\n%s", strings.Join(lost, "\n"))
	}

	jobs := first.must(t, old.env(), "job", "list", "-o", "json")
	old.Terminate()
	first.await(t, old.start(t, today).env(), "settings", "list")
	if now := first.must(t, old.env(), "job", "list", "-o", "json"); now != jobs {
		t.Errorf("after the upgrade the jobs are\n%s\nand were\n%s", now, jobs)
	}
}

func clusterIDAt(t *testing.T, env []string) string {
	t.Helper()
	var status struct {
		Node struct {
			ID json.Number `json:"cluster_id"`
		}
	}
	first.decode(t, env, &status, "cluster", "status")
	return status.Node.ID.String()
}

// seriesAt lists a master's metrics with their types, and the series of those about Thrift.
func seriesAt(t *testing.T, m *oldStyleMaster) []string {
	t.Helper()
	_, page := fetchPage(t, http.DefaultClient, "http://"+m.http+"/metrics")
	return regexp.MustCompile(`(?m)^# TYPE lancemaster_.*|^lancemaster_rpc_\S+`).FindAllString(page, -1)
}
