package worker

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/readers"
)

func TestAnInstallationLeavesThatOfAnotherPinAlone(t *testing.T) {
	for installed, want := range map[string]string{readers.Pylance: "python", "1.0.0": "python-" + readers.Pylance} {
		parent := t.TempDir()
		if err := os.Mkdir(filepath.Join(parent, "python"), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(parent, "python", "pylance-"+installed), nil, 0o600); err != nil {
			t.Fatal(err)
		}

		if got := InstallFolder(parent); got != filepath.Join(parent, want) {
			t.Errorf("beside pylance %s the folder is %s, want %s", installed, got, want)
		}
	}
}
