//go:build real && linux

package real

import (
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// disk runs commands for the tests of space.
type disk struct {
	t   *testing.T
	env []string
}

func (d disk) lance(command, table string) string {
	d.t.Helper()
	script, _ := filepath.Abs("reclaim.py")
	r := programs.Run(d.t, d.env, python, "-B", script, command, table)
	if r.Code != 0 {
		d.t.Fatalf("%s %s: %s", command, table, r)
	}
	return r.Stdout
}

// says runs lancemaster, and returns its standard output. That or its errors must have a text.
func (d disk) says(status int, text string, args ...string) string {
	d.t.Helper()
	if args[0] != "scan" {
		args = append(args, "--python", python)
	}
	r := programs.Run(d.t, d.env, programs.Path(d.t, "lancemaster"), args...)
	if r.Code != status || !strings.Contains(r.Stdout+r.Stderr, text) {
		d.t.Fatalf("%v does not end with %d and say %q: %s", args, status, text, r)
	}
	return r.Stdout
}

func (d disk) versions(table, want string) {
	d.t.Helper()
	if got := d.lance("check", table); got != want {
		d.t.Errorf("%s has %s versions, want %s", table, got, want)
	}
}

func sizeOf(t *testing.T, dir string) (bytes int64) {
	t.Helper()
	must(t, filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			bytes += info.Size()
		}
		return err
	}))
	return bytes
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The jobs of a reclaim end with it. Here they wait for a worker that never starts.
func TestNoRunFinishesAKilledReclaim(t *testing.T) {
	d, db, stuck := disk{t: t}, t.TempDir(), filepath.Join(t.TempDir(), "python")
	items := db + "/items.lance"
	d.lance("imported", items)
	manifests, _ := filepath.Glob(items + "/_versions/*.manifest")
	script := "#!/bin/sh\ncase \"$*\" in *'-m engine'*) : >\"$0.started\"; exec cat ;; esac\nexec '" + python + "' \"$@\"\n"
	must(t, os.WriteFile(stuck, []byte(script), 0o700))
	reclaim := programs.Launch(t, "reclaim", nil, programs.Path(t, "lancemaster"), "reclaim", db, "--yes", "--keep-handles", "--python", stuck)
	await.Until(t, time.Minute, "the start of a worker", func() bool { _, err := os.Stat(stuck + ".started"); return err == nil })
	reclaim.Kill()

	said := d.says(0, "id_idx", "run", db, "--index", "id")

	if _, err := os.Stat(manifests[len(manifests)-1]); err != nil {
		t.Errorf("the run has deleted the first version: %s", said)
	}
}

// Beside an up, reclaim frees as much as Lance does, and keeps what is pinned or protected. Scan and run say so beforehand.
func TestReclaim(t *testing.T) {
	t.Parallel()
	d, db, twins := disk{t: t}, t.TempDir(), t.TempDir()
	items, kept, pinned := db+"/items.lance", db+"/kept.lance", db+"/pinned.lance"
	d.lance("imported", items)
	d.lance("pinned", pinned)
	must(t, os.CopyFS(kept, os.DirFS(items)))
	d.lance("narrowed", db+"/narrow.lance")
	d.lance("skewed", db+"/skewed.lance")
	d.lance("blobs", db+"/blobs.lance")
	compared := []string{"/items.lance", "/narrow.lance", "/skewed.lance", "/blobs.lance"}
	for _, table := range compared {
		must(t, os.CopyFS(twins+table, os.DirFS(db+table)))
		d.lance("optimized", twins+table)
	}

	var scanned struct {
		Space struct{ Tables []struct{ liveness.Space } }
	}
	must(t, json.Unmarshal([]byte(d.says(0, "lancemaster reclaim "+db, "scan", db, "-o", "json")), &scanned))
	if !slices.ContainsFunc(scanned.Space.Tables, func(s struct{ liveness.Space }) bool { return min(s.Tags, s.Branches, s.Clones, s.Retention) > 500_000 }) {
		t.Errorf("scan does not say what holds the versions: %+v", scanned)
	}
	if said := d.says(0, `"protected_by_rule": true`, "run", kept, "--never", "cleanup,compact", "-o", "json"); strings.Contains(said, "lancemaster reclaim") {
		t.Errorf("for a few megabytes, a run suggests deleting the history: %s", said)
	}
	programs.Launch(t, "up", nil, programs.Path(t, "lancemaster"), "up", db, "--listen", "127.0.0.1:0", "--python", python).ExpectLine("Ready")

	before := sizeOf(t, items)
	d.says(0, "Nothing was changed", "reclaim", db, "--dry-run")
	d.says(2, "checkout_latest()", "reclaim", db)
	if sizeOf(t, items) != before {
		t.Error("it has changed the table without a yes")
	}
	d.says(0, "never cleanup", "reclaim", db, "--yes")
	for _, table := range compared {
		if ours, lances := sizeOf(t, db+table), sizeOf(t, twins+table); 10*ours > 11*lances {
			t.Errorf("%s has %d bytes, and Lance leaves %d", table, ours, lances)
		}
	}
	d.versions(items, "1")
	d.versions(kept, "241")
	d.versions(pinned, "4")
	d.versions(db+"/clone.lance", "1")
	d.says(0, "7 tables, nothing to free", "reclaim", db)
	d.says(0, "Freed", "reclaim", kept, "--ignore-rules", "--keep-handles", "--yes")
	d.versions(kept, "1")
	d.says(0, "never cleanup", "run", kept)
}

func TestReclaimGrowsNoTable(t *testing.T) {
	t.Parallel()
	d, db := disk{t: t}, t.TempDir()
	for _, kind := range []string{"cloned", "widened", "tagged"} {
		d.lance(kind, db+"/"+kind+".lance")
	}
	tables, err := filepath.Glob(db + "/*.lance")
	must(t, err)
	before := map[string]int64{}
	for _, table := range tables {
		before[table] = sizeOf(t, table)
	}
	d.says(0, "would take more space", "reclaim", db, "--yes")
	for _, table := range tables {
		if after := sizeOf(t, table); after > before[table] {
			t.Errorf("%s has grown from %d to %d bytes", table, before[table], after)
		}
	}
	d.versions(db+"/grandchild.lance", "1")
}

func TestReclaimPlansNothingThatALostTagHolds(t *testing.T) {
	t.Parallel()
	d, table := disk{t: t}, t.TempDir()+"/items.lance"
	d.lance("untagged", table)
	d.says(0, "repaired", "repair", table, "--yes")
	before := sizeOf(t, table)

	out := d.says(0, "1 table, nothing to free", "reclaim", table, "--yes")
	if after := sizeOf(t, table); after != before || !strings.Contains(out, "(prod) named one of them; create the tag again") {
		t.Errorf("it had %d bytes, has %d, and reclaim says: %s", before, after, out)
	}
	must(t, os.RemoveAll(table+"/"+liveness.RepairsFolder))
	d.says(0, "Freed", "reclaim", table, "--yes")
	if after := sizeOf(t, table); after >= before {
		t.Errorf("without the record, it has gone from %d to %d bytes", before, after)
	}
}

func TestReclaimLeavesATableWhoseCleanupWouldMeetDamage(t *testing.T) {
	t.Parallel()
	d, table := disk{t: t}, t.TempDir()+"/items.lance"
	d.lance("fragmented", table)
	must(t, os.Truncate(table+"/_versions/18446744073709551614.manifest", 0)) // of the first version
	before := sizeOf(t, table)

	d.says(3, "TABLE_DAMAGED", "reclaim", table, "--dry-run")
	d.says(3, "next: lancemaster repair "+table, "reclaim", table, "--yes")

	if after := sizeOf(t, table); after != before {
		t.Errorf("it had %d bytes, and has %d", before, after)
	}
}

func TestReclaimPlansNoCompactionUnderAForeignIndex(t *testing.T) {
	t.Parallel()
	d, table := disk{t: t}, t.TempDir()+"/items.lance"
	d.lance("fragmented", table)
	must(t, os.MkdirAll(table+"/_indices/fts", 0o755))
	must(t, os.WriteFile(table+"/_indices/fts/meta.json", []byte("{}"), 0o644))

	if out := d.says(0, "use_tantivy=False", "reclaim", table, "--yes"); strings.Contains(out, "compact (") {
		t.Errorf("it plans a compaction: %s", out)
	}
	d.says(0, "1 table, nothing to free", "reclaim", table, "--yes")
}

func TestReclaimFailsIfItsCleanupIsPostponed(t *testing.T) {
	t.Parallel()
	d, table := disk{t: t}, t.TempDir()+"/items.lance"
	d.lance("backfilled", table)

	if out := d.says(3, "add --orphan-age 1s", "reclaim", table, "--yes"); !strings.Contains(out, " of the planned ") {
		t.Errorf("the summary looks like a success: %s", out)
	}
	if out := d.says(0, "Freed", "reclaim", table, "--yes", "--orphan-age", "1s"); strings.Contains(out, " of the planned ") {
		t.Errorf("the way out is none: %s", out)
	}
}

func TestReclaimNamesTheHoldOfAColumnChange(t *testing.T) {
	t.Parallel()
	d, table := disk{t: t}, t.TempDir()+"/items.lance"
	d.lance("replaced", table)

	if out := d.says(0, "version 2 stays with its files for 31 days", "reclaim", table, "--yes"); strings.Contains(out, "for open handles") {
		t.Errorf("it blames open handles: %s", out)
	}
	must(t, os.RemoveAll(table+"/_lancemaster/columns-replaced"))
	d.says(0, "Freed", "reclaim", table, "--yes")
	d.versions(table, "1")
}

// Only versions that a job could have made are left, and the copy has another journal.
func TestAnOldReaderIsKnownAfterAReclaim(t *testing.T) {
	t.Parallel()
	d, db, copied := disk{t: t}, t.TempDir(), t.TempDir()
	d.lance("imported", db+"/items.lance")
	d.says(0, "", "run", db, "--oldest-reader", "node-0.15.0")
	d.says(0, "Freed", "reclaim", db, "--yes")
	must(t, os.CopyFS(copied+"/items.lance", os.DirFS(db+"/items.lance")))
	d.says(3, "used with Lance 0.22", "run", copied, "--index", "id:btree")

	d.lance("appended", copied+"/items.lance")
	d.lance("appended", copied+"/items.lance") // the last append stays for stale handles, and a version must go
	d.says(0, "id_idx", "run", copied)
	d.says(0, "Freed", "reclaim", copied, "--yes")
	if left, _ := filepath.Glob(copied + "/items.lance/_lancemaster/*/*"); len(left) > 0 {
		t.Errorf("after a write of the current Lance, the table still has %q", left)
	}
}

func TestReclaimInABucket(t *testing.T) {
	t.Parallel()
	s3 := programs.LaunchS3(t)
	d, db := disk{t, append(s3.Env(), "XDG_STATE_HOME="+t.TempDir())}, s3.Bucket+"/db"
	d.lance("imported", db+"/items.lance")
	d.says(0, "lancemaster reclaim "+db, "scan", db)
	d.says(0, "--keep-versions 7d", "run", db)
	d.says(0, `"reclaimable_bytes"`, "run", db, "--keep-versions", "7d", "-o", "json")
	d.says(0, "Freed", "reclaim", db, "--yes", "--ignore-rules")
	d.versions(db+"/items.lance", "1")
}

// The tables, their journal and the temporary folder share a disk without a free byte.
func TestReclaimOnAFullDisk(t *testing.T) {
	t.Parallel()
	mount := t.TempDir()
	if err := syscall.Mount("tmpfs", mount, "tmpfs", 0, "size=200m,mode=0755"); err != nil {
		t.Skipf("it cannot mount a disk: %v", err)
	}
	t.Cleanup(func() { must(t, syscall.Unmount(mount, syscall.MNT_DETACH)) })
	d, ruled, fresh := disk{t: t}, mount+"/ruled", mount+"/fresh"
	d.lance("imported", ruled+"/items.lance")
	must(t, os.CopyFS(ruled+"/kept.lance", os.DirFS(ruled+"/items.lance")))
	must(t, os.CopyFS(fresh+"/items.lance", os.DirFS(ruled+"/items.lance")))
	d.says(0, "", "run", ruled, "--tables", "kept", "--never", "cleanup,compact")
	fill := func() {
		programs.Run(t, nil, "sh", "-c", `cat /dev/zero >>"$0/filler"`, mount)
	}
	d.env = []string{"TMPDIR=" + mount}

	fill()
	d.says(1, "next: lancemaster reclaim "+fresh, "run", fresh)
	for _, db := range []string{fresh, ruled} {
		fill()
		if out := d.says(0, "Freed", "reclaim", db, "--yes"); strings.Contains(out, "not compacted") {
			t.Errorf("the space that it freed was not used to compact: %s", out)
		}
		d.versions(db+"/items.lance", "1")
	}
	d.versions(ruled+"/kept.lance", "241")
}

// Root maintains the folder of a user, who keeps control of it and gains no say over root.
func TestAfterRootsCron(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("it needs two users")
	}
	top, err := os.MkdirTemp("/tmp", "lancemaster-users-") //nolint:usetesting // TMPDIR may be closed to other users
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(top)) })
	d, db := disk{t, []string{"XDG_STATE_HOME=" + t.TempDir()}}, top+"/home/db"
	d.lance("imported", db+"/items.lance")
	d.says(0, "", "run", db, "--never", "compact", "--data", db+"/.lancemaster") // where earlier releases had it
	program, err := os.ReadFile(programs.Path(t, "lancemaster"))
	must(t, err)
	must(t, os.WriteFile(top+"/lancemaster", program, 0o755))
	programs.Run(t, nil, "sh", "-c", `chmod 755 "$0"; chown 54321 "$0/home" "$0/home/db"; chown -R 54321 "$0"/home/db/*`, top)
	user := func(script string) {
		t.Helper()
		if r := programs.Run(t, nil, "setpriv", "--reuid=54321", "--regid=54321", "--clear-groups", "sh", "-ec", `unset TMPDIR; cd "$0/home"; `+script, top); r.Code != 0 {
			t.Fatalf("%s: %s", script, r)
		}
	}

	user(`../lancemaster scan db || test $? = 3`)
	d.says(0, "never compact", "run", db)
	user(`tar -cf db.tar db; cp -r db copy; ../lancemaster run db --data own --dry-run; ../lancemaster run db 2>&1 | grep "as root"`)
	d.says(1, "not trusted", "run", top+"/home/copy")
	user(`mv db moved`)
	db = top + "/home/moved"
	d.says(0, "never compact", "run", db)
	user(`sed s/COMPACT/CHECK/ moved/.lancemaster >note; mv -f note moved/.lancemaster`)
	d.says(0, "never compact", "run", db)

	user(`rm copy/.lancemaster; ../lancemaster run copy --never compact,check`)
	d.says(0, "never check", "run", top+"/home/copy") // as the user
	user(`test -z "$(find copy ! -user 54321)"; rm -rf moved copy`)
}
