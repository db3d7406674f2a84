package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/config"
)

// says runs a command, and returns all that it prints on one line, with single spaces.
func (s *session) says(t *testing.T, args ...string) string {
	t.Helper()
	_, out, errs := s.lancemaster(t, args...)
	return strings.Join(strings.Fields(out+errs), " ")
}

// withTables is a session whose catalog local is DIR/db, with tables of some names.
func withTables(t *testing.T, names ...string) *session {
	s := newSession(t)
	for _, name := range names {
		copyWhole(t, "indexed.lance", filepath.Join(s.dir, "db", name+".lance"))
	}
	s.must(t, "catalog create local DIR/db")
	return s
}

func (s *session) http(t *testing.T, method, path, body string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+s.addr+api.Prefix+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Close = true
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func (s *session) plan(t *testing.T, file string) string {
	t.Helper()
	s.happen(t, "file rules "+file)
	return s.says(t, "plan", "DIR/rules", "-o", "json")
}

// jsonOf writes a value as a program would: bare, if JSON allows that.
func jsonOf(v string) string {
	if json.Valid([]byte(v)) {
		return v
	}
	text, _ := json.Marshal(v)
	return string(text)
}

// A door takes a value, and returns a text that shows what it was read as, or the error.
type door struct {
	name string
	send func(v string) string
}

// TestEverySpellingThroughEveryDoor: a value means the same wherever it is given.
func TestEverySpellingThroughEveryDoor(t *testing.T) {
	s := withTables(t, "docs")
	// rule is a field of a rule, or of its index.
	rule := func(flag, field string, ofIndex bool) []door {
		yaml, body := "rules:\n  - tables: local/docs\n    %s: %s\n", `{"rules": [{"tables": "local/docs", "%s": %s}]}`
		if ofIndex {
			yaml = "rules:\n  - tables: local/docs\n    indexes:\n      - column: vec\n        %s: %s\n"
			body = `{"rules": [{"tables": "local/docs", "indexes": [{"column": "vec", "%s": %s}]}]}`
		}
		return []door{
			{"keep", func(v string) string {
				args := []string{"keep", "local/docs", flag + v, "--dry-run", "-o", "json"}
				if ofIndex && field != "type" {
					args = append(args, "--index=vec")
				}
				return s.says(t, args...)
			}},
			{"YAML", func(v string) string { return s.plan(t, fmt.Sprintf(yaml, field, v)) }},
			{"JSON", func(v string) string { return s.plan(t, fmt.Sprintf(body, field, jsonOf(v))) }},
			{"API", func(v string) string {
				return s.http(t, http.MethodPost, "/rules/plan", fmt.Sprintf(body, field, jsonOf(v)))
			}},
		}
	}
	setting := func(name string) []door {
		read := func(answer string) string {
			defer s.must(t, "settings reset "+name)
			if strings.Contains(answer, "INVALID") {
				return answer
			}
			return "=" + s.says(t, "settings", "get", name) + ";"
		}
		return []door{
			{"settings set", func(v string) string { return read(s.says(t, "settings", "set", name+"="+v)) }},
			{"PATCH", func(v string) string {
				return read(s.http(t, http.MethodPatch, "/settings", fmt.Sprintf(`{"values": {%q: %s}}`, name, jsonOf(v))))
			}},
		}
	}
	key := func(name string, field func(config.Config) any) []door {
		load := func(path string, env ...string) string {
			c, err := config.Load(path, env, nil)
			if err != nil {
				return err.Error()
			}
			return fmt.Sprintf("=%v;", field(c))
		}
		return []door{
			{"variable", func(v string) string {
				return load("", config.EnvPrefix+strings.ToUpper(strings.ReplaceAll(name, ".", "_"))+"="+v)
			}},
			{"configuration", func(v string) string {
				s.happen(t, "file config "+name+": "+v)
				return load(filepath.Join(s.dir, "config"))
			}},
		}
	}
	flag := func(name string, command ...string) door {
		return door{"--" + name, func(v string) string {
			cmd, _, _ := Command().Find(command)
			if err := cmd.ParseFlags([]string{"--" + name + "=" + v}); err != nil {
				return err.Error()
			}
			return "=" + cmd.Flag(name).Value.String() + ";"
		}}
	}
	build := func(flag, body string) []door {
		return []door{
			{"index create", func(v string) string {
				return s.says(t, "index", "create", "local/docs", "vec", "--name=new", "--type=ivf_flat", flag+v, "--dry-run", "-o", "json")
			}},
			{"POST /jobs", func(v string) string {
				return s.http(t, http.MethodPost, "/jobs", `{"table": "local/docs", "column": "vec", "index_name": "new", "dry_run": "yes", `+fmt.Sprintf(body, jsonOf(v))+"}")
			}},
		}
	}
	durations := slices.Concat(rule("--lag=", "lag", false), setting("dispatch.max_execute_deadline"),
		key("raft.snapshot_interval", func(c config.Config) any { return c.SnapshotInterval }), []door{flag("timeout", "job", "wait")})
	octal := append(rule("--rows=", "rows", false), flag("limit", "job", "list"))
	counts := slices.Concat(octal, setting("admission.max_unresolved_global"),
		key("raft.trailing_logs", func(c config.Config) any { return c.TrailingLogs }))
	queries := []door{{"query", func(v string) string { return s.http(t, http.MethodGet, "/jobs?limit="+url.QueryEscape(v), "") }}}
	booleans := slices.Concat(setting("upkeep.paused"), key("trusted_network", func(c config.Config) any { return c.TrustedNetwork }),
		[]door{flag("wait", "index", "create")})
	shares := append(rule("--recall=", "recall", true), build("--recall=", `"recall": %s`)...)
	sizes := append(rule("--max-size=", "max_size", true), build("--max-size=", `"max_size": %s`)...)
	types := append(rule("--index=vec:", "type", true), build("--type=", `"index_type": %s`)...)
	properties := build("--set=max_iterations=", `"index_type": "ivf_flat", "properties": {"max_iterations": %s}`)
	hours := rule("--hours=", "hours", false)
	for _, c := range []struct {
		doors           []door
		spellings, want string // with | between them; the second is a regular expression
	}{
		{durations, "1 week|7D|P7D", `("lag":"|=)168h(0m0s)?[";]`},
		{durations, "1.5d|36H|1 day 12 hours|2160 min", `("lag":"|=)36h(0m0s)?[";]`},
		{durations, "1M", "1mforminutesor30dformonths"},
		{durations, "1,5h", "write15hor1.5h"},
		{durations, "1:30", "write1h30mor1m30s"},
		{counts, "100,000|100k|100 000|100_000|1e5|100000.0", `("rows":|=)100000\D`},
		{append(counts, queries...), "100.000", "write100000or100"},
		{append(counts, queries...), "1,5", "write15or1.5"},
		{octal, "0100", "write100or64"},
		{queries, "1k|1,000", `"jobs":\[\]`},
		{rule("--rows=", "rows", false), "5%|5 %", `"rows_share":0.05\D`},
		{booleans, "FALSE|No|off|0", "=false;"},
		{booleans, "TRUE|true|yes|1", "=true;"},
		{shares, "95%|0.95|95 %", `"recall":0.95\D`},
		{shares, "95", "write0.95"},
		{sizes, "25%|25 %|25.0%", `"max_share":0.25\D`},
		{sizes, "4G|4 gb|4000000000|4e9", `"max_size":4000000000\D`},
		{[]door{flag("job-memory", "up"), flag("job-memory", "worker")}, "4Gi|4,096|4 GiB", "=4096;"},
		{types, "IvfFlat|ivf-flat|IVF FLAT", `"IVF_FLAT"`},
		{properties, "1000|1k|1,000|1000.0", `max_iterations\\?":\\?"1000\\?"`},
		{properties, "1.000", "write1000or1"},
		{hours, "22:00 - 6:00|10pm-6am|22:00-06:00 UTC", `"hours":"22:00-06:00"`},
		{rule("", "set", true)[1:], "custom_stop_words=the, a|custom_stop_words=the,a", `"custom_stop_words=the,a"`},
		{hours, "22:00-24:00", `"hours":"22:00-00:00"`},
		{hours, "22:00-06:00 Europe/Berlin|10pm - 6am europe/berlin", `"hours":"22:00-06:00Europe/Berlin"`},
		{hours, "22:00-06:00 CET", `Europe/Berlin,anoffsetlike\+01:00`},
		{rule("--never=", "never", false), "compact, cleanup|Compact CLEANUP", `"never":\["COMPACT","CLEANUP"\]`},
	} {
		for v := range strings.SplitSeq(c.spellings, "|") {
			for _, d := range c.doors {
				if got := d.send(v); !regexp.MustCompile(c.want).MatchString(strings.ReplaceAll(got, " ", "")) {
					t.Errorf("%q through %s: want %s in\n%.600s", v, d.name, c.want, got)
				}
			}
		}
	}
}

// A body is read in one way, whether or not it also has a value that is not canonical.
func TestSpellingsOfARequest(t *testing.T) {
	s := withTables(t, "docs")
	for fields, want := range map[string]string{
		`"keep-versions": "14d"`:                        `"keep_versions":"336h"`,
		`"keepVersions": "14d", "never": "check"`:       `"keep_versions":"336h","never":["CHECK"]`,
		`"indexes": {"column": "vec", "max_size": 500}`: `"max_size":500`,
		`"keep_versions": "1d", "keepVersions": "2d"`:   "keep_versions is given twice",
		`"keep_version": "14d"`:                         "body.rules.keep_version: unknown field; did you mean keep_versions?",
		`"lag": 0`:                                      "body.rules.lag: it cannot be 0",
		`"indexes": ""`:                                 "write COLUMN or COLUMN:TYPE",
		`"hours": 5`:                                    "body.rules.hours: write a string",
		"\"indexes\": [{\"column\": \"caf\xe9\"}]":      "not valid UTF-8",
	} {
		got := s.http(t, http.MethodPatch, "/rules", `{"rules": {"tables": "local/docs", `+fields+"}}")
		if !strings.Contains(got, want) {
			t.Errorf("%s: want %s in %s", fields, want, got)
		}
	}
}

func TestARuleIsJournaledInItsCanonicalSpelling(t *testing.T) {
	s := &session{master: apitest.New(t), dir: t.TempDir()}
	s.addr = s.master.Serve(t)
	s.must(t, "catalog create local DIR")
	s.http(t, http.MethodPatch, "/rules", `{"rules": [{"tables": "local/x", "hours": "10pm - 12am UTC", "indexes": [{"column": "v", "type": "IvfPq", "set": {"numPartitions": "1k"}}]}]}`)
	if got, want := s.says(t, "rule", "list"), "IVF_PQ num_partitions=1000, from 22:00-00:00 UTC"; !strings.Contains(got, want) {
		t.Errorf("want %q in %s", want, got)
	}
}

func TestSpellingsOfATable(t *testing.T) {
	s := withTables(t, "docs", "a/deep", "a/twice", "b/twice")
	copyWhole(t, "indexed.lance", filepath.Join(s.dir, "local", "docs.lance")) // not what local/docs.lance means
	t.Chdir(s.dir)
	t.Setenv("HOME", s.dir)
	for _, arg := range []string{"docs", "docs.lance", "local/docs/", "db/docs.lance", "db/docs", "./db/docs.lance/", "~/db/docs.lance"} {
		for _, command := range [][]string{
			{"table", "show"}, {"table", "inspect"}, {"index", "list"}, {"table", "cleanup", "--dry-run"},
		} {
			if got := s.says(t, append(command, arg, "-o", "json")...); !strings.Contains(got, `/db/docs.lance"`) {
				t.Errorf("%s %s: %.300s", command, arg, got)
			}
		}
		s.must(t, "job list --table "+arg)
		for _, got := range []string{s.says(t, "keep", arg), s.says(t, "rule", "remove", arg), s.plan(t, "rules:\n- tables: "+arg)} {
			if !regexp.MustCompile(`(rule for|"tables":) "?local/docs\b[^./]`).MatchString(got + " ") {
				t.Errorf("%s: %.300s", arg, got)
			}
		}
	}
	for arg, want := range map[string]string{
		"deep": "for local/a/deep:", "twice": "one of: local/a/twice, local/b/twice", "**": "for local/**:",
		"db/a/*.lance": "for local/a/*:", "~/db/**": "for local/**:", "~/**": "below no catalog's root",
	} {
		if got := s.says(t, "keep", arg, "--dry-run"); !strings.Contains(got, want) {
			t.Errorf("%s: want %q in: %.300s", arg, want, got)
		}
	}
	s.must(t, "catalog create other ~/local")
	for arg, want := range map[string]string{
		"docs": "one of: local/docs, other/docs", "*": "one of: local/*, other/*", "local/docs.lance": "for local/docs:",
	} {
		if got := s.says(t, "keep", arg, "--dry-run"); !strings.Contains(got, want) {
			t.Errorf("%s: want %q in: %.300s", arg, want, got)
		}
	}
}

func TestURLAsAddress(t *testing.T) {
	s := newSession(t)
	at := s.addr
	for address, want := range map[string]int{
		"http://" + at: exit.OK, "HTTP://" + at + "/": exit.OK, at + "/": exit.OK, "http://" + at + "/jobs?state=a,b#top": exit.OK,
		"http://me:canary@" + at + "/": exit.OK, "http://me:x,canary@" + at: exit.WrongUsage, "http://me:canary/x@" + at: exit.WrongUsage,
		"me:canary@" + at: exit.WrongUsage, "ftp://me:canary@" + at: exit.WrongUsage,
		"https://me:canary@" + at: exit.Failed, // the master speaks no TLS
	} {
		s.addr = address
		status, out, errs := s.lancemaster(t, "catalog", "list")
		if all := out + errs + s.says(t, "worker", "--help"); status != want || strings.Contains(all, "canary") {
			t.Errorf("%s exits with %d: %s", address, status, all)
		}
	}
}

func TestOnlyWhatDeletesNothingGuessesAFolder(t *testing.T) {
	s := withTables(t, "archive/docs")
	for says, commands := range map[string][][]string{
		"if you mean local/archive/docs, write that": {{"table", "cleanup", "docs"}, {"index", "drop", "docs", "id_btree"}},
		"local/archive/docs":                         {{"table", "show", "docs"}, {"table", "cleanup", "archive/docs", "--dry-run"}},
		"new rule for local/archive/*":               {{"keep", "archive/*", "--dry-run"}},
	} {
		for _, command := range commands {
			if got := s.says(t, command...); !strings.Contains(got, says) || strings.Contains(got, "if you mean") != strings.Contains(says, "if you mean") {
				t.Errorf("%s: %s", command, got)
			}
		}
	}
}
