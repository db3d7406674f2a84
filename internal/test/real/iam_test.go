//go:build real

package real

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// confined is a master and a worker, each with a key of its own under its policy of deploy/iam. The scripts have the store's
// root key.
type confined struct {
	*table
	iam  *programs.IAM
	keys map[string][]string // the variables of each user
}

func newConfined(t *testing.T) *confined {
	t.Helper()
	s3, iam := programs.LaunchS3WithIAM(t, "lake")
	tb, db := newFolder(t, s3)
	c := &confined{table: tb, iam: iam, keys: map[string][]string{}}
	for _, user := range []string{"master", "worker"} {
		c.keys[user] = append(s3.Env(), iam.NewUser(user)...) // the last value of a variable counts
		iam.SetPolicy(user, shippedPolicy(t, user))
	}
	at := programs.FreeAddresses(t, 4)
	tb.env = []string{"LANCEMASTER_ADDR=" + at[0]}
	programs.Launch(t, "master", c.keys["master"], programs.Path(t, "lancemaster"), "serve", "--data-dir", t.TempDir(),
		"--http-listen", at[0], "--report-listen", at[1], "--raft-listen", "127.0.0.1:0")
	tb.shows("leads", "doctor")
	(&table{t: t, env: slices.Concat(tb.env, c.keys["worker"])}).worker(at)
	tb.succeeds("settings", "set", "admission.enabled=true", "backend.heartbeat_interval=500ms")
	if out := tb.succeeds("catalog", "create", "lake", db); strings.Contains(out, "warning") {
		t.Fatal(out)
	}
	return c
}

func shippedPolicy(t testing.TB, user string) string {
	t.Helper()
	content, err := os.ReadFile("../../../deploy/iam/" + user + ".json")
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func TestTheIAMPoliciesSuffice(t *testing.T) {
	t.Parallel()
	c := newConfined(t)
	c.lance("make", "1000")
	c.lance("batches") // large enough for multipart uploads
	c.script(withFiles + `
write("shop/lost")
store.delete_file(files("shop/lost", "data")[0])
write("cut")
cut(files("cut", "_versions", ".manifest")[0], 10)
store.delete_file(files("cut", "_transactions")[-1])`)

	c.says("lake/shop/lost", "catalog", "tables", "lake")
	c.succeeds("index", "create", "lake/items", "vec", "--wait")
	c.maintain("lake/items")
	c.succeeds("repair", "lake/shop/lost", "--yes")
	c.succeeds("repair", "lake/cut", "--yes")
	c.succeeds("keep", "lake/**", "--index", "id", "--keep-versions", "7d")
	c.succeeds("run", "s3://lake/db")

	c.script(withFiles + `
assert whole("shop/lost") and whole("cut")
assert lance.dataset(f"{db}/shop/lost.lance").describe_indices(), "the rule has not found the table"
assert lance.dataset(uri).versions()[0]["version"] > 1, "no version was cleaned up"
assert max(store.get_file_info(path).size for path in files("items", "data")) > 10 << 20, "nothing was compacted"`)
}

func TestTheIAMPoliciesOfSnapshots(t *testing.T) {
	t.Parallel()
	c := newConfined(t)
	as := func(user string) *table {
		key := c.iam.NewUser(user)
		c.iam.SetPolicy(user, strings.ReplaceAll(shippedPolicy(t, user), ":::backups", ":::lake"))
		return &table{t: t, env: slices.Concat(c.env, c.keys["master"], key)}
	}
	backup, restore := as("backup"), as("restore")
	const folder = "s3://lake/lancemaster/"

	backup.succeeds("snapshot", "save", folder)
	c.succeeds("keep", "lake/**")
	backup.succeeds("snapshot", "save", folder, "--keep", "1")
	restore.succeeds("snapshot", "inspect", folder)
	backup.expect(1, "AccessDenied", "snapshot", "inspect", folder)
	restore.expect(1, "AccessDenied", "snapshot", "save", folder)

	c.script(withFiles + `
from pyarrow.fs import FileSelector
(kept,) = store.get_file_info(FileSelector("lake/lancemaster"))
cut(kept.path, kept.size - 100)`)
	restore.expect(1, folder+"2", "snapshot", "restore", folder, "--data-dir", t.TempDir(), "--node-id", "master-1",
		"--raft-advertise", "127.0.0.1:1", "--expect-cluster-id", "1")
}

func TestTheIAMPoliciesAllowNoMore(t *testing.T) {
	t.Parallel()
	c := newConfined(t)
	c.script(withFiles + `
for path in "lake/db/file", "lake/db2/file":
    with store.open_output_stream(path) as out:
        out.write(b"x")`)
	const try = `
from lance.file import LanceFileSession
def allowed(folder):
    session = LanceFileSession(f"s3://lake/{folder}")
    calls = {
        "list": session.list,
        "read": lambda: session.read_range("file", 0, 1),
        "write": lambda: session.upload_file(os.__file__, "new"),
        "delete": lambda: session.delete_file("file"),
    }
    for name, call in calls.items():
        try:
            call()
            yield name
        except (OSError, RuntimeError, ValueError) as error:
            assert "403" in str(error) or "AccessDenied" in str(error), error
got = " ".join(allowed("db")), " ".join(allowed("db2"))
assert got == (%q, ""), got`

	for _, user := range [][2]string{{"master", "list read"}, {"worker", "list read write delete"}} {
		c.lanceEnv = c.keys[user[0]]
		c.script(fmt.Sprintf(try, user[1]))
	}
}

// Each action is taken out of its policy in turn. A command then fails, and succeeds once it is back.
func TestEachActionOfTheIAMPoliciesIsNeeded(t *testing.T) {
	t.Parallel()
	c := newConfined(t)
	const damage = `store.delete_file(files(name, "data")[0])`
	build := []string{"index", "create", "TABLE", "id", "--wait"}
	repair := []string{"repair", "TABLE"} // it only plans, until it gets --yes
	denial := regexp.MustCompile(`AccessDenied|ACCESS_DENIED`)
	needs := map[string]struct {
		prepare string
		command []string
	}{
		"master s3:ListBucket":         {"", []string{"table", "inspect", "TABLE"}},
		"master s3:GetObject":          {"", []string{"table", "inspect", "TABLE"}},
		"worker s3:ListBucket":         {"", build},
		"worker s3:GetObject":          {"", build},
		"worker s3:PutObject":          {"", build},
		"worker s3:DeleteObject":       {"time.sleep(2)", []string{"table", "cleanup", "TABLE", "--older-than", "1s", "--wait"}},
		"worker s3:ListBucketVersions": {damage, repair},
		"worker s3:GetObjectVersion":   {damage, repair},
	}
	for _, user := range []string{"master", "worker"} {
		policy := shippedPolicy(t, user)
		for _, action := range actionsOf(t, policy) {
			if action == "s3:AbortMultipartUpload" { // only a failed upload needs it, to free its parts
				continue
			}
			need, known := needs[user+" "+action]
			if !known {
				t.Fatalf("nothing shows that the %s needs %s", user, action)
			}
			name := user + strings.TrimPrefix(action, "s3:")
			c.script(withFiles + fmt.Sprintf("import time\nname = %q\nwrite(name)\n%s", name, need.prepare))
			args := slices.Clone(need.command)
			args[slices.Index(args, "TABLE")] = "lake/" + name

			// An action that nothing uses keeps its statement valid.
			c.iam.SetPolicy(user, strings.Replace(policy, `"`+action+`"`, `"s3:GetBucketCORS"`, 1))
			r := programs.Run(t, c.env, programs.Path(t, "lancemaster"), args...)
			if r.Code == 0 || !denial.MatchString(r.Stdout+r.Stderr) {
				t.Errorf("the %s does without %s: %s", user, action, r)
			}
			c.iam.SetPolicy(user, policy)
			if need.prepare == damage {
				args = append(args, "--yes")
			}
			c.succeeds(args...)
			c.script(withFiles + fmt.Sprintf("assert whole(%q)", name))
		}
	}
}

func actionsOf(t *testing.T, policy string) (actions []string) {
	t.Helper()
	var document struct{ Statement []struct{ Action []string } }
	if err := json.Unmarshal([]byte(policy), &document); err != nil {
		t.Fatal(err)
	}
	for _, s := range document.Statement {
		actions = append(actions, s.Action...)
	}
	return actions
}
