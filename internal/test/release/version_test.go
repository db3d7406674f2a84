package release

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/config"
)

const repository = "../../../"

// captured returns the first group of each match of a pattern in a file of the repository.
func captured(t *testing.T, file, pattern string) (groups []string) {
	t.Helper()
	for _, m := range regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(read(t, repository+file), -1) {
		groups = append(groups, m[1])
	}
	if len(groups) == 0 {
		t.Fatalf("nothing in %s matches %s", file, pattern)
	}
	return groups
}

// Archives and images take their version from make, and wheels from the pattern in pyproject.toml.
func TestEveryBuildHasTheVersionOfTheSource(t *testing.T) {
	version := config.BuildInfo().Version
	if !regexp.MustCompile(`^\d+\.\d+\.\d+(-dev)?$`).MatchString(version) {
		t.Errorf("the version is %q; use X.Y.Z or X.Y.Z-dev, which both semver and pip accept", version)
	}

	cmd := exec.CommandContext(t.Context(), "make", "--silent", "-C", repository, "version")
	cmd.Env = append(os.Environ(), "MAKEFLAGS=")
	ofMake, err := cmd.Output()
	check(t, err)
	if got := strings.TrimSpace(string(ofMake)); got != version {
		t.Errorf("make has the version %q, the program %q", got, version)
	}

	source := captured(t, "pyproject.toml", `^\[tool.hatch.version\]\npath = "(.+)"$`)[0]
	pattern := captured(t, "pyproject.toml", `^pattern = '(.+)'$`)[0]
	if got := captured(t, source, pattern)[0]; got != version {
		t.Errorf("wheels have the version %q, the program %q", got, version)
	}
}

func TestEveryReleaseIsPinnedAndDocumented(t *testing.T) {
	sections := captured(t, "CHANGELOG.md", `^## (\S+)`)
	newest := config.Version
	if number, unreleased := strings.CutSuffix(config.Version, "-dev"); unreleased {
		newest = "Unreleased"
		if slices.Contains(sections, number) {
			t.Errorf("%s is released; raise the version", number)
		}
	}
	if sections[0] != newest {
		t.Errorf("the changelog begins with %s, want %s", sections[0], newest)
	}

	folders, err := os.ReadDir("testdata")
	check(t, err)
	var pinned []string
	for _, folder := range folders {
		pinned = append(pinned, folder.Name())
	}
	const upgrades = ".make/upgrades.mk"
	const table = "docs/reference/compatibility.md"
	for where, releases := range map[string][]string{
		"the changelog": sections[1:],
		table:           captured(t, table, "^\\| ([\\d.]+) \\| `\\w+` \\|"),
	} {
		slices.Sort(releases)
		if !slices.Equal(releases, pinned) {
			t.Errorf("%s has the releases %v, but testdata has %v", where, releases, pinned)
		}
	}
	documented := captured(t, table, "^\\| ([\\d.]+ \\| `\\w+)` \\|")[0]
	built := captured(t, upgrades, `^PREVIOUS_RELEASE := (.+)$`)[0] + " | `" + captured(t, upgrades, `^PREVIOUS_COMMIT := (\w+)$`)[0]
	if documented != built || pinned[len(pinned)-1] != previousRelease || !strings.HasPrefix(built, previousRelease+" ") {
		t.Errorf("the previous release is %s in %s, %s in %s, and %s in the tests", documented, table, built, upgrades, previousRelease)
	}
}
