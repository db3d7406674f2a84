package plans

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

func TestAQuestionThatFailsEndsOnlyItsOwnPlan(t *testing.T) {
	table := filepath.Join(t.TempDir(), "items.lance")
	if err := os.CopyFS(table, os.DirFS(lancetest.Fixture(t, "indexed.lance"))); err != nil {
		t.Fatal(err)
	}
	var planner Planner
	ask := func(question string, byLance bool) *Failure {
		q := Question{Ask: question, ByLance: byLance, NowNs: time.Now().UnixNano()}
		return planner.Answer(t.Context(), new(tablefs.FS), "file://"+table, nil, q).Failure
	}
	if own, byLance := ask("make", false), ask("make", true); own != nil || byLance != nil {
		t.Fatal(own, byLance)
	}
	const branch = "tree/dev/_versions/1.manifest"
	if err := os.MkdirAll(filepath.Dir(filepath.Join(table, branch)), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(table, branch), nil, 0o644); err != nil {
		t.Fatal(err)
	}

	failure := ask("recheck", false)

	if failure == nil || failure.Kind != "damaged" || failure.Path != branch {
		t.Errorf("the damaged manifest of a new branch is not named: %+v", failure)
	}
	if ask("dead", false) == nil {
		t.Error("a plan that lacks a root still says which files are dead")
	}
	if failure := ask("dead", true); failure != nil {
		t.Errorf("the other plan has ended too: %+v", failure)
	}
}
