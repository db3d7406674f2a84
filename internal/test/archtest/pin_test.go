package archtest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const pinFile = "internal/job/readers/pylance.txt"

var (
	// followsPin are the files that `make repin` generates, and the records of past releases.
	followsPin = regexp.MustCompile(`^(` + pinFile + `|internal/job/readers/compatibility\.json|internal/test/compatibility/measured/.*` +
		`|docs/reference/(cli/worker|older-applications)\.md|CHANGELOG\.md|internal/test/release/testdata/.*)$`)
	// namesReleases are the files in which a whole version is data: tests, the manual's sample output, and other packages' pins.
	namesReleases = regexp.MustCompile(`_test\.go$|(^|/)(tests|testdata|requirements)/|^docs/maintenance\.md$|go\.(mod|sum)$|package(-lock)?\.json$`)
)

func TestThePylanceVersionIsSpelledOnce(t *testing.T) {
	pin, err := os.ReadFile(filepath.Join(root, pinFile))
	if err != nil {
		t.Fatal(err)
	}
	eachFile(t, func(path string, content []byte) {
		for _, fault := range checkPin(strings.TrimSpace(string(pin)), path, string(content)) {
			t.Error(fault)
		}
	})
}

// checkPin finds what would be stale after the pin moves: a requirement, a demand in words, or the whole version.
// A fact, such as "since Lance 8" or "measured with pylance 8", names only the major version, and stays.
func checkPin(pin, path, content string) (faults []string) {
	if followsPin.MatchString(path) {
		return nil
	}
	major, _, _ := strings.Cut(pin, ".")
	pattern := `pylance(\[\w+\])? ?[=<>~]= ?` + major + `\b|(?i:\b(needs?|requires?|install|only with)\b[^.;,]*)\bpylance ` + major + `\b`
	if !namesReleases.MatchString(path) {
		pattern += `|(^|[^\d.])` + regexp.QuoteMeta(pin) + `\b`
	}
	stale := regexp.MustCompile(pattern)
	for number, line := range strings.Split(content, "\n") {
		if strings.Contains(line, major) && stale.MatchString(line) {
			faults = append(faults, fmt.Sprintf("%s:%d: spells the pinned pylance; read it from %s, or write a fact as \"Lance %s\"",
				path, number+1, pinFile, major))
		}
	}
	return faults
}

func TestCheckPin(t *testing.T) {
	for _, c := range []struct{ path, text, want string }{
		{"a.sh", "true\npip install 'pylance[numpy]==99.0.1'", "a.sh:2: spells"},
		{"a_test.go", `want := "pylance>=99,<100"`, "spells"},
		{"a.py", `then("install 99.0.1")`, "spells"},
		{"a.md", "A worker needs Python with pylance 99.", "spells"},
		{"a_test.go", `Engine: "pylance 99.0.1"`, ""},
		{"a.md", "Before Lance 99, a commit needs a guard. It was measured with pylance 99.", ""},
		{"a.sh", "pip install pylance==4.0.1 lancedb==0.99.0.1", ""},
		{"CHANGELOG.md", "Workers need pylance 99.", ""},
	} {
		wantFault(t, checkPin("99.0.1", c.path, c.text), c.want)
	}
}
