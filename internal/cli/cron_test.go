package cli

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
)

// says runs a command whose home folder is the one above the tables, and returns both of its streams.
func (l tableFolder) says(want int, args ...string) string {
	l.t.Helper()
	var out, errs bytes.Buffer
	if got := Run(l.t.Context(), args, []string{"HOME=" + l.at("..")}, output.Streams{In: strings.NewReader(""), Out: &out, Err: &errs}); got != want {
		l.t.Fatalf("%q exits with %d, want %d\n%s%s", args, got, want, &out, &errs)
	}
	return out.String() + errs.String()
}

func TestLookingBackNeedsNoMasterAndStartsNoJob(t *testing.T) {
	t.Parallel()
	l := newTableFolder(t)
	if said := l.says(exit.Failed, "status", l.dir); !strings.Contains(said, "has no journal") || local.IsFolder(l.at(discover.JournalName)) {
		t.Errorf("before the first run: %s", said)
	}
	if said := l.says(exit.OK, "run", l.dir, "--quiet"); said != "" {
		t.Errorf("a quiet run says: %s", said)
	}
	copyWhole(t, "behind.lance", l.at("behind.lance"))
	if said := l.says(exit.OK, "status", l.dir); !strings.HasPrefix(said, "4 tables under rules") || strings.Contains(said, "worker") {
		t.Errorf("the status is: %s", said)
	}
	if said := l.says(exit.OK, "job", "list", l.dir); !strings.HasPrefix(said, "JOB") || strings.Count(said, "\n") != 1 {
		t.Errorf("the jobs are: %s", said)
	}
}

func TestLookingBackNeitherMakesNorMovesAJournal(t *testing.T) {
	t.Parallel()
	l := newTableFolder(t)
	data := t.TempDir()
	l.says(exit.Failed, "status", l.dir, "--data", data)
	if files, _ := os.ReadDir(data); len(files) > 0 {
		t.Errorf("it has made %v", files)
	}
	l.says(exit.OK, "run", l.dir, "--data", data)
	ok(t, os.Rename(l.dir, l.dir+"2"))
	l.says(exit.Failed, "status", t.TempDir(), "--data", data)
	ok(t, os.Rename(l.dir+"2", l.dir))
	if said := l.says(exit.Failed, "job", "show", "9", l.dir, "--data", data); !strings.Contains(said, "job list "+l.dir+" --data "+data) {
		t.Errorf("of an unknown job it says: %s", said)
	}
}

func TestARunLogsInPlainText(t *testing.T) {
	t.Parallel()
	l := newTableFolder(t)
	l.says(exit.OK, "run", l.dir)
	ok(t, os.Rename(l.dir, l.dir+"2"))
	if said := l.says(exit.OK, "run", l.dir+"2", "--quiet"); !strings.HasPrefix(said, "warning: the folder has another path") || strings.Contains(said, "level=") {
		t.Errorf("it says: %s", said)
	}
	ok(t, os.Rename(l.dir+"2", l.dir))
	if said := l.says(exit.OK, "run", l.dir, "--log-level=warn"); !strings.Contains(said, "level=WARN") {
		t.Errorf("with a level it says: %s", said)
	}
}

func TestATildeIsTheHomeFolderUnlessItHasAJournal(t *testing.T) {
	l := newTableFolder(t)
	t.Chdir(t.TempDir())
	l.says(exit.OK, "run", "~/lake", "--data=~/new")
	if local.IsFolder("~") || !local.IsFolder(l.at("../new")) {
		t.Error("the journal is not in the home folder")
	}
	l.says(exit.OK, "run", "~/lake", "--data=./~/old", "--never=cleanup")
	if said := l.says(exit.OK, "run", "~/lake", "--data=~/old"); !strings.Contains(said, "never cleanup") {
		t.Errorf("the rule is lost: %s", said)
	}
}
