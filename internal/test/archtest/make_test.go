package archtest

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var helpLine = regexp.MustCompile(`(?m)^  ([a-z0-9-]+) `)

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
