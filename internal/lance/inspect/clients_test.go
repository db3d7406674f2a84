package inspect

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
)

// LANCEMASTER_CLIENTS lists Python environments with LanceDB, as make compatibility does.
func TestClientsThatReplaceATextIndexAreToldFromThoseThatOptimize(t *testing.T) {
	clients := strings.Fields(os.Getenv("LANCEMASTER_CLIENTS"))
	if len(clients) == 0 {
		t.Skip("LANCEMASTER_CLIENTS is not set")
	}
	seed := cmp.Or(os.Getenv("SEED"), "1")
	for _, client := range clients {
		t.Run(filepath.Base(client), func(t *testing.T) {
			folder := t.TempDir()
			write := exec.CommandContext(t.Context(), filepath.Join(client, "bin/python3"), "-B", "testdata/textindexes.py", folder, seed)
			write.Env = append(os.Environ(), "LANCE_CPU_THREADS=8", "LANCE_FTS_NUM_SHARDS=4") // as on a large machine
			if out, err := write.CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			tables, _ := filepath.Glob(filepath.Join(folder, "*.lance"))
			if len(tables) == 0 {
				t.Fatal("no table was written")
			}
			for _, table := range tables {
				h, err := (&Reader{}).History(t.Context(), "file://"+table, nil, History{})

				habit, _, _ := strings.Cut(filepath.Base(table), "-")
				replaces := habit == "replaces" || habit == "both"
				if err != nil || job.KeepsReplacing(h.Builds, "text_idx", indextype.Inverted) != replaces {
					t.Errorf("with seed %s, %s has %d builds: %v", seed, filepath.Base(table), len(h.Builds), err)
				}
			}
		})
	}
}
