package cli

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
)

// machine runs commands with a state folder of its own.
type machine struct {
	t     *testing.T
	state string
}

// says returns all output of a command, which must end with a status and say some things.
func (m machine) says(status int, args []string, parts ...string) string {
	m.t.Helper()
	var out, errs bytes.Buffer
	got := Run(m.t.Context(), args, []string{"XDG_STATE_HOME=" + m.state}, output.Streams{In: strings.NewReader(""), Out: &out, Err: &errs})
	said := out.String() + errs.String()
	if got != status {
		m.t.Fatalf("%q exits with %d, want %d\n%s", args, got, status, said)
	}
	for _, part := range parts {
		if !strings.Contains(said, part) {
			m.t.Errorf("%q does not say %q:\n%s", args, part, said)
		}
	}
	return said
}

func (l tableFolder) copyTo(path string) {
	l.t.Helper()
	ok(l.t, os.CopyFS(l.at(path), os.DirFS(l.at("a.lance"))))
}

func TestCopiesOfToolsAreMaintainedOnlyByName(t *testing.T) {
	t.Parallel()
	l, m := newTableFolder(t), machine{t, t.TempDir()}
	l.copyTo(".snapshot/hourly/a.lance")
	l.copyTo("#recycle/a.lance")
	l.copyTo(".continue/index/a.lance")
	ok(t, errors.Join(os.Mkdir(l.at("lost+found"), 0), os.Mkdir(l.at("#recycle/.lancemaster"), 0o700)))

	m.says(exit.OK, []string{"run", l.dir, "--never", "cleanup"}, "4 tables", "local/.snapshot", "local/#recycle", "copies of tables")
	m.says(exit.OK, []string{"reclaim", l.at(".snapshot"), "--dry-run"}, "hourly/a.lance")
	m.says(exit.OK, []string{"run", l.at(".snapshot")}, "local/.snapshot/**", "never cleanup", "1 table")
	m.says(exit.OK, []string{"run", l.dir}, "5 tables")
}

func TestTheJournalStaysOutOfCommitsAndArchives(t *testing.T) {
	t.Parallel()
	l := newTableFolder(t)
	l.run(exit.OK, "")

	git := exec.CommandContext(t.Context(), "sh", "-c", "git init -q . && git add -A && git ls-files")
	git.Dir = l.dir
	git.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir()}
	added, err := git.CombinedOutput()
	if err != nil || !bytes.Contains(added, []byte("a.lance")) || bytes.Contains(added, []byte(".lancemaster")) {
		t.Errorf("git adds %s, %v", added, err)
	}
	tag, err := os.ReadFile(l.at(".lancemaster/CACHEDIR.TAG"))
	if err != nil || !bytes.HasPrefix(tag, []byte("Signature: 8a477f597d28d172789f06886806bc55")) {
		t.Errorf("the tag for backup tools is %q, %v", tag, err)
	}
}

func TestOnlyTheRulesTravelWithASyncedFolder(t *testing.T) {
	t.Parallel()
	l, one, other := newTableFolder(t), machine{t, t.TempDir()}, machine{t, t.TempDir()}
	ok(t, os.Mkdir(l.at("../.stfolder"), 0o700))

	one.says(exit.OK, []string{"run", l.dir, "--never", "cleanup"})
	if local.IsFolder(l.at(".lancemaster")) {
		t.Error("the journal is in the synced folder")
	}
	one.says(exit.OK, []string{"rule", "list", l.dir}, "cleanup")
	other.says(exit.OK, []string{"run", l.at("sub")}, "never cleanup")
	ok(t, os.Remove(l.at(".lancemaster")))
	one.says(exit.OK, []string{"run", l.dir}, "never cleanup")
}

func TestAJournalThatWasThereBeforeTheSyncStays(t *testing.T) {
	t.Parallel()
	l, m := newTableFolder(t), machine{t, t.TempDir()}
	run := []string{"run", l.dir}
	m.says(exit.OK, append(run, "--never", "cleanup"))
	ok(t, errors.Join(os.Mkdir(l.at(".stfolder"), 0o700), os.Remove(l.at(".lancemaster/.gitignore")))) // as a release has left it

	m.says(exit.OK, run, "never cleanup", "a sync tool copies the journal")
	if said := m.says(exit.OK, run); strings.Contains(said, "sync tool") {
		t.Errorf("it warns again:\n%s", said)
	}

	for _, pattern := range []string{"*.*", "raft/*.*"} {
		files, _ := filepath.Glob(l.at(".lancemaster/" + pattern))
		for _, file := range files {
			extension := filepath.Ext(file)
			ok(t, os.WriteFile(strings.TrimSuffix(file, extension)+".sync-conflict-20270105-120000-ABCDEFG"+extension, []byte("other"), 0o600))
		}
	}
	said := m.says(exit.OK, run, "never cleanup", "two machines have written this journal")

	_, advice, _ := strings.Cut(said, "stop lancemaster and run: ")
	advice, _, _ = strings.Cut(advice, "\n")
	ok(t, exec.CommandContext(t.Context(), "sh", "-c", advice).Run())
	m.says(exit.OK, run, "never cleanup")
	if local.IsFolder(l.at(".lancemaster")) {
		t.Errorf("the journal is in the folder after %q", advice)
	}
}

func TestAPlaceThatCannotHoldAJournal(t *testing.T) {
	t.Parallel()
	l, m := newTableFolder(t), machine{t, t.TempDir()}
	ok(t, os.WriteFile(l.at("../file"), nil, 0o600))

	m.says(exit.Failed, []string{"run", l.dir, "--data", l.at("../file/journal")}, "cannot hold the journal", "--data "+m.state)
	m.says(exit.Failed, []string{"up", l.dir, "--stub", "--listen", "127.0.0.1:0", "--data", l.at("../file/journal")}, "--data "+m.state)
}

func TestForgettingAPattern(t *testing.T) {
	t.Parallel()
	l, m := newTableFolder(t), machine{t, t.TempDir()}
	rules := "rules: [{tables: '**'}, {tables: sub/b, never: cleanup}, {tables: sub/c, lag: 2h}]"
	ok(t, os.WriteFile(l.at("../rules.yaml"), []byte(rules), 0o600))
	m.says(exit.OK, []string{"run", l.dir, "--rules", l.at("../rules.yaml")})

	m.says(exit.OK, []string{"run", l.dir, "--forget", "sub/*"}, "removed the rule for local/sub/c\n", "kept the rule for local/sub/b")
	m.says(exit.OK, []string{"run", l.dir, "--forget", "**"}, "removed the rule for local/**, local/sub/b\n", "No rule is left")
}
