package release

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/app/backup"
	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/state/fsm"
	"github.com/lancemaster/lancemaster/internal/state/journal"
	"github.com/lancemaster/lancemaster/internal/test/oracle"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(path...))
	check(t, err)
	return string(data)
}

// previousRelease is the newest one that is pinned.
const previousRelease = "0.8.0"

// eachRelease runs a test with the absolute path of each release's folder.
func eachRelease(t *testing.T, test func(t *testing.T, pinned string)) {
	t.Helper()
	releases, err := os.ReadDir("testdata")
	check(t, err)
	for _, r := range releases {
		pinned, err := filepath.Abs(filepath.Join("testdata", r.Name()))
		check(t, err)
		t.Run(r.Name(), func(t *testing.T) { test(t, pinned) })
	}
}

// isFirst reports whether a release is the first one, which had neither an HTTP API nor maintenance.
func isFirst(pinned string) bool { return filepath.Base(pinned) == "0.1.0" }

// withoutConflicts adapts a recorded answer where today's commands show the same data otherwise.
func withoutConflicts(pinned string, a answer) answer {
	document, _ := a.Output.(map[string]any)
	if why, ok := document["why"].(map[string]any); ok && filepath.Base(pinned) == "0.5.0" {
		delete(why, "detail") // it was derived from the stored message, which is still compared
	}
	if !isFirst(pinned) {
		return a
	}
	drop := func(list, name, field string) { // of the element with that name, or of all
		elements, _ := document[list].([]any)
		for _, e := range elements {
			if object, _ := e.(map[string]any); name == "" || object["name"] == name {
				delete(object, field)
			}
		}
	}
	switch a.Command {
	case "backend list":
		backends, _ := document["backends"].([]any)
		for _, element := range backends {
			b, _ := element.(map[string]any)
			b["address"] = map[string]any{"host": b["host"], "be_port": b["be_port"], "heartbeat_port": b["heartbeat_port"]}
		}
	case "settings list":
		drop("settings", "dispatch.execute_deadline", "default")
	case "snapshot inspect snapshot.lms":
		drop("catalogs", "", "refresher")
		drop("backends", "", "address")
	}
	return a
}

// unpack makes a copy of a release's files the working directory.
func unpack(t *testing.T, pinned string) {
	t.Helper()
	t.Chdir(t.TempDir())
	if out, err := exec.CommandContext(t.Context(), "tar", "xzf", filepath.Join(pinned, "files.tar.gz")).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if isFirst(pinned) { // the step of the upgrade notes
		check(t, os.WriteFile("config.yaml", []byte(removedKeys.ReplaceAllString(read(t, "config.yaml"), "")), 0o600))
	}
}

// serve starts a master with the release's configuration and returns its address. Its clock goes on where the release
// stopped, so that no deadline or retention has passed.
func serve(t *testing.T, dataDir string) string {
	t.Helper()
	stopped, err := time.Parse(time.RFC3339, strings.TrimSpace(read(t, "stopped_at")))
	check(t, err)
	offset := time.Until(stopped)
	cfg, err := config.Load("config.yaml", nil, map[string]string{
		"data_dir": dataDir, "http.listen": app.AnyPort, "raft.listen": app.AnyPort, "report.listen": app.AnyPort,
		"raft.heartbeat_timeout": "100ms", "raft.election_timeout": "100ms", "raft.leader_lease": "100ms", // it is alone
	})
	check(t, err)
	master, err := app.New(cfg, app.Options{
		Logger:     slog.New(slog.NewTextHandler(t.Output(), nil)),
		WallOffset: func() time.Duration { return offset },
		Dial: func(context.Context, string, string) (net.Conn, error) {
			return nil, errors.New("the recorded backends are gone")
		},
	})
	check(t, err)
	t.Cleanup(func() { check(t, master.Stop(context.Background())) })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	check(t, master.Start(ctx))
	check(t, master.WaitReady(ctx))
	return master.Addrs().HTTP
}

func TestDataFolder(t *testing.T) {
	eachRelease(t, func(t *testing.T, pinned string) {
		unpack(t, pinned)
		check(t, os.Chtimes("data/raft/raft.db", time.Time{}, time.Now())) // as in an upgrade in place, and not from a backup
		address := serve(t, "data")
		risen := map[string]any{"node": map[string]any{"feature_level": float64(journal.MaxLevel)}}
		answer{Command: "cluster status", Output: risen}.want(t, address, values)
		answer{Command: "rule confirm"}.want(t, address, types) // it would ask if an upgrade held deletions
		for _, a := range answers(t, pinned, "state.jsonl") {
			withoutConflicts(pinned, a).want(t, address, values)
		}
		if filepath.Base(pinned) != previousRelease {
			return
		}
		for _, a := range answers(t, pinned, "calls.jsonl") {
			a.want(t, address, types)
		}
		for _, a := range answers(t, pinned, "requests.jsonl") {
			a.wantOverHTTP(t, address)
		}
	})
}

// replay applies a folder's Raft log to an empty state, which must then be the folder's.
func replay(t *testing.T, dataDir string) *fsm.Machine {
	t.Helper()
	check(t, backup.Upgrade(t.Context(), dataDir, slog.New(slog.DiscardHandler)))
	want, err := oracle.OpenState("master", filepath.Join(dataDir, "state.db"))
	check(t, err)
	log, err := raftboltdb.NewBoltStore(filepath.Join(dataDir, "raft/raft.db"))
	check(t, err)
	defer log.Close()
	entries := make([]*raft.Log, want.Applied)
	for i := range entries {
		entries[i] = new(raft.Log)
		check(t, log.GetLog(uint64(i+1), entries[i]))
	}
	machine, err := fsm.Open(fsm.Config{Path: filepath.Join(t.TempDir(), "replayed.db")})
	check(t, err)
	t.Cleanup(func() { check(t, machine.Close()) })
	machine.ApplyBatch(entries)
	got, err := oracle.StateOf("master", machine)
	check(t, err)
	if got != want || got.Fault != "" {
		t.Errorf("the replay leads to %+v, the release had %+v; gate the changed transition on a feature level", got, want)
	}
	return machine
}

// The Raft log alone must lead to exactly the release's state, or masters would diverge in an upgrade.
func TestReplay(t *testing.T) {
	eachRelease(t, func(t *testing.T, pinned string) {
		unpack(t, pinned)
		machine := replay(t, "data")
		if isFirst(pinned) {
			replay(t, "churned")
			return
		}
		compaction, err := machine.Job(6)
		check(t, err)
		if stored, err := machine.TableRecord(compaction.Target.TableKey()); err != nil || stored == nil || stored.Days[0].Fragments != 2 {
			t.Errorf("the maintenance record is %+v, %v", stored, err)
		}
		if filepath.Base(pinned) != "0.2.0" { // which had feature level 1
			wantTableStatus(t, machine)
		}
	})
}

// wantTableStatus checks what is remembered of the table that record.sh has measured. No command shows it without the table.
func wantTableStatus(t *testing.T, machine *fsm.Machine) {
	t.Helper()
	build, err := machine.Job(8)
	check(t, err)
	stored, err := machine.TableRecord(build.Target.TableKey())
	check(t, err)
	index := stored.PlannerStatus().Clone().Index("vec_idx")
	if index == nil || index.TrainedRows != 2000 || index.AddedRows != 100 {
		t.Fatalf("the status of the measured index is %+v", index)
	}
	if newest := index.Quality.Newest(); newest == nil || newest.Recall == nil || *newest.Recall != 1 {
		t.Errorf("its newest measurement is %+v", newest)
	}
}

func TestSnapshot(t *testing.T) {
	eachRelease(t, func(t *testing.T, pinned string) {
		unpack(t, pinned)
		state := answers(t, pinned, "state.jsonl")
		content, _ := find(t, state, "snapshot inspect").Output.(map[string]any)
		restore := fmt.Sprintf("snapshot restore snapshot.lms --data-dir restored --node-id master-1 --expect-cluster-id %.0f", content["cluster_id"])
		answer{Command: restore}.want(t, "", types)
		address := serve(t, "restored")
		held := map[string]any{"deletion_hold": map[string]any{"cause": ""}}
		answer{Command: "rule confirm --dry-run", Output: held}.want(t, address, types)
		// A restore ends open jobs and closes admission. It leaves these as they were.
		kept := []string{"job show 4", "job history 4", "catalog show", "token list"}
		if !isFirst(pinned) {
			kept = append(kept, "rule list", "rule history")
		}
		for _, command := range kept {
			find(t, state, command).want(t, address, values)
		}
	})
}
