package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/app/backup"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

// A snapshot appears whole or not at all, and takes no name that is another's.
func TestASnapshotIsSavedWholeOrNotAtAll(t *testing.T) {
	s := newSession(t)
	whole := s.master.Config.Snapshot
	path := filepath.Join(s.dir, "backup.lms")
	save := func(status int, says string, args ...string) {
		t.Helper()
		if got, out, errs := s.lancemaster(t, append([]string{"snapshot", "save"}, args...)...); got != status || !strings.Contains(out+errs, says) {
			t.Errorf("%q exits with %d, want %d and %q: %s%s", args, got, status, says, out, errs)
		}
	}
	holds := func(want string, files int) {
		t.Helper()
		got, err := os.ReadFile(path)
		if left, _ := os.ReadDir(s.dir); string(got) != want || err != nil && want != "" || len(left) != files {
			t.Errorf("it holds %q, %v, beside %d others", got, err, len(left)-1)
		}
	}
	s.master.Config.Snapshot = func(context.Context) (io.ReadCloser, int64, error) {
		return io.NopCloser(strings.NewReader("a snap")), int64(len("a snapshot")), nil
	}
	s.addr = s.master.Serve(t)
	save(exit.Failed, "the download broke off", path)
	holds("", 0)
	s.master.Config.Snapshot = whole
	s.addr = s.master.Serve(t)
	save(exit.OK, "saved "+path+", 10 bytes", path)
	holds("a snapshot", 1)
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file's mode is %v, %v", info.Mode(), err)
	}
	ok(t, os.WriteFile(path, []byte("precious"), 0o600))
	save(exit.Failed, "is there already", path)
	holds("precious", 1)
	save(exit.OK, "saved", path, "--force")
	holds("a snapshot", 1)
	save(exit.Failed, "is not a regular file", os.DevNull, "--force")
	save(exit.Failed, "no such file or directory", filepath.Join(s.dir, "none", "backup.lms"))

	// What came while it was written is not replaced either.
	ok(t, os.Remove(path))
	err := local.WriteFile(path, 0o600, false, func(*os.File) error { return os.WriteFile(path, []byte("faster"), 0o600) })
	if err == nil || !strings.Contains(err.Error(), "is there already") {
		t.Error(err)
	}
	holds("faster", 1)
}

func TestQuoted(t *testing.T) {
	for word, want := range map[string]string{
		"/etc/lancemaster.yaml": "/etc/lancemaster.yaml", "[::1]:9010": "'[::1]:9010'",
		"a b": "'a b'", "it's": `'it'\''s'`, "$HOME": "'$HOME'", "": "''",
	} {
		if got := safetext.Quoted(word); got != want {
			t.Errorf("%q is written as %s", word, got)
		}
	}
}

// served is a master that runs, as an operator has it.
type served struct {
	*session
	cancel context.CancelFunc
	ended  chan int
	log    *lines
}

var apiAddress = regexp.MustCompile(`"msg":"started".*"http":"([^"]+)"`)

func serve(t *testing.T, dir string) *served {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	s := &served{session: &session{dir: dir}, cancel: cancel, ended: make(chan int, 1), log: newLines()}
	t.Cleanup(func() { s.cancel() })
	args := append([]string{"serve", "--data-dir", dir, "--node-id", "m1", "--log-format", "json", "--log-level", "info"}, anyPorts...)
	go func() {
		s.ended <- Run(ctx, args, nil, output.Streams{In: strings.NewReader(""), Out: newLines(), Err: s.log})
	}()
	s.log.await(t, `"msg":"started"`, s.ended)
	s.addr = apiAddress.FindStringSubmatch(s.log.String())[1]
	return s
}

func (s *served) stop(t *testing.T) {
	t.Helper()
	s.cancel()
	if status := <-s.ended; status != exit.OK {
		t.Errorf("the master ended with %d:\n%s", status, s.log)
	}
	s.ended <- exit.OK // for whoever asks again
}

// run runs a command that must go well, and reads what it prints as JSON.
func run(t *testing.T, s *session, into any, args ...string) {
	t.Helper()
	status, out, errs := s.lancemaster(t, append(args, "-o", "json")...)
	if status != exit.OK {
		t.Fatalf("%q exits with %d: %s%s", args, status, out, errs)
	}
	if into == nil {
		return
	}
	if err := json.Unmarshal([]byte(out), into); err != nil {
		t.Fatalf("%q prints %s: %v", args, out, err)
	}
}

// refused runs a command that must fail with a status and a text.
func refused(t *testing.T, s *session, status int, says string, args ...string) {
	t.Helper()
	got, out, errs := s.lancemaster(t, args...)
	if got != status || !strings.Contains(errs, says) {
		t.Errorf("%q exits with %d, want %d and %q: %s%s", args, got, status, says, out, errs)
	}
}

func drop(t *testing.T, s *session, name string) job.ID {
	t.Helper()
	var answer api.Submitted
	run(t, s, &answer, "index", "drop", "s3://bucket/items.lance", name, "--catalog", "lake", "--dataset-version", "3")
	return answer.Job.ID
}

// wantQuarantine waits until the cluster is in quarantine in an incarnation, and holds it to what that
// means for a job.
func wantQuarantine(t *testing.T, s *session, incarnation int64, unsettled job.ID) {
	t.Helper()
	var j api.Job
	run(t, s, &j, "job", "show", fmt.Sprint(unsettled)) // answered once the leader serves
	if j.State != job.StateUnknown || !j.FenceHeld {
		t.Errorf("job %d is %s, its name is held: %v", unsettled, j.State, j.FenceHeld)
	}
	var health []client.Master
	run(t, s, &health, "health")
	if n := health[0].Node; !n.Quarantined || n.Incarnation != incarnation {
		t.Errorf("the status is %+v", n)
	}
	refused(t, s, exit.Failed, "QUARANTINED", "settings", "set", "admission.enabled=true")
	refused(t, s, exit.Failed, "TOO_EARLY", "cluster", "reopen", "--note", "test", "--masters-stopped", "--backends-restarted")
}

// TestABackupIsRestored goes through what docs/runbooks/restore.md says, on one node.
func TestABackupIsRestored(t *testing.T) {
	long.Test(t)
	dir, file := filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "backup.lms")
	m := serve(t, dir)
	run(t, m.session, nil, "catalog", "create", "lake", "--store", "s3")
	run(t, m.session, nil, "settings", "set", "admission.enabled=true")
	run(t, m.session, nil, "catalog", "create", "local", t.TempDir())
	run(t, m.session, nil, "keep", "local/**", "--never", "cleanup")
	first := drop(t, m.session, "one")
	run(t, m.session, nil, "snapshot", "save", file)
	if second := drop(t, m.session, "two"); second != first+1 {
		t.Errorf("the second job is %d", second)
	}
	var saved backup.Content
	run(t, m.session, &saved, "snapshot", "inspect", file)
	if saved.ClusterID == 0 || saved.OpenJobs != 1 || len(saved.Catalogs) != 2 || saved.CreatedBy != "m1" ||
		len(saved.Rules) != 1 || saved.Rules[0].Tables != "local/**" ||
		len(saved.Settings) != 1 || saved.Settings[0].Name != "admission.enabled" || saved.Settings[0].New != "true" {
		t.Errorf("the content is %+v", saved)
	}
	if status, out, _ := m.lancemaster(t, "snapshot", "inspect", file); status != exit.OK || !strings.Contains(out, "backup.lms is whole\n") {
		t.Errorf("inspect exits with %d: %s", status, out)
	}

	id := fmt.Sprint(saved.ClusterID)
	// Into an empty directory, where nothing tells of later incarnations.
	const counted = "the incarnation is counted from the file alone"
	m.typed = []string{"no\n"}
	empty := []string{"snapshot", "restore", file, "--node-id", "m1", "--data-dir", filepath.Join(t.TempDir(), "empty"), "--raft-advertise", "10.0.0.1:9010"}
	refused(t, m.session, exit.Failed, counted, empty...)
	m.typed = []string{"no\n"}
	if _, _, errs := m.lancemaster(t, append(empty, "--incarnation", "4")...); strings.Contains(errs, counted) || !strings.Contains(errs, "incarnation 4") {
		t.Errorf("with an incarnation given it says %s", errs)
	}
	m.typed = nil
	target := []string{"snapshot", "restore", file, "--node-id", "m1", "--raft-advertise", "127.0.0.1:9010", "--data-dir"}
	at := func(dir string, more ...string) []string {
		return append(append(append([]string{}, target...), dir), more...)
	}
	refused(t, m.session, exit.Failed, "another process (pid ", at(dir, "--expect-cluster-id", id, "--replace")...)
	m.stop(t)
	refused(t, m.session, exit.Failed, `belongs to node "m1"; with --replace its content is kept`, at(dir, "--expect-cluster-id", id)...)
	refused(t, m.session, exit.Failed, "expected is cluster", at(dir, "--expect-cluster-id", fmt.Sprint(saved.ClusterID^1), "--replace")...)
	refused(t, m.session, exit.WrongUsage, "There is no terminal to ask at", at(dir, "--replace")...)
	m.typed = []string{"no\n"}
	refused(t, m.session, exit.Failed, "the answer was not ", at(dir, "--replace")...)
	m.typed = []string{id + "\n"}
	var result backup.Plan
	run(t, m.session, &result, at(dir, "--replace")...)
	if result.Incarnation != 2 || result.Already || result.OpenJobs != 1 || result.KeptIn == "" {
		t.Errorf("the result is %+v", result)
	}
	if _, err := os.Stat(filepath.Join(result.KeptIn, "node.json")); err != nil {
		t.Errorf("the former content is gone: %v", err)
	}

	m = serve(t, dir)
	wantQuarantine(t, m.session, 2, first)
	refused(t, m.session, exit.Failed, "NOT_FOUND", "job", "show", fmt.Sprint(first+1))
	m.stop(t)
	// Its start is no second restore.
	m = serve(t, dir)
	wantQuarantine(t, m.session, 2, first)
	m.stop(t)

	// The same node, as the only one that is left of its cluster.
	recovery := []string{"cluster", "recover", "--data-dir", dir, "--node-id", "m1", "--raft-advertise", "127.0.0.1:9010"}
	refused(t, m.session, exit.WrongUsage, "all there is of cluster "+id+". The other masters are given up", recovery...)
	run(t, m.session, &result, append(recovery, "--yes-i-know", id)...)
	if result.Incarnation != 3 || result.ClusterID != saved.ClusterID {
		t.Errorf("the result is %+v", result)
	}
	status, out, _ := m.lancemaster(t, append(recovery, "--yes-i-know", id)...)
	if status != exit.OK || !strings.HasPrefix(out, "done already") {
		t.Errorf("run again it exits with %d: %s", status, out)
	}
	// What is asked for besides is not passed over.
	refused(t, m.session, exit.Failed, "incarnation 2 has been", append(recovery, "--yes-i-know", id, "--incarnation", "2")...)
	// The next steps can be run as they stand.
	for _, command := range []string{"lancemaster serve --data-dir " + dir + " --node-id m1 --raft-advertise 127.0.0.1:9010\n", "lancemaster cluster reopen --note \"what happened\"\n"} {
		if !strings.Contains(out, command) {
			t.Errorf("%q is not among the next steps:\n%s", command, out)
		}
	}
	m = serve(t, dir)
	wantQuarantine(t, m.session, 3, first)
	m.stop(t)

	// On another disk, past incarnations that only other disks know of: one quarantine, of the last.
	other := filepath.Join(t.TempDir(), "other")
	run(t, m.session, &result, at(other, "--expect-cluster-id", id)...)
	later := at(other, "--incarnation", "5", "--expect-cluster-id", id)
	refused(t, m.session, exit.Failed, "with --replace its content is kept", later...)
	run(t, m.session, &result, append(later, "--replace")...)
	if result.Incarnation != 5 || result.Already || result.KeptIn == "" {
		t.Errorf("the result is %+v", result)
	}
	run(t, m.session, &result, later...)
	if result.Incarnation != 5 || !result.Already || result.Address != "127.0.0.1:9010" {
		t.Errorf("run again: %+v", result)
	}
	m = serve(t, other)
	wantQuarantine(t, m.session, 5, first)
	m.stop(t)
	if told := m.log.String(); strings.Count(told, "the cluster was restored or recovered") != 1 || !strings.Contains(told, `"incarnation":5`) {
		t.Errorf("of the quarantine it says\n%s", told)
	}
}
