//go:build real && linux

package real

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// The application ends with an upsert of a NULL key. It then prints how many such rows it has, a lookup, and its indexes.
func TestNoIndexOfOurOwnChoiceLosesANullKey(t *testing.T) {
	t.Parallel()
	const (
		key     = "learned: [{column: id, key: true}]"
		filters = "learned: [{column: id, operators: [equals]}, {column: tenant, operators: [equals]}]"
		named   = "indexes: [id]"
	)
	for name, c := range map[string]struct {
		rule  string
		steps []string // a release of lancedb and an action of keys.py, or a run
		want  string
	}{
		"a learned key":               {key, []string{"0.41.0 create", "0.41.0 upsert", "run"}, "1 1 id:BloomFilter"},
		"a filter that becomes a key": {filters, []string{"0.41.0 create", "run"}, "1 1 id:BloomFilter tenant:Bitmap"},
		"no BLOOMFILTER is listed":    {key, []string{"0.33.0 create", "0.33.0 upsert", "run"}, "1 1"},
		"a named column":              {named, []string{"0.41.0 create", "run"}, "1 1 id:BloomFilter"},
		"a rule that accepts the bug": {named + ", accept_client_bugs: true", []string{"0.41.0 create", "run"}, "0 1 id:BTree"},
		"the current release":         {key, []string{"0.42.1 create", "0.42.1 upsert", "run"}, "1 1 id:BTree"},
		"a key's BTREE is replaced":   {key, []string{"0.42.1 create", "0.42.1 upsert", "run", "0.41.0 upsert", "run"}, "1 1 id:BloomFilter"},
		"a filter's BTREE is replaced": {
			filters, []string{"0.42.1 create", "run", "0.41.0 upsert", "run"}, "1 1 id:BloomFilter tenant:Bitmap",
		},
		"a BTREE is only dropped": {key, []string{"0.42.1 create", "0.42.1 upsert", "run", "0.33.0 upsert", "run"}, "1 1"},
		"the application's BTREE stays": {
			key, []string{"0.42.1 create", "0.42.1 upsert", "run", "0.41.0 index", "0.41.0 upsert", "run"}, "0 1 id:BTree",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := disk{t, []string{"XDG_STATE_HOME=" + t.TempDir()}}
			folder, rules := t.TempDir(), filepath.Join(t.TempDir(), "rules.yaml")
			must(t, os.WriteFile(rules, []byte("rules: [{tables: items, "+c.rule+"}]"), 0o600))
			var last, said string
			application := func(action string) string {
				t.Helper()
				r := programs.Run(t, d.env, programs.Path(t, "twins/lancedb-"+last+"/bin/python"), "-B", absolute(t, "keys.py"), folder, action)
				if r.Code != 0 {
					t.Fatal(r)
				}
				return strings.TrimSpace(r.Stdout)
			}

			for _, step := range c.steps {
				if release, action, writes := strings.Cut(step, " "); writes {
					last = release
					application(action)
				} else {
					said += d.says(0, "", "run", folder, "--rules", rules)
				}
			}
			said += d.says(0, "nothing was due", "run", folder)

			if got := application("null"); got != c.want {
				t.Errorf("the application prints %q, want %q, after:\n%s", got, c.want, said)
			}
		})
	}
}

// The BTREE was built for a current application, and then an older one writes.
func TestAnIndexThatLosesRowsNeedsAttentionAndFailsNoRun(t *testing.T) {
	t.Parallel()
	for name, learned := range map[string]string{"a key": "{column: id, key: true}", "a filter": "{column: id, operators: [equals]}"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			folder := t.TempDir()
			tb := &table{t: t, env: []string{"XDG_STATE_HOME=" + t.TempDir()}}
			rules := filepath.Join(t.TempDir(), "rules.yaml")
			run := func(never string, texts ...string) {
				t.Helper()
				must(t, os.WriteFile(rules, []byte("rules: [{tables: items, never: ["+never+"], learned: ["+learned+"]}]"), 0o600))
				tb.answers(0, "run "+folder+" --rules "+rules, texts...)
			}
			application := func(release, action string) {
				t.Helper()
				r := programs.Run(t, tb.env, programs.Path(t, "twins/lancedb-"+release+"/bin/python"), "-B", absolute(t, "keys.py"), folder, action)
				if r.Code != 0 {
					t.Fatal(r)
				}
			}
			application("0.42.1", "create")
			run("", "built id_idx")
			application("0.41.0", "upsert")

			run("replace", "id_idx is unsafe", "index drop")

			tb.answers(0, "status -o json "+folder, `"condition": "attention"`, "INDEX_UNSAFE")
			tb.answers(0, "status "+folder, "id_idx is unsafe", "index drop")
			run("", "dropped id_idx: upserts", "with a NULL key may be missing")
			tb.answers(0, "status "+folder, "Nothing needs attention")
		})
	}
}
