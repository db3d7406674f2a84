//go:build real && linux

package real

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

func TestLearn(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"files", "s3"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			home := t.TempDir()
			d := disk{t, []string{"XDG_STATE_HOME=" + home}}
			folder := filepath.Join(t.TempDir(), "my tables")
			journal := filepath.Join(folder, ".lancemaster")
			if store == "s3" {
				s3 := programs.LaunchS3(t)
				folder = s3.Bucket + "/db"
				journal = home
				d.env = append(d.env, s3.Env()...)
			}
			script, _ := filepath.Abs("learn.py")
			application := []string{python, "-B", script, folder + "/items.lance"}
			if r := programs.Run(t, d.env, python, append(application[1:], "write")...); r.Code != 0 {
				t.Fatal(r)
			}
			watch := func(says ...string) (hits string) {
				t.Helper()
				args := slices.Concat([]string{"learn", folder, "--yes", "--python", python, "--"}, application, []string{"search"})
				r := programs.Run(t, d.env, programs.Path(t, "lancemaster"), args...)
				lacks := func(text string) bool { return !strings.Contains(r.Stderr, text) }
				if r.Code != 7 || strings.Count(r.Stdout, "\n") != 1 || slices.ContainsFunc(says, lacks) || !lacks("secret") {
					t.Fatalf("it should say %q: %s", says, r)
				}
				return r.Stdout
			}

			before := watch("metrics: [cosine], filters: [tenant], limits: [5]", "a key that is not known yet", "{column: file, operators: [equals]}")
			d.says(0, "for cosine as used by the observed queries", "run", folder, "--dry-run")
			if said := d.says(0, "built id_idx", "run", folder, "--index", "vec"); strings.Contains(said, "warning") {
				t.Errorf("the run says:\n%s", said)
			}
			after := watch("uses vec_idx and tenant_idx", "uses id_idx", "uses file_idx", "already have all that was learned")

			if after != before {
				t.Errorf("the hits were %s, and are %s", before, after)
			}
			d.says(0, "3 duplicate", "verify", folder)
			saved := filepath.Join(home, "rules.json")
			must(t, os.WriteFile(saved, []byte(programs.Run(t, d.env, programs.Path(t, "lancemaster"), "rule", "list", folder, "-o", "json").Stdout), 0o600))
			d.says(0, "the rules are as they were", "run", folder, "--rules", saved, "--dry-run")
			files := os.DirFS(journal)
			must(t, fs.WalkDir(files, ".", func(path string, entry fs.DirEntry, err error) error {
				if content, _ := fs.ReadFile(files, path); err == nil && !entry.IsDir() && bytes.Contains(content, []byte("secret3")) {
					t.Errorf("%s has a value of a filter", path)
				}
				return err
			}))
		})
	}
}

func TestALearnedIndexEarnsItsPlace(t *testing.T) {
	t.Parallel()
	d := disk{t, []string{"XDG_STATE_HOME=" + t.TempDir()}}
	folder := t.TempDir()
	table := filepath.Join(folder, "items.lance")
	script, _ := filepath.Abs("trial.py")
	application := func(action string) string {
		t.Helper()
		r := programs.Run(t, d.env, python, "-B", script, table, action)
		if r.Code != 0 {
			t.Fatal(r)
		}
		return r.Stdout
	}
	application("write")
	learned := programs.Run(t, d.env, programs.Path(t, "lancemaster"), "learn", folder, "--yes", "--python", python, "--", python, "-B", script, table, "search")
	if !strings.Contains(learned.Stderr, "scans text: ") {
		t.Fatal(learned)
	}
	said := d.says(0, "built id_idx", "run", folder)
	if hits := application("search"); !strings.Contains(said, "built text_learned_fts") || hits != learned.Stdout {
		t.Errorf("the hits were %s, and are %s after:\n%s", learned.Stdout, hits, said)
	}

	application("embed")
	const note = "id_idx is not built, since some upserts send only id, vec"
	if said := d.says(0, "nothing to do: "+note, "run", folder); !strings.Contains(said, "dropped id_idx") {
		t.Errorf("the index that slows the upserts stays:\n%s", said)
	}
	application("embed")
	if said := d.says(0, note, "run", folder, "-o", "json"); strings.Contains(said, string(job.OutcomeNothingToDo)) {
		t.Errorf("it is tried again:\n%s", said)
	}

	// Like LanceDB's create_fts_index, this replaces no index.
	const ownIndex = "import lance, sys; lance.dataset(sys.argv[1]).create_scalar_index('text', 'INVERTED', replace=False)"
	if r := programs.Run(t, d.env, python, "-c", ownIndex, table); r.Code != 0 {
		t.Fatal(r)
	}
	d.says(0, "dropped text_learned_fts", "run", folder)
	if said := d.says(0, note, "run", folder, "-o", "json"); strings.Contains(said, "text_learned_fts") {
		t.Errorf("the learned index comes back:\n%s", said)
	}
}
