package discover

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
	"github.com/lancemaster/lancemaster/internal/test/await"
)

func writeVersion(table string, version uint64, manifest []byte) error {
	versions := filepath.Join(table, lance.VersionsDir)
	return errors.Join(os.MkdirAll(versions, 0o755), os.WriteFile(filepath.Join(versions, lancetest.V2Name(version)), manifest, 0o644))
}

func TestASecondSearchFindsEachNewClone(t *testing.T) {
	plain := lancetest.File(lancetest.OneColumn(), nil)
	borrowed := lancetest.Msg{}.Text(1, "a.lance").Num(7, 1)
	clone := lancetest.File(lancetest.OneColumn().Raw(2, lancetest.Msg{}.Raw(2, borrowed)).Raw(18, lancetest.Msg{}.Num(1, 1).Num(3, 1).Text(4, "/source.lance")), nil)
	changes := map[string]func(table string) error{
		"a new table":             func(table string) error { return writeVersion(table+"2.lance", 1, clone) },
		"a new version":           func(table string) error { return writeVersion(table, 2, clone) },
		"a manifest written over": func(table string) error { return writeVersion(table, 1, clone) },
		"a table made again":      func(table string) error { return errors.Join(os.RemoveAll(table), writeVersion(table, 1, clone)) },
		"a new link":              func(table string) error { return os.Symlink(filepath.Dir(table), table+"/data") },
		"a backdated version": func(table string) error {
			info, err := os.Stat(table + "/" + lance.VersionsDir)
			if err != nil {
				return err
			}
			return errors.Join(writeVersion(table, 2, clone), os.Chtimes(table+"/"+lance.VersionsDir, time.Time{}, info.ModTime()))
		},
	}
	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			folder, r := t.TempDir(), NewFinder(new(inspect.Reader))
			if !stampsChanges(folder) {
				t.Skip("this file system gives no proofs")
			}
			table := folder + "/t.lance"
			if err := errors.Join(writeVersion(table, 1, plain), writeVersion(folder+"/other.lance", 1, plain)); err != nil {
				t.Fatal(err)
			}
			var first Survey
			await.Until(t, time.Minute, "both tables have a proof", func() bool {
				first = r.Clones(t.Context(), "file://"+folder, nil)
				return len(first.plain) == 2
			})
			if same := r.ClonesAgain(t.Context(), "file://"+folder, nil, first); same.Tables != 2 || len(same.plain) != 2 || len(same.Clones) > 0 {
				t.Errorf("without a change, the second search has found %+v", same)
			}
			if err := change(table); err != nil {
				t.Fatal(err)
			}
			if second := r.ClonesAgain(t.Context(), "file://"+folder, nil, first); len(second.Clones) != 1 || second.Doubt != nil {
				t.Errorf("the second search has found %+v", second)
			}
		})
	}
}

// These can become clones without a change of the folders or of the last whole manifest.
func TestWhichTablesGetNoProof(t *testing.T) {
	folder, plain := t.TempDir(), lancetest.File(lancetest.OneColumn(), nil)
	err := errors.Join(
		writeVersion(folder+"/copying.lance", 1, plain), writeVersion(folder+"/copying.lance", 2, plain[:5]),
		writeVersion(folder+"/dangling.lance", 1, plain), os.Symlink("../later", folder+"/dangling.lance/data"),
		writeVersion(folder+"/database", 1, plain),
		writeVersion(folder+"/whole.lance", 1, plain), // the last, so the others have settled too
	)
	if err != nil {
		t.Fatal(err)
	}
	if !stampsChanges(folder) {
		t.Skip("this file system gives no proofs")
	}
	var found Survey
	await.Until(t, time.Minute, "the whole table has a proof", func() bool {
		found = NewFinder(new(inspect.Reader)).Clones(t.Context(), "file://"+folder, nil)
		return found.plain["file://"+folder+"/whole.lance"] != proof{}
	})
	if len(found.plain) != 1 {
		t.Errorf("the proofs are %v", found.plain)
	}
}

func TestAStampWithinATickProvesNothing(t *testing.T) {
	whole := time.Unix(1_800_000_000, 0)
	for _, c := range []struct {
		changed time.Time
		later   time.Duration
		settled bool
	}{
		{whole, time.Second, false},
		{whole, 3 * time.Second, true},
		{whole.Add(time.Millisecond), 10 * time.Millisecond, false},
		{whole.Add(time.Millisecond), time.Second, true},
		{whole.Add(time.Millisecond), -time.Hour, false},
	} {
		if got := (stamp{inode: 1, changed: c.changed.UnixNano()}).settledAt(c.changed.Add(c.later)); got != c.settled {
			t.Errorf("%s after %s, settled is %v", c.later, c.changed, got)
		}
	}
}
