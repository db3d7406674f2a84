package release

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/cli"
	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

// unpackFormat1 is unpack for the first release; record-0.1.0.sh says what its files hold.
func unpackFormat1(t *testing.T) {
	t.Helper()
	pinned, err := filepath.Abs("testdata/0.1.0")
	check(t, err)
	unpack(t, pinned)
}

// invoke runs a command line of this build, and returns its output, or its errors if it fails.
func invoke(t *testing.T, address, line string) (text string, ok bool) {
	t.Helper()
	var out, errs strings.Builder
	if cli.Run(t.Context(), strings.Fields(line), []string{"LANCEMASTER_ADDR=" + address}, cli.Streams{In: strings.NewReader(""), Out: &out, Err: &errs}) != 0 {
		return errs.String(), false
	}
	return out.String(), true
}

func wantText(t *testing.T, address, line string, succeeds bool, part string) {
	t.Helper()
	if text, ok := invoke(t, address, line); ok != succeeds || !strings.Contains(text, part) {
		t.Errorf("%s: success is %v, want %v and %q:\n%s", line, ok, succeeds, part, text)
	}
}

// jobStates has the first letter of each job's state, by id.
func jobStates(t *testing.T, address string) (letters string) {
	t.Helper()
	for id := 1; ; id++ {
		text, ok := invoke(t, address, fmt.Sprintf("job show %d -o json", id))
		if !ok {
			return letters
		}
		var r struct{ State string }
		check(t, json.Unmarshal([]byte(text), &r))
		letters += r.State[:1]
	}
}

// sumOfFiles sums the names and contents of the files below a folder, but for its lock.
func sumOfFiles(t *testing.T, dir string) string {
	t.Helper()
	sum := sha256.New()
	check(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() && path != "lock" {
			fmt.Fprint(sum, path, read(t, dir, path))
		}
		return err
	}))
	return fmt.Sprintf("%x", sum.Sum(nil))
}

func TestFormat1Folders(t *testing.T) {
	long.Test(t)
	const whole, quarantined = "NURCCNNPPPP", "NUUCCNNUUUU"
	remove := func(path string) func() error { return func() error { return os.Remove(path) } }
	for name, c := range map[string]struct {
		dir     string
		prepare func() error
		jobs    string
	}{
		"as it stopped":               {"data", nil, whole},
		"without a state":             {"data", remove("data/state.db"), whole},
		"with a state behind the log": {"data", func() error { return os.Rename("behind.db", "data/state.db") }, whole},
		"compacted":                   {"compacted", nil, whole},
		"compacted, without a state":  {"compacted", remove("compacted/state.db"), whole},
		"behind its snapshot":         {"compacted", func() error { return os.Rename("behind.db", "compacted/state.db") }, whole},
		"with a damaged snapshot": {"compacted", func() error {
			paths, _ := filepath.Glob("compacted/raft/snapshots/*/state.bin")
			return os.Truncate(paths[0], 100)
		}, whole},
		"restored":                  {"old-restored", nil, quarantined},
		"restored, without a state": {"old-restored", remove("old-restored/state.db"), quarantined},
		"recovered":                 {"old-recovered", nil, quarantined},
		"in quarantine":             {"quarantined", nil, quarantined},
	} {
		t.Run(name, func(t *testing.T) {
			unpackFormat1(t)
			if c.prepare != nil {
				check(t, c.prepare())
			}
			before := sumOfFiles(t, c.dir)
			wantText(t, "", "config check --config config.yaml --data-dir "+c.dir, true, "")
			address := serve(t, c.dir)
			if got := jobStates(t, address); got != c.jobs {
				t.Errorf("the jobs are %s, want %s", got, c.jobs)
			}
			wantText(t, address, "catalog show lenient --token-file reader.token", true, "basic client")
			wantText(t, address, "settings get upkeep.paused", true, "false")
			if c.dir == "compacted" {
				wantText(t, address, "token list", true, "late")
			}
			refusal := map[string]string{whole: "FENCE_HELD", quarantined: "QUARANTINED"}[c.jobs]
			wantText(t, address, "index drop s3://lake/orders.lance lost --catalog lake --dataset-version 3", false, refusal)
			if kept, _ := filepath.Glob(c.dir + "/replaced-*-format1"); len(kept) != 1 || sumOfFiles(t, kept[0]) != before {
				t.Errorf("%q is not one exact copy of the old content", kept)
			}
		})
	}
}

// The old program was killed while it moved a restore into place.
func TestFormat1InterruptedRestore(t *testing.T) {
	unpackFormat1(t)
	check(t, os.Rename("old-restored", "data/new-data"))
	check(t, os.WriteFile("data/new-data/move.json", []byte(`{"aside":"replaced-1"}`), 0o600))
	check(t, os.Mkdir("data/replaced-1", 0o700))
	check(t, os.Rename("data/node.json", "data/replaced-1/node.json"))
	if got := jobStates(t, serve(t, "data")); got != "NUUCCNNUUUU" {
		t.Errorf("the jobs are %s", got)
	}
}

func TestFormat1OfflineCommands(t *testing.T) {
	long.Test(t)
	for command, flag := range map[string]string{"cluster recover": "--yes-i-know", "snapshot restore snapshot.lms --replace": "--expect-cluster-id"} {
		t.Run(command, func(t *testing.T) {
			unpackFormat1(t)
			check(t, os.Rename("behind.db", "data/state.db"))
			var snapshot struct {
				ClusterID int `json:"cluster_id"`
			}
			text, _ := invoke(t, "", "snapshot inspect snapshot.lms -o json")
			check(t, json.Unmarshal([]byte(text), &snapshot))
			before := sumOfFiles(t, "data")
			wantText(t, "", command+" --config config.yaml", false, "not done")
			if sumOfFiles(t, "data") != before {
				t.Error("the folder was changed without a confirmation")
			}
			wantText(t, "", fmt.Sprint(command, " --config config.yaml ", flag, " ", snapshot.ClusterID), true, "")
			if got := jobStates(t, serve(t, "data")); got != "NUUCCNNUUUU" {
				t.Errorf("the jobs are %s", got)
			}
		})
	}
}

// The first release hashed a request in another way, so its id is refused instead of making a second job.
func TestFormat1RequestIDs(t *testing.T) {
	unpackFormat1(t)
	address := serve(t, "data")
	const create = "index create s3://lake/items.lance id --type btree --catalog lake --dataset-version 3 -o json" +
		` --schema-contract {"scv":1,"flds":[{"fid":0,"nn":"id","nt":"int64","nul":false}]}`

	wantText(t, address, create+" --name good_id --request-id shared --token-file ci.token", false, "REQUEST_CONFLICT")
	// An id of another caller is free.
	wantText(t, address, create+" --name new --request-id own", true, `"job_id": 12,`)
	wantText(t, address, create+" --name new --request-id own", true, `"job_id": 12,`)
	wantText(t, address, create+" --name new --request-id own --client-name ci", false, "FENCE_HELD")
}

func TestFormat1DamageIsNamed(t *testing.T) {
	unpackFormat1(t)
	snapshot := []byte(read(t, "snapshot.lms"))
	snapshot[len(snapshot)/2] ^= 1
	check(t, os.WriteFile("snapshot.lms", snapshot, 0o600))
	wantText(t, "", "snapshot inspect snapshot.lms", false, "does not match its checksum")

	putValue(t, "data/state.db", "catalogs", "lake", "\xd1\x00\x01\x00\x03\x18")
	wantRefusal(t, "data", "is damaged")
}

func putValue(t *testing.T, path, bucket, key, value string) {
	t.Helper()
	db, err := bbolt.Open(path, 0o600, nil)
	check(t, err)
	check(t, db.Update(func(tx *bbolt.Tx) error { return tx.Bucket([]byte(bucket)).Put([]byte(key), []byte(value)) }))
	check(t, db.Close())
}

// wantRefusal wants a start to fail, and to leave the folder as it was.
func wantRefusal(t *testing.T, dir, part string) {
	t.Helper()
	before := sumOfFiles(t, dir)
	cfg, err := config.Load("config.yaml", nil, map[string]string{"data_dir": dir, "raft.listen": app.AnyPort})
	check(t, err)
	master, err := app.New(cfg, app.Options{})
	if err == nil {
		check(t, master.Stop(t.Context()))
	}
	if text := fmt.Sprint(err); !strings.Contains(text, part) || strings.Contains(text, "damaged") != strings.Contains(part, "damaged") {
		t.Errorf("the start ends with %v, want %q", err, part)
	}
	if sumOfFiles(t, dir) != before {
		t.Error("the folder was changed")
	}
}

// raiseSnapshotFormat makes the snapshot in a file one of format 9, with a correct header.
func raiseSnapshotFormat(t *testing.T, path string) {
	t.Helper()
	data := []byte(read(t, path))
	header := data[bytes.Index(data, []byte("LMSTATE")):]
	header[7] = 9
	binary.BigEndian.PutUint32(header[48:], crc32.Checksum(header[:48], crc32.MakeTable(crc32.Castagnoli)))
	check(t, os.WriteFile(path, data, 0o600))
}

func TestUnknownFormatsAreNamed(t *testing.T) {
	long.Test(t)
	for part, change := range map[string]func(t *testing.T){
		"has format [9]":               func(t *testing.T) { putValue(t, "data/state.db", "meta", "format", "\x09") },
		"its format, 0xD2, is unknown": func(t *testing.T) { putValue(t, "data/state.db", "meta", "cluster", "\xd2\x00\x01\x00\x05\x00") },
		"its format, 0xC2, is unknown": func(t *testing.T) {
			log, err := raftboltdb.NewBoltStore("data/raft/raft.db")
			check(t, err)
			last, err := log.LastIndex()
			check(t, err)
			check(t, log.StoreLog(&raft.Log{Index: last + 1, Term: 9, Data: []byte("\xc2 of a later release")}))
			check(t, log.Close())
		},
		"its format is 9": func(t *testing.T) {
			raiseSnapshotFormat(t, "snapshot.lms")
			wantText(t, "", "snapshot inspect snapshot.lms", false, "its format is 9")
			wantText(t, "", "snapshot restore snapshot.lms --data-dir new --node-id m1", false, "its format is 9")
			if _, err := os.Stat("new"); err == nil {
				t.Error("the restore has made a folder")
			}
			_, state, _ := strings.Cut(read(t, "snapshot.lms"), "LMSTATE")
			check(t, os.Mkdir("data/raft/snapshots/9-999-1", 0o700))
			check(t, os.WriteFile("data/raft/snapshots/9-999-1/state.bin", []byte("LMSTATE"+state), 0o600))
		},
	} {
		t.Run(part, func(t *testing.T) {
			eachRelease(t, func(t *testing.T, pinned string) {
				unpack(t, pinned)
				change(t)
				wantText(t, "", "config check --config config.yaml", false, part)
				wantRefusal(t, "data", part)
			})
		})
	}
}
