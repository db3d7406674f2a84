package main

import (
	"go/build"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/long"
)

const repository = "../../.."

var (
	suiteRow     = regexp.MustCompile(`(?m)^([a-z][\w-]*) +\d+ +\S+ +(.+)$`) // in .ci/suites
	gateCheck    = regexp.MustCompile(`(?m)^check (\w+) \d+ '(.+)'$`)        // in .ci/run
	timedRow     = regexp.MustCompile("(?m)^\\| `([a-z][\\w-]*)` \\|.*\\| (?:\\d+ s )?\\|$")
	testCommand  = regexp.MustCompile(`(?m)^.*(?:\bgo test|-m pytest) .*$`)
	shellWord    = regexp.MustCompile(`'[^']*'|\S+`)
	testVariable = regexp.MustCompile(`os\.Getenv\("(\w+)"\)`)
)

// steps returns the commands of the gate's checks and of the suites, by name.
func steps(files map[string]string) map[string]string {
	commands := map[string]string{}
	for _, m := range slices.Concat(gateCheck.FindAllStringSubmatch(files[".ci/run"], -1), suiteRow.FindAllStringSubmatch(files[".ci/suites"], -1)) {
		commands[m[1]] = m[2]
	}
	return commands
}

// testRun is the words of a command line that runs go test or pytest.
type testRun []string

// testRuns asks make which tests a command would run.
func testRuns(t *testing.T, command string) (runs []testRun) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "make", append([]string{"--dry-run"}, strings.Fields(command)[1:]...)...)
	cmd.Dir = repository
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME")} // without the options of a make around this test
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", command, err, out)
	}
	for _, line := range testCommand.FindAllString(strings.ReplaceAll(string(out), "\\\n", " "), -1) {
		var run testRun
		for _, word := range shellWord.FindAllString(line, -1) {
			run = append(run, strings.Trim(word, "'"))
		}
		runs = append(runs, run)
	}
	return runs
}

func (r testRun) flag(name string) string {
	if i := slices.Index(r, name); i >= 0 {
		return r[i+1]
	}
	return ""
}

func (r testRun) runsPython(file string) bool {
	return slices.Contains(r, "pytest") && slices.ContainsFunc(r, func(word string) bool { return word == file || strings.HasPrefix(file, word+"/") })
}

// runsGo reports whether the command runs a whole Go test, given its file and its source.
func (r testRun) runsGo(name, file, source string) bool {
	context := build.Default
	context.BuildTags = strings.Fields(r.flag("-tags"))
	if built, err := context.MatchFile(filepath.Join(repository, path.Dir(file)), path.Base(file)); err != nil || !built {
		return false
	}
	inPackage := slices.ContainsFunc(r, func(word string) bool {
		tree, recursive := strings.CutSuffix(word, "...")
		return recursive && strings.HasPrefix("./"+file, tree) || strings.TrimSuffix(word, "/") == "./"+path.Dir(file)
	})
	skip := r.flag("-skip")
	if !inPackage || !regexp.MustCompile(r.flag("-run")).MatchString(name) || skip != "" && regexp.MustCompile(skip).MatchString(name) {
		return false
	}
	// A test may skip itself under -short, or without a variable.
	condition, _, skips := strings.Cut(source, "t.Skip")
	if !skips {
		return true
	}
	for _, m := range testVariable.FindAllStringSubmatch(condition, -1) {
		if !slices.ContainsFunc(r, func(word string) bool { return strings.HasPrefix(word, m[1]+"=") }) {
			return false
		}
	}
	return !strings.Contains(condition, "testing.Short()") || !slices.Contains(r, "-short")
}

// goTestIsRun reports whether there is a test of that name, and each one is run.
func goTestIsRun(name string, files map[string]string, runs []testRun) (found bool) {
	for file, content := range files {
		_, source, defined := strings.Cut(content, "\nfunc "+name+"(")
		if !defined || !strings.HasSuffix(file, "_test.go") {
			continue
		}
		source, _, _ = strings.Cut(source, "\n}\n")
		if !slices.ContainsFunc(runs, func(r testRun) bool { return r.runsGo(name, file, source) }) {
			return false
		}
		found = true
	}
	return found
}

// unrun returns the tests and make targets that a page names, and that none of the commands runs.
func unrun(t *testing.T, page string, files, commands map[string]string) (missing []string) {
	t.Helper()
	var runs []testRun
	var targets []string
	for _, command := range commands {
		runs = append(runs, testRuns(t, command)...)
		targets = append(targets, strings.Fields(command)...)
	}
	for _, span := range codeSpan.FindAllString(fence.ReplaceAllString(page, ""), -1) {
		name := strings.Trim(span, "`")
		isRun := true
		switch {
		case strings.HasPrefix(name, "make "):
			isRun = slices.Contains(targets, strings.Fields(name)[1])
		case strings.HasPrefix(name, "Test"):
			isRun = goTestIsRun(name, files, runs)
		case strings.HasPrefix(path.Base(name), "test_"):
			isRun = slices.ContainsFunc(runs, func(r testRun) bool { return r.runsPython(name) })
		}
		if !isRun {
			missing = append(missing, name)
		}
	}
	return missing
}

func TestEveryPromiseHasATestThatIsRun(t *testing.T) {
	long.Test(t)
	files := sources(t, os.DirFS(repository))
	for _, name := range unrun(t, files["docs/contributing/design.md"], files, steps(files)) {
		t.Errorf("design.md relies on %s, which neither .ci/run nor a suite of .ci/suites runs", name)
	}

	// A build tag, -skip, a variable, a package and a target: each can keep a test from running.
	want := []string{"TestKillUnderLoad", "TestKills", "TestTrials", "TestScenarios", "make twins", "internal/worker/engine/tests/test_readers.py"}
	page := "`TestLayouts` `make real` `" + strings.Join(want, "` `") + "`"
	if got := unrun(t, page, files, map[string]string{"real": "make real"}); !slices.Equal(got, want) {
		t.Errorf("make real alone leaves out %v, want %v", got, want)
	}
}

func TestEverySuiteIsDocumented(t *testing.T) {
	files := sources(t, os.DirFS(repository))
	undocumented := steps(files)
	for _, m := range timedRow.FindAllStringSubmatch(files["docs/contributing/testing.md"], -1) {
		if undocumented[m[1]] == "" {
			t.Errorf("testing.md has a row for %s, which is no suite", m[1])
		}
		delete(undocumented, m[1])
	}
	for name := range undocumented {
		t.Errorf("testing.md has no row for %s", name)
	}
}
