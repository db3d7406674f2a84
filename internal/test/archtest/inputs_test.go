package archtest

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// rows reads a table of .ci by its first column, and joins the rows of one name.
func rows(t *testing.T, name string) map[string][]string {
	t.Helper()
	found := map[string][]string{}
	for line := range strings.Lines(read(t, ".ci/"+name)) {
		if words := strings.Fields(line); len(words) > 0 && !strings.HasPrefix(line, "#") {
			found[words[0]] = append(found[words[0]], words[1:]...)
		}
	}
	return found
}

// A misspelled input would never change, and tests that no suite names would outdate none.
func TestTheInputsOfTheSuitesExist(t *testing.T) {
	inputs, suites := rows(t, "inputs"), rows(t, "suites")
	named := []string{"internal/test/archtest", "internal/test/qualify"} // of the unit tests, and of the weekly workflow
	for name, list := range inputs {
		if suites[name] == nil && name[0] != '@' {
			t.Errorf(".ci/suites has no %s", name)
		}
		for _, input := range list {
			named = append(named, input)
			paths, _ := filepath.Glob(filepath.Join(root, strings.TrimPrefix(input, ":!")))
			if len(paths) == 0 && inputs[input] == nil && !strings.Contains(input, "*_test.go") {
				t.Errorf("%s reads %s, which does not exist", name, input)
			}
		}
	}
	tests, _ := filepath.Glob(filepath.Join(root, "internal/test/*"))
	for _, path := range tests {
		if name := "internal/test/" + filepath.Base(path); !slices.Contains(named, name) {
			t.Errorf("name %s in .ci/inputs, for the suites that read it", name)
		}
	}
}

// passedEverything makes a repository with the real scripts and tables, in which each check has passed.
func passedEverything(t *testing.T, files map[string]string) (dir string, run func(...string) string) {
	t.Helper()
	dir = t.TempDir()
	run = func(args ...string) string {
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir}
		out, _ := cmd.CombinedOutput() // the callers judge by the output
		return string(out)
	}
	for _, name := range []string{"release-check", "inputs", "suites"} {
		files[".ci/"+name] = read(t, ".ci/"+name)
	}
	for path, content := range files {
		put(t, dir, path, content)
	}
	run("git", "init")
	run("git", "add", ".")
	run("git", "-c", "user.name=test", "-c", "user.email=", "commit", "--message=first")
	var results strings.Builder
	for _, name := range slices.AppendSeq([]string{"lint", "test", "smoke"}, maps.Keys(rows(t, "suites"))) {
		fmt.Fprintf(&results, "%s\tpassed\t1\tthen\t%s", name, run("git", "rev-parse", "HEAD"))
	}
	put(t, dir, "bin/results.tsv", results.String())
	return dir, run
}

func put(t *testing.T, dir, path, content string) {
	t.Helper()
	path = filepath.Join(dir, path)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestAPassStandsWhileItsInputsAreUnchanged(t *testing.T) {
	const version = "internal/config/version.go"
	cases := []struct{ path, from, to, outdated, stands string }{
		{version, "var Version = \"1\"\n", "var Version = \"2\"\n", "test wheel archives", "unit real model twins docs"},
		{version, "var Version = \"1\"\n", "var Version = \"1\"\nvar other int\n", "unit real faults", "model erasures"},
		{"CHANGELOG.md", "a", "b", "lint test", "unit docs wheel"},
		{"README.md", "a", "b", "unit docs", "real race"},
		{"internal/job/record.go", "a", "b", "e2e faults twins kubernetes", "model model-full engine erasures"},
		{"internal/worker/engine/commit.py", "a", "b", "engine histories twins", "model e2e faults fuzz"},
		{"internal/job/readers/pylance.txt", "a", "b", "engine histories real", "model"},
		{"internal/test/robustness/processes.py", "a", "b", "twins applications real", "faults race"},
		{"docs/contributing/model/run.sh", "a", "b", "model model-full", "real docs"},
		{"Makefile", "a", "b", "lint test unit", "real race twins model"},
		{".make/faults.mk", "a", "b", "faults trials", "real race twins model"},
		{".ci/suites", "make e2e", "make other", "e2e", "real model"},
	}
	files := map[string]string{}
	for _, c := range cases {
		files[c.path] = c.from
	}
	dir, run := passedEverything(t, files)
	if out := run("bash", ".ci/release-check", "--status"); strings.Contains(out, "not ") || strings.Contains(out, "outdated") {
		t.Fatalf("before any change: %s", out)
	}
	for _, c := range cases {
		put(t, dir, c.path, strings.Replace(files[c.path], c.from, c.to, 1))
		out := run("bash", ".ci/release-check", "--status")
		for verdict, names := range map[string]string{"outdated": c.outdated, "passed": c.stands} {
			for name := range strings.FieldsSeq(names) {
				if row := regexp.MustCompile(`(?m)^\| ` + name + ` \|.*`).FindString(out); !strings.Contains(row, verdict) {
					t.Errorf("after a change of %s: %q, want %s %s", c.path, row, name, verdict)
				}
			}
		}
		put(t, dir, c.path, files[c.path])
	}
}
