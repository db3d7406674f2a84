//go:build real && linux

package real

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// hasSecret reports whether a file has the value that reclaim.py deletes.
func hasSecret(t *testing.T, table string) (found bool) {
	t.Helper()
	files := os.DirFS(table)
	must(t, fs.WalkDir(files, ".", func(path string, _ fs.DirEntry, _ error) error { // a cleanup may be at work
		content, _ := fs.ReadFile(files, path)
		found = found || bytes.Contains(content, []byte("ada@example.org"))
		return nil
	}))
	return found
}

// Scan and reclaim count dead bytes by their size, and free them in a table of one fragment.
func TestDeadBytesOfALoneFragment(t *testing.T) {
	t.Parallel()
	d, db := disk{t: t}, t.TempDir()
	d.lance("wasteful", db)
	var scanned struct {
		Space struct {
			Tables []struct {
				Table string
				liveness.Space
			}
		}
	}
	must(t, json.Unmarshal([]byte(d.says(0, "lancemaster reclaim "+db, "scan", db, "-o", "json")), &scanned))
	d.says(0, "Freed", "reclaim", db, "--yes")
	if len(scanned.Space.Tables) != 6 {
		t.Errorf("scan names %+v", scanned.Space.Tables)
	}
	for _, table := range scanned.Space.Tables {
		if freed := float64(table.Stored - sizeOf(t, table.Table)); freed < 0.9*float64(table.Dead()) || freed > 1.1*float64(table.Dead()) {
			t.Errorf("%s had %d dead bytes, and has lost %.0f", table.Table, table.Dead(), freed)
		}
	}
	d.says(0, "nothing to free", "reclaim", db)
}

func TestErase(t *testing.T) {
	t.Parallel()
	d, db := disk{t: t}, t.TempDir()
	plain, held, ruled := db+"/plain.lance", db+"/held.lance", db+"/ruled.lance"
	d.lance("forgotten", plain)
	d.lance("remembered", held)
	d.lance("forgotten", ruled)
	d.says(0, "", "run", ruled, "--keep-versions", "30d")

	d.says(0, "the tag before and the clone or permutation "+db+"/clone.lance may keep", "reclaim", db, "--erase", "--dry-run")
	said := d.says(3, "NOT_ERASED", "reclaim", db, "--erase", "--yes", "-o", "json")
	for _, holder := range []string{"the tag before", db + "/clone.lance", "the retention"} {
		if !strings.Contains(said, holder) {
			t.Errorf("%q is not named: %s", holder, said)
		}
	}
	if hasSecret(t, plain) || !hasSecret(t, held) || !hasSecret(t, ruled) {
		t.Error("only the table without a holder should be erased")
	}

	must(t, os.RemoveAll(db+"/clone.lance"))
	must(t, os.Remove(held+"/_refs/tags/before.json"))
	d.says(0, "Erased 3 of 3 tables", "reclaim", db, "--erase", "--ignore-rules", "--yes")
	if hasSecret(t, db) {
		t.Error("the value is left")
	}
}

func TestEraseWithin(t *testing.T) {
	t.Parallel()
	tb := &table{t: t, folder: t.TempDir()}
	d, plain, held := disk{t: t}, tb.folder+"/plain.lance", tb.folder+"/held.lance"
	d.lance("forgotten", plain)
	d.lance("remembered", held)
	tb.up()
	rule := []string{"keep", "local/**", "--erase-within", "6s", "--keep-versions", "2s"}
	if tb.lancemaster(rule...) == 0 || tb.lancemaster(append(rule, "--fresh-handles")...) != 0 {
		t.Fatal("just the rule that keeps versions for open handles should be refused")
	}
	preview := programs.Run(t, tb.env, programs.Path(t, "lancemaster"), append(rule, "--fresh-handles", "--dry-run")...)
	if !strings.Contains(preview.Stdout+preview.Stderr, "local/held will miss its deadline for erasure: the tag before") {
		t.Errorf("the preview does not name the tag: %s", preview)
	}
	await.Until(t, patience, "the erasure", func() bool { return !hasSecret(t, plain) })
	await.Until(t, patience, "the missed deadline", func() bool {
		shown := programs.Run(t, tb.env, programs.Path(t, "lancemaster"), "table", "show", "local/held").Stdout
		return strings.Contains(shown, "ERASURE_OVERDUE") && strings.Contains(shown, "the tag before")
	})
}

func TestADeadlineNamesItsHoldersFirstAndFinishesWithoutThem(t *testing.T) {
	t.Parallel()
	d, db := disk{t: t}, t.TempDir()
	held := db + "/held.lance"
	d.lance("remembered", held)
	written := func() int64 { return sizeOf(t, held+"/data") + sizeOf(t, held+"/_indices") }
	before := written()
	named := "the tag before and the clone or permutation " + db + "/clone.lance may keep removed values"

	d.says(3, named, "run", db, "--erase-within", "30d", "--fresh-handles")
	d.says(3, named, "run", db, "--erase-within", "3s", "--keep-versions", "1s")
	d.says(3, named, "run", db)
	if after := written(); after != before {
		t.Errorf("its rows and indexes took %d bytes, and now %d", before, after)
	}

	must(t, os.RemoveAll(db+"/clone.lance"))
	must(t, os.Remove(held+"/_refs/tags/before.json"))
	await.Until(t, patience, "the erasure", func() bool {
		programs.Run(t, d.env, programs.Path(t, "lancemaster"), "run", db, "--python", python)
		return !hasSecret(t, held)
	})
}

func TestEraseNamesTheVersionsOfABucket(t *testing.T) {
	t.Parallel()
	for status, s3 := range map[int]*programs.S3{0: programs.LaunchS3(t), 3: programs.LaunchVersionedS3(t)} {
		d := disk{t: t, env: s3.Env()}
		d.lance("forgotten", s3.Bucket+"/db/items.lance")
		want := map[int]string{0: "1 of 1 table", 3: "the bucket keeps versions"}[status]
		d.says(status, want, "reclaim", s3.Bucket+"/db", "--erase", "--yes", "--data", t.TempDir())
	}
}
