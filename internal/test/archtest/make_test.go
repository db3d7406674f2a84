package archtest

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// toolPath finds the scripts and pinned tools that recipes share, as opposed to the source that a suite tests.
	toolPath  = regexp.MustCompile(`\.(?:make|ci)/[\w.-]*\w|deploy/demo/python\.sh`)
	shellPath = regexp.MustCompile(`\bbash ([\w./-]+\.sh)`)
	// makeCall finds the target that a script makes. Its options tell a call from advice in a message.
	makeCall = regexp.MustCompile(`\bmake (?:--\S+ |-C \S+ )+([a-z-]+)`)
	helpLine = regexp.MustCompile(`(?m)^  ([a-z0-9-]+) `)
)

func read(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func makeFiles(t *testing.T) []string {
	t.Helper()
	files, err := fs.Glob(os.DirFS(root), ".make/*.mk")
	if err != nil {
		t.Fatal(err)
	}
	return append(files, "Makefile")
}

// runMake runs make without the options of a make around this test.
func runMake(t *testing.T, args ...string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "make", args...)
	cmd.Dir = root
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "GO=true"}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// dryRun returns all that make would run in a new clone, with its shell and environment, if it read only the given files.
func dryRun(t *testing.T, files, args []string) (string, error) {
	t.Helper()
	only := "--file=" + strings.Join(append([]string{os.DevNull}, files...), " --file=")
	options := []string{
		"--dry-run", "--always-make", "MAKE=make " + only,
		"--eval=environment: ; +: $(SHELL) $(.SHELLFLAGS); env -u MAKEFLAGS | sort", "environment",
	}
	out, err := runMake(t, slices.Concat(strings.Fields(only), options, args)...)
	return strings.ReplaceAll(out, only, ""), err
}

// scriptsOf returns the source of the shell scripts that the commands run.
func scriptsOf(t *testing.T, commands string) string {
	t.Helper()
	var source strings.Builder
	for _, m := range shellPath.FindAllStringSubmatch(commands, -1) {
		source.WriteString(read(t, m[1]))
	}
	return source.String()
}

// checkMakeInputs compares the make files and scripts among a suite's paths with those that its row of .ci/suites uses.
func checkMakeInputs(t *testing.T, suite, paths []string) (faults []string) {
	t.Helper()
	packages, args := suite[1], slices.Clone(suite[3:])
	whole := func() string {
		out, err := dryRun(t, []string{"Makefile"}, args)
		if err != nil {
			t.Fatalf("make %v: %v: %s", args, err, out)
		}
		return out
	}
	commands := whole()
	for _, m := range makeCall.FindAllStringSubmatch(scriptsOf(t, commands), -1) {
		if !slices.Contains(args, m[1]) {
			args = append(args, m[1])
			commands = whole()
		}
	}
	suffice := func(files []string) bool {
		out, err := dryRun(t, files, args)
		return err == nil && out == commands
	}

	files := slices.DeleteFunc(slices.Clone(paths), func(name string) bool { return path.Ext(name) != ".mk" })
	if !suffice(files) {
		return []string{"lacks a make file: the Makefile gives other commands or variables than " + strings.Join(files, " ")}
	}
	used := toolPath.FindAllString(commands+scriptsOf(t, commands), -1)
	if packages != "-" {
		used = append(used, ".ci/install.sh")
	}
	for i, file := range files {
		if !suffice(slices.Concat(files[:i], files[i+1:])) {
			used = append(used, file)
		}
	}
	for _, name := range used {
		if !slices.Contains(paths, name) {
			faults = append(faults, "lacks "+name)
		}
	}
	for _, name := range paths {
		if (toolPath.MatchString(name) || name == "Makefile" || name == ".make") && !slices.Contains(used, name) {
			faults = append(faults, "does not use "+name)
		}
	}
	slices.Sort(faults)
	return slices.Compact(faults)
}

func TestASuiteNamesTheMakeFilesThatItUses(t *testing.T) {
	inputs := rows(t, "inputs")
	for name, suite := range rows(t, "suites") {
		var paths []string
		for _, input := range inputs[name] {
			if input[0] == '@' {
				paths = append(paths, inputs[input]...)
			} else {
				paths = append(paths, input)
			}
		}
		if paths == nil || slices.Contains(paths, ".") {
			continue // it reads everything
		}
		for _, fault := range checkMakeInputs(t, suite, paths) {
			t.Errorf(".ci/inputs: %s %s", name, fault)
		}
	}
}

func TestCheckMakeInputs(t *testing.T) {
	for _, c := range []struct{ suite, paths, want string }{
		{"1 - make model", ".make/base.mk .make/model.mk", ""},
		{"1 - make model", ".make/base.mk", "lacks a make file"},
		{"1 - make model", ".make/model.mk", "lacks a make file"}, // only the environment differs
		{"1 - make model", ".make/base.mk .make/model.mk .make/lint.mk", "does not use .make/lint.mk"},
		{"1 - make model", ".make/base.mk .make/model.mk .make/vuln.sh", "does not use .make/vuln.sh"},
		{"1 spin make model", ".make/base.mk .make/model.mk", "lacks .ci/install.sh"},
		{"1 - make build", ".make/base.mk .make/build.mk", "lacks .make/compile.sh"},
		{"1 - make wheel", ".make/base.mk .make/package.mk .make/release.sh", "lacks .make/reference"},
	} {
		wantFault(t, checkMakeInputs(t, strings.Fields(c.suite), strings.Fields(c.paths)), c.want)
	}
}

func TestMakeFilesAreShort(t *testing.T) {
	const limit = 200
	for _, name := range makeFiles(t) {
		if lines := strings.Count(read(t, name), "\n"); lines > limit {
			t.Errorf("%s has %d lines, more than %d; move a subject into a file of its own in .make", name, lines, limit)
		}
	}
}

func TestHelpShowsADozenTargetsAndLeadsToAll(t *testing.T) {
	short, err := runMake(t)
	if err != nil || len(helpLine.FindAllString(short, -1)) != 12 || !strings.Contains(short, "make help-all") {
		t.Errorf("make: %v\n%s", err, short)
	}
	all, err := runMake(t, "help-all")
	if err != nil {
		t.Fatalf("make help-all: %v\n%s", err, all)
	}
	described := regexp.MustCompile(`(?m)^(\S+):.*## `)
	for _, name := range makeFiles(t) {
		for _, m := range described.FindAllStringSubmatch(read(t, name), -1) {
			if !strings.Contains(all, "\n  "+m[1]+" ") {
				t.Errorf("make help-all does not list %s of %s", m[1], name)
			}
		}
	}
}
