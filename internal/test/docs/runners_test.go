package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const sampleSuites = `# a comment
[verdict]
judging  5 - echo "judged with seed $SEED and $GOTOOLCHAIN"
[search]
bad      5 - false
good     5 - echo "searched with seed ${SEED:-of its own}"
partial  5 - echo 'some: SKIPPED: no strace'
`

// ciTree is a repository with the real scripts of .ci, a gate that only says so, and the sample suites.
type ciTree struct {
	t   *testing.T
	dir string
}

func newCITree(t *testing.T) ciTree {
	t.Helper()
	tree := ciTree{t, t.TempDir()}
	if err := os.CopyFS(filepath.Join(tree.dir, ".ci"), os.DirFS(repository+"/.ci")); err != nil {
		t.Fatal(err)
	}
	tree.write(".ci/suites", sampleSuites)
	tree.write(".ci/release-go.txt", "go1.2.3\n")
	tree.write(".ci/run", "source .ci/steps.sh\nstep gate 5 'echo the gate has run; test ! -e bin/broken'\n")
	tree.write(".gitignore", "bin\n")
	if out, err := tree.run("git init && git add . && git -c user.name=test -c user.email= commit --message first"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return tree
}

func (c ciTree) write(name, content string) {
	c.t.Helper()
	path := filepath.Join(c.dir, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)); err != nil {
		c.t.Fatal(err)
	}
}

func (c ciTree) run(line string) (string, error) {
	cmd := exec.CommandContext(c.t.Context(), "bash", "-c", line)
	cmd.Dir = c.dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + c.dir, "TMPDIR=" + c.t.TempDir()}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestEachSuiteOfTheSearchGetsItsOwnResult(t *testing.T) {
	t.Parallel()
	tree := newCITree(t)

	if out, err := tree.run("bash .ci/nightly"); err == nil || !strings.Contains(out, "searched with seed of its own\n") {
		t.Errorf("the search ended with %v:\n%s", err, out)
	}
	results, err := os.ReadFile(filepath.Join(tree.dir, "bin/results.tsv"))
	if err != nil || !regexp.MustCompile(`^bad\tFAILED\t\d+\t.*\ngood\tpassed\t.*\npartial\tFAILED\t.*\n$`).Match(results) {
		t.Errorf("the results are %q, %v", results, err)
	}
	for arguments, passes := range map[string]bool{"^good$": true, "--suite judging": true, "judging": false, "misspelled": false} {
		if out, err := tree.run("bash .ci/nightly " + arguments); (err == nil) != passes {
			t.Errorf("nightly %s ended with %v:\n%s", arguments, err, out)
		}
	}
	const matrix = `[{"suite":"judging","timeout":15},{"suite":"good","timeout":15}]` + "\n"
	if out, err := tree.run("bash .ci/nightly --matrix seed"); err != nil || out != matrix {
		t.Errorf("the matrix is %q, %v", out, err)
	}
}

func TestTheVerdictRunsTheGateAndItsOwnSuitesWithAFixedSeed(t *testing.T) {
	t.Parallel()
	tree := newCITree(t)

	out, err := tree.run("SEED=7 bash .ci/release-check")
	if err != nil || !strings.Contains(out, "judged with seed 1 and go1.2.3\n") || !strings.HasSuffix(out, "2 passed, 0 failed\n") {
		t.Errorf("the verdict ended with %v:\n%s", err, out)
	}

	tree.write("bin/broken", "")
	if out, err := tree.run("bash .ci/release-check"); err == nil || !strings.HasSuffix(out, "1 passed, 1 failed\n") {
		t.Errorf("with a failing gate, the verdict ended with %v:\n%s", err, out)
	}

	tree.write("uncommitted", "")
	if out, err := tree.run("bash .ci/release-check"); err == nil || strings.Contains(out, "the gate has run") {
		t.Errorf("with an uncommitted file, the verdict ended with %v:\n%s", err, out)
	}
}
