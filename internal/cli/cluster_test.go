package cli

import (
	"encoding/json"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

// threeMasters have one among them that is gone.
func threeMasters() members.Overview {
	heard, ahead := times.Duration(40*time.Millisecond), times.Duration(-1200*time.Millisecond)
	member := func(id string, applied uint64) members.MemberStatus {
		return members.MemberStatus{
			NodeID: id, InstanceID: "disk-" + id, Address: "10.0.0." + id[len(id)-1:] + ":9010", Voter: true, Reachable: true, LastHeard: &heard,
			RaftState: "Follower", Applied: applied, Version: "v1", Level: 1, MaxLevel: 1, Report: members.Report{HTTPAddress: "10.0.0.1:8030"},
		}
	}
	o := members.Overview{Voters: 3, Quorum: 2, Members: []members.MemberStatus{member("master-1", 61), member("master-2", 60), member("master-3", 12)}}
	o.Members[0].Leader, o.Members[0].Self, o.Members[0].LastHeard = true, true, new(times.Duration)
	o.Members[1].ClockOffset = &ahead
	o.Members[2].Reachable, o.Members[2].LastHeard, o.Members[2].LastError = false, nil, "connection refused"
	o.Warnings = []members.Warning{
		{Code: members.WarnNoSpare, Urgent: true, Message: "no further voting member may fail", Step: remedy.Do("bring the missing masters back")},
		{Code: members.WarnUnreachable, Member: "master-3", Message: "master-3 is not reachable: connection refused", Step: remedy.Do("start it")},
	}
	return o
}

// Problems come first, the urgent ones at the top. The doctor's exit status says whether there are any.
func TestDoctor(t *testing.T) {
	s := newSession(t)
	const well = "ok    1 of 1 masters answer: master-1\nok    master-1 leads cluster 1, incarnation 1: "
	s.master.Must(t, job.AddBackend{Header: job.Header{At: 1, Actor: "ada"}, Address: job.Address{Host: "10.0.0.7", BePort: 9060, HeartbeatPort: 9050}})
	s.master.Beats[1] = backends.Status{Alive: true}
	if status, out, errs := s.lancemaster(t, "doctor"); status != exit.OK || out != well+"0 voters; none may be lost now\n" || errs != "" {
		t.Errorf("exit %d\n%s%s", status, out, errs)
	}
	s.master.Status = threeMasters()
	want := `FAIL  no further voting member may fail [NO_SPARE]
      next: bring the missing masters back
WARN  master-3 is not reachable: connection refused [UNREACHABLE]
      next: start it
` + well + "3 voters; none may be lost now\n"
	if status, out, errs := s.lancemaster(t, "doctor"); status != exit.Failed || out != want || errs != "" {
		t.Errorf("exit %d\n%s%s", status, out, errs)
	}
	var found flow.Diagnosis
	_, out, _ := s.lancemaster(t, "doctor", "-o", "json")
	if err := json.Unmarshal([]byte(out), &found); err != nil || len(found.Warnings) != 2 || found.Warnings[0].Code != members.WarnNoSpare {
		t.Errorf("%v: %s", err, out)
	}
}

func TestTheDoctorFindsAMasterThatWaitsBesideTheCluster(t *testing.T) {
	s, beside := newSession(t), newSession(t)
	node := beside.master.Config.Node()
	node.NodeID, node.ClusterID, node.RaftAddress = "master-2", 0, "m2:9010"
	beside.master.Config.Node = func() api.Node { return node }
	s.addr += "," + beside.master.Serve(t)
	if _, out, _ := s.lancemaster(t, "doctor"); !strings.Contains(out, "[NOT_A_MEMBER]") || !strings.Contains(out, "cluster add master-2 m2:9010") {
		t.Errorf("the doctor says:\n%s", out)
	}
}

func TestTheDoctorAndTheStatusCallADamagedTableCritical(t *testing.T) {
	s := newSession(t)
	s.happen(t, "both worker, tables a, crash a")
	s.lancemaster(t, "catalog", "create", "local", filepath.Join(s.dir, "db"))
	s.lancemaster(t, "keep", "local/*")
	upkeep := s.master.Config.Upkeep
	if err := upkeep.Start(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	defer upkeep.Stop()
	await.Until(t, time.Minute, "the table is polled", func() bool { return upkeep.Overview().Summary("").Unreadable == 1 })

	exited, diagnosis, _ := s.lancemaster(t, "doctor")
	_, status, _ := s.lancemaster(t, "status")

	if exited != exit.Failed || !strings.HasPrefix(diagnosis, "FAIL  local/a: ") || !strings.Contains(diagnosis, "[TABLE_DAMAGED]") {
		t.Errorf("the doctor exits with %d:\n%s", exited, diagnosis)
	}
	if !strings.Contains(status, "Critical") || strings.Contains(status, "Nothing needs attention") {
		t.Errorf("the status is:\n%s", status)
	}
}

// A master that is stopped (SIGSTOP) stands first among the addresses. Commands work, and the doctor names it and finds
// the leader well. TestStoppedMasters of the client checks how long they take.
func TestAStoppedMasterStandsFirst(t *testing.T) {
	long.Test(t)
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0") // nobody accepts
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	s := newSession(t)
	s.addr = l.Addr().String() + "," + s.addr
	if status, _, errs := s.lancemaster(t, "settings", "list"); status != exit.OK || errs != "" {
		t.Errorf("exit %d\n%s", status, errs)
	}
	status, out, _ := s.lancemaster(t, "doctor")
	if status != exit.OK ||
		!strings.HasPrefix(out, "WARN  "+l.Addr().String()+" did not answer") || !strings.Contains(out, "ok    master-1 leads") {
		t.Errorf("exit %d\n%s", status, out)
	}
	if status, out, errs := s.lancemaster(t, "health"); status != exit.Failed || !strings.Contains(out, "yes    master-1") || !strings.Contains(errs, "did not answer") {
		t.Errorf("exit %d\n%s%s", status, out, errs)
	}
}

// Without a leader the doctor says so, and what a master knows by itself.
func TestDoctorWithoutALeader(t *testing.T) {
	long.Test(t)
	t.Parallel()
	s := newSession(t)
	s.master.Status = threeMasters()
	s.master.Config.WhoLeads = func() (api.Leader, bool) { return api.Leader{}, false }
	node := s.master.Config.Node()
	node.Ready, node.NotReady = false, "no leader: the cluster has not elected one"
	s.master.Config.Node = func() api.Node { return node }
	s.addr = s.master.Serve(t)
	status, out, errs := s.lancemaster(t, "doctor")
	if status != exit.Failed || errs != "" || !strings.HasPrefix(out, "FAIL  no leader: the cluster has not elected one [NO_LEADER]\n      next: ") || !strings.Contains(out, "WARN  master-3 is not reachable") {
		t.Errorf("exit %d\n%s%s", status, out, errs)
	}
}

// After a restore, reopen names the backends that were not restarted. It asks the caller to confirm both things.
func TestReopen(t *testing.T) {
	s := newSession(t)
	m := s.master
	head := func() job.Header { return job.Header{At: times.Millis(m.Now().UnixMilli()), Actor: "ada"} }
	m.Must(t, job.AddBackend{Header: head(), Address: job.Address{Host: "10.0.0.7", BePort: 9060, HeartbeatPort: 9050}})
	began := m.Now().Add(-time.Minute)
	m.Must(t, job.Quarantine{Header: job.Header{At: times.Millis(began.UnixMilli()), Actor: job.ActorSystem}, Incarnation: 2, Cause: "restored from a backup", Members: jobtest.Members("master-1")})
	confirmed := []string{"cluster", "reopen", "--note", "after the fire", "--masters-stopped", "--backends-restarted"}
	want := func(status int, says string, args ...string) {
		t.Helper()
		if got, out, errs := s.lancemaster(t, args...); got != status || !strings.Contains(out+errs, says) {
			t.Errorf("%q exits with %d, want %d and %q\n%s%s", args, got, status, says, out, errs)
		}
	}
	want(exit.WrongUsage, "--note", "cluster", "reopen")
	want(exit.WrongUsage, "give --masters-stopped and --backends-restarted", confirmed[:4]...)
	want(exit.Failed, "TOO_EARLY", confirmed...) // nobody has heard of the backend yet
	m.Beats[1] = backends.Status{Alive: true, ProcessEpoch: began.Add(-time.Minute).UnixMilli(), LastOK: m.Now()}
	want(exit.OK, "backend 1 (10.0.0.7) has run since before the quarantine", confirmed...)
	want(exit.OK, "new jobs are refused: admission is closed", "cluster", "status")
}
