package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

// tableFolder is a folder with the tables a, sub/b and sub/c. Nothing is due for them, so no run needs a worker.
type tableFolder struct {
	t   *testing.T
	dir string
}

func newTableFolder(t *testing.T) tableFolder {
	t.Helper()
	l := tableFolder{t, filepath.Join(t.TempDir(), "lake")}
	for _, name := range []string{"a", "sub/b", "sub/c"} {
		if err := os.CopyFS(l.at(name+".lance"), os.DirFS("../../testdata/lance/typed.lance")); err != nil {
			t.Fatal(err)
		}
	}
	return l
}

func (l tableFolder) at(path string) string { return filepath.Join(l.dir, path) }

// run returns the rules of a run, and what it has said on stderr.
func (l tableFolder) run(want int, folder string, args ...string) (rules []*rule.Rule, said string) {
	l.t.Helper()
	var out, errs bytes.Buffer
	args = append([]string{"run", l.at(folder), "-o", "json"}, args...)
	if got := Run(l.t.Context(), args, nil, output.Streams{In: strings.NewReader(""), Out: &out, Err: &errs}); got != want {
		l.t.Fatalf("%q exits with %d, want %d\n%s%s", args, got, want, &out, &errs)
	}
	var result struct{ Rules []*rule.Rule }
	if err := json.Unmarshal(out.Bytes(), &result); err != nil && want == exit.OK {
		l.t.Fatal(err)
	}
	return result.Rules, errs.String()
}

func TestNoRunLosesAProtection(t *testing.T) {
	long.Test(t)
	t.Parallel()
	never := []string{"--never", "cleanup"}
	for name, runs := range map[string]func(l tableFolder) []*rule.Rule{
		"in a folder below": func(l tableFolder) []*rule.Rule {
			l.run(exit.OK, "", never...)
			rules, _ := l.run(exit.OK, "sub", "--lag", "2h")
			return rules
		},
		"through a link": func(l tableFolder) []*rule.Rule {
			l.run(exit.OK, "", never...)
			if err := os.Symlink(l.at("sub"), l.at("../link")); err != nil {
				l.t.Fatal(err)
			}
			rules, _ := l.run(exit.OK, "../link")
			return rules
		},
		"on one table, with a journal elsewhere": func(l tableFolder) []*rule.Rule {
			l.run(exit.OK, "", "--data", l.at("../journal"), "--tables", "sub/*", "--never", "cleanup")
			rules, _ := l.run(exit.OK, "sub/b.lance", "--data", l.at("../journal"))
			return rules
		},
		"to another --never": func(l tableFolder) []*rule.Rule {
			l.run(exit.OK, "", never...)
			rules, _ := l.run(exit.OK, "", "--never", "compact", "--tables", "**", "--tables", "a")
			return rules
		},
		"to a rule that a file no longer has": func(l tableFolder) []*rule.Rule {
			l.run(exit.OK, "", "--tables", "sub/*")
			if err := os.WriteFile(l.at("../rules.yaml"), []byte("rules: [{tables: '**', never: cleanup}]"), 0o600); err != nil {
				l.t.Fatal(err)
			}
			rules, _ := l.run(exit.OK, "", "--rules", l.at("../rules.yaml"))
			return rules
		},
		"to an earlier rule for the table": func(l tableFolder) []*rule.Rule {
			l.run(exit.OK, "", "--tables", l.at("sub/b.lance"))
			rules, _ := l.run(exit.OK, "", never...)
			return rules
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if rule := rule.For(runs(newTableFolder(t)), "local/sub/b"); rule == nil || rule.Allows(mutation.Cleanup) {
				t.Errorf("the table has the rule %+v", rule)
			}
		})
	}
}

func TestARunSaysWhichTablesItDoesNotProtect(t *testing.T) {
	t.Parallel()
	l := newTableFolder(t)
	l.run(exit.OK, "", "--tables", "a", "--keep-versions", "2d")
	_, said := l.run(exit.OK, "", "--keep-versions", "30d")
	_, advice, _ := strings.Cut(said, "To protect them, run: lancemaster run")
	advice, _, _ = strings.Cut(advice, "\n")
	if !strings.Contains(said, "the rule for local/a overrides") || advice == "" {
		t.Fatalf("it says: %s", said)
	}
	rules, _ := l.run(exit.OK, "", words(advice)[1:]...)
	if r := rule.For(rules, "local/a"); r.Keeps().InDays() != "30 days" {
		t.Errorf("after%s the table has the rule %+v", advice, r)
	}
}

// The next run would undo a command that changes a rule of the file.
func TestARunSendsToTheFileForItsOwnRules(t *testing.T) {
	t.Parallel()
	l := newTableFolder(t)
	if err := os.WriteFile(l.at("../rules.yaml"), []byte("rules: [{tables: '**', never: cleanup}, {tables: a}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, said := l.run(exit.OK, "", "--rules", l.at("../rules.yaml")); !strings.Contains(said, "change that rule in the file") {
		t.Errorf("it says: %s", said)
	}
}

// Advice to leave out the query would have maintenance commit past the lock of the table's writers.
func TestADynamoDBURIIsRefusedWithTheSafeWay(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"run", "s3+ddb://lake/db?ddbTableName=commits"}, {"up", "S3+DDB://lake/db"}} {
		var said bytes.Buffer
		status := Run(t.Context(), args, nil, output.Streams{In: strings.NewReader(""), Out: &said, Err: &said})
		if status != exit.WrongUsage || !strings.Contains(said.String(), "catalog update local --option ddbTableName=TABLE") {
			t.Errorf("%q exits with %d: %s", args, status, &said)
		}
	}
}

func TestARunInDoubtIsRefused(t *testing.T) {
	t.Parallel()
	l, journal := newTableFolder(t), filepath.Join(t.TempDir(), "journal")
	l.run(exit.OK, "sub", "--never", "cleanup")
	l.run(exit.OK, "sub", "--data", journal)
	for says, c := range map[string]struct {
		status int
		args   []string
	}{
		"sub has a journal of its own":    {exit.WrongUsage, []string{""}},
		"has the rules and jobs of":       {exit.Failed, []string{"", "--data", journal, "--dry-run"}},
		"local/sub/bb matches no table":   {exit.WrongUsage, []string{".", "--data", journal + "2", "--tables", "sub/bb"}},
		"there is no folder":              {exit.WrongUsage, []string{"nowhere"}},
		"--job-memory -5 is out of range": {exit.WrongUsage, []string{"sub", "--job-memory", "-5"}},
	} {
		if _, said := l.run(c.status, c.args[0], c.args[1:]...); !strings.Contains(said, says) {
			t.Errorf("%q says: %s", c.args, said)
		}
	}
}

func TestAFileOfRulesIsAboutTheFolderOfTheRun(t *testing.T) {
	t.Parallel()
	l := newTableFolder(t)
	if err := os.WriteFile(l.at("../rules.yaml"), []byte("rules:\n- {tables: '**', lag: 2 hours}\n- {tables: c.lance, lag: 3h}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	l.run(exit.OK, "", "--tables", "a")
	if rules, _ := l.run(exit.OK, "sub", "--rules", l.at("../rules.yaml")); len(rules) != 2 || rules[0].Tables != "local/sub/**" || rules[1].Tables != "local/sub/c" {
		t.Errorf("the rules are %+v", rules)
	}
	if rules, _ := l.run(exit.OK, "sub", "--forget", "c", "--forget", "**"); len(rules) != 1 || rules[0].Tables != "local/a" {
		t.Errorf("after --forget the rules are %+v", rules)
	}
}

func TestARunThatFailsForItsFlagsSavesNothing(t *testing.T) {
	t.Parallel()
	l := newTableFolder(t)
	l.run(exit.OK, "", "--index", "vec", "--hours", closedHours())
	file := l.at("../rules.yaml")
	if err := os.WriteFile(file, []byte("rules: [{tables: a}, {tables: 'sub/*', indexes: [{column: vec, type: BTREE}]}]"), 0o600); err != nil {
		t.Fatal(err)
	}

	for flags, want := range map[string]string{
		"--index vek":                           `the nearest name is "vec", and the columns are `,
		"--index vek --dry-run":                 `has a column "vek"`,
		"--index id --index vek --tables sub/b": `has a column "vek"`,
		"--index title:ivf_pq":                  `IVF_PQ cannot be built on column "title"`,
		"--index vec:ivf_flat --metric hamming": "hamming is for vectors of uint8",
		"--rules " + file:                       `BTREE cannot be built on column "vec"`,
		"--python " + l.at("none"):              "--python",
	} {
		var out bytes.Buffer
		args := append([]string{"run", l.dir, "--lag", "3h"}, strings.Fields(flags)...)
		status := Run(t.Context(), args, nil, output.Streams{In: strings.NewReader(""), Out: &out, Err: &out})

		rules, _ := l.run(exit.OK, "")
		if status == exit.OK || status == exit.NeedsAttention || !strings.Contains(out.String(), want) {
			t.Errorf("%s exits with %d\n%s", flags, status, &out)
		}
		if len(rules) != 1 || rules[0].Lag != 0 || len(rules[0].Indexes) != 1 || !reflect.DeepEqual(rules[0].Indexes[0], rule.Index{Column: "vec"}) {
			t.Fatalf("after %s the first of %d rules is %+v", flags, len(rules), rules[0])
		}
	}
}

func TestEveryRunWarnsOfAnUnknownFilterColumn(t *testing.T) {
	t.Parallel()
	dir := newTableFolder(t).dir
	for _, flags := range [][]string{{"--index", "vec", "--filter", "tenat", "--hours", closedHours()}, nil} {
		var out bytes.Buffer
		status := Run(t.Context(), append([]string{"run", dir}, flags...), nil, output.Streams{In: strings.NewReader(""), Out: &out, Err: &out})
		if status != exit.OK || strings.Count(out.String(), `no column "tenat" to filter by`) != 1 {
			t.Errorf("%q exits with %d\n%s", flags, status, &out)
		}
	}
}

func TestARunSaysThatWorkIsDeferred(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	args := []string{"run", lake(t, "behind.lance", "t.lance"), "--never", "optimize,compact,check,cleanup"}
	status := Run(t.Context(), args, nil, output.Streams{In: strings.NewReader(""), Out: &out, Err: &out})
	if status != exit.OK || !strings.Contains(out.String(), "1 table, 0 jobs, some work deferred, in ") {
		t.Errorf("exit %d\n%s", status, &out)
	}
}

// closedHours keep a run from starting jobs, so that it needs no worker.
func closedHours() string {
	hour := time.Now().UTC().Hour()
	return fmt.Sprintf("%02d:00-%02d:00", (hour+12)%24, (hour+13)%24)
}
