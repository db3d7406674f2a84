//go:build faults

package faults

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// Three masters form one cluster, whatever order they start in, and even if one is killed meanwhile.
func TestLifeFormation(t *testing.T) {
	t.Parallel()
	r := dice(t, "orders")
	for _, order := range [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		t.Run(fmt.Sprint(order), func(t *testing.T) {
			c := newCluster(t, 3)
			c.listMembers()
			for _, i := range order {
				c.nodes[i].launch()
				await.Moment(between(r, 0, time.Second))
			}
			victim := c.nodes[r.IntN(3)]
			victim.proc.Kill()
			await.Moment(between(r, 0, time.Second))
			victim.launch()
			c.untilWhole()
			id := c.nodes[0].untilStatus("formed", follows).ClusterID
			for _, n := range c.nodes {
				s := n.untilStatus("one of three voters", func(s api.Node) bool { return follows(s) && s.Voters == 3 })
				if s.ClusterID != id || id <= 0 {
					t.Errorf("%s is of cluster %d, and %s of cluster %d", n.id, s.ClusterID, c.nodes[0].id, id)
				}
			}
		})
	}
}

// A master whose disk was wiped has no vote until an operator replaces the old disk. After that, the old disk is
// refused.
func TestLifeReplace(t *testing.T) {
	t.Parallel()
	c := formed(t)
	l := newLoad(c)
	l.start()
	l.until(5)
	victim := c.follower()
	victim.proc.Kill()
	old := victim.dir
	victim.dir += "-new"
	victim.launch()
	waits := func(s api.Node) bool { return s.WaitingFor != "" && !s.Ready }
	s := victim.untilStatus("waiting", func(s api.Node) bool { return waits(s) && strings.Contains(s.WaitingFor, "cluster replace") })
	t.Logf("%s waits for %s", victim.id, s.WaitingFor)
	l.until(3)
	c.change("replace", victim.id, "--yes")
	victim.untilStatus("voting", func(s api.Node) bool { return follows(s) && s.Voters == 3 })
	l.until(3)

	victim.proc.Terminate()
	fresh := victim.dir
	victim.dir = old
	victim.launch()
	victim.proc.ExpectLine(`(?i)refused|not a member|another disk|replaced`)
	if victim.up() {
		if s, err := victim.status(); err == nil && follows(s) {
			t.Errorf("the replaced disk takes part: %+v", s)
		}
		victim.proc.Kill()
	}
	victim.dir = fresh
	victim.launch()
	l.until(3)
	c.judge(l)
}

// One master grows to three under load, and no client notices.
func TestLifeGrowth(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"serve", "up"} {
		t.Run(how, func(t *testing.T) { grow(t, how) })
	}
}

func grow(t *testing.T, how string) {
	c := newCluster(t, 3)
	first := c.nodes[0]
	joining := c.nodes[1:]
	c.nodes = c.nodes[:1]
	if how == "up" {
		first.id, first.single = "up", true // its own name
	}
	c.startAll()
	c.prepare()
	l := newLoad(c)
	l.start()
	l.until(5)
	if first.single { // others cannot reach it until it is run by serve
		l.stop()
		first.proc.Terminate()
		first.single = false
		c.startAll()
		l.start()
		l.until(3)
	}
	id := first.untilStatus("leading", follows).ClusterID
	for _, n := range joining {
		n.flags = append(n.flags, "--cluster-join=true", "--cluster-id", fmt.Sprint(id))
		n.launch()
		n.untilStatus("waiting to be added", func(s api.Node) bool { return s.WaitingFor != "" })
		c.change("add", n.id, n.raft())
		c.nodes = append(c.nodes, n)
		n.untilStatus("voting", func(s api.Node) bool { return follows(s) && s.Voters == len(c.nodes) })
		l.until(3)
	}
	l.noFailures()
	c.api = c.newClient()
	first.proc.Kill() // three bear the loss of one
	c.leader()
	first.launch()
	c.judge(l)
}

// All disks are lost, and one master is restored from a snapshot. It stays in quarantine until an operator has checked
// the old masters and backends. Then the others are added again. Jobs from before the snapshot are there, and none is
// sent twice.
func TestLifeRestore(t *testing.T) {
	t.Parallel()
	c := formed(t)
	l := newLoad(c)
	l.start()
	l.until(10)
	backup := t.TempDir() + "/backup.lms"
	known := c.jobs()
	c.do("snapshot", "save", backup)
	l.until(10)
	l.stop()
	id := c.leader().untilStatus("leading", follows).ClusterID
	for _, n := range c.nodes {
		n.proc.Kill()
		n.dir += "-lost"
	}
	first := c.nodes[0]
	c.do("snapshot", "restore", backup, "--data-dir", first.dir, "--node-id", first.id, "--raft-advertise", first.raft(),
		"--expect-cluster-id", fmt.Sprint(id))
	all := c.nodes
	c.nodes = all[:1]
	first.flags = nil
	c.startAll()
	restored := time.Now()
	s := first.untilStatus("quarantined", func(s api.Node) bool { return s.Quarantined })
	if s.ClusterID != id || s.Incarnation != 2 {
		t.Errorf("the restored cluster is %d, incarnation %d; want %d, 2", s.ClusterID, s.Incarnation, id)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	refused := l.next(dice(t, "refused"))
	_, err := c.api.Submit(ctx, refused.Submission)
	if problem, ok := errors.AsType[*api.Problem](err); !ok || problem.Code != refuse.CodeQuarantined {
		t.Errorf("in quarantine a submission is answered %v", err)
	}
	after := c.jobs()
	for id, j := range known {
		if after[id].RequestID != j.RequestID || !after[id].State.Terminal() {
			t.Errorf("job %d was %s before the snapshot and is %+v after its restore", id, j.State, after[id])
		}
	}
	for _, b := range c.backends {
		b.Restart()
	}
	programs.Eventually(t, patience, func() string {
		out := cli(t, first.binary, c.addresses(), "cluster", "reopen", "--note", "the fire is out", "--masters-stopped", "--backends-restarted")
		if out.Code == 0 {
			return ""
		}
		return "cluster reopen: " + out.String()
	})
	if took := time.Since(restored); took < 8*time.Second {
		t.Errorf("the cluster was reopened %s after it was restored", took)
	}
	c.set("admission.enabled", "true", "dispatch.paused", "false")
	for _, n := range all[1:] {
		n.flags = []string{"--cluster-join=true", "--cluster-id", fmt.Sprint(id)}
		n.launch()
		n.untilStatus("waiting to be added", func(s api.Node) bool { return s.WaitingFor != "" })
		c.change("add", n.id, n.raft())
		c.nodes = append(c.nodes, n)
		n.untilStatus("voting", func(s api.Node) bool { return follows(s) && s.Voters == len(c.nodes) })
	}
	sent := c.recorder.SentJobs()
	for id, times := range sent {
		if times > 1 {
			t.Errorf("job %d was sent %d times", id, times)
		}
	}
	// Some earlier jobs are gone after the restore. Check only what happens from here on.
	c.recorder.Forget()
	l.forget()
	l.start()
	l.until(10)
	c.judge(l)
	for id := range c.recorder.SentJobs() {
		if sent[id] > 0 {
			t.Errorf("job %d was sent before the restore and again after it", id)
		}
	}
}

// do runs a command that must succeed.
func (c *cluster) do(args ...string) {
	c.t.Helper()
	if out := cli(c.t, c.nodes[0].binary, c.addresses(), args...); out.Code != 0 {
		c.t.Fatalf("lancemaster %q: %s", args, out)
	}
}

// change runs a `lancemaster cluster` command that changes the members. It repeats the command if the leader changes
// meanwhile, as happens on a busy machine.
func (c *cluster) change(args ...string) {
	c.t.Helper()
	repeated := false
	programs.Eventually(c.t, patience, func() string {
		out := cli(c.t, c.nodes[0].binary, c.addresses(), append([]string{"cluster"}, args...)...)
		switch {
		case out.Code == 0, repeated && strings.Contains(out.Stderr, "lancemaster: ALREADY_EXISTS:"):
			return ""
		case !slices.ContainsFunc([]refuse.Code{refuse.CodeOutcomeUnknown, refuse.CodeNotLeader, refuse.CodeUnavailable, refuse.CodeTimeout},
			func(code refuse.Code) bool { return strings.Contains(out.Stderr, "lancemaster: "+code.String()+":") }):
			c.t.Fatalf("lancemaster cluster %q: %s", args, out)
		}
		repeated = true
		return fmt.Sprintf("lancemaster cluster %q: %s", args, out)
	})
}

// jobs lists all jobs by id.
func (c *cluster) jobs() map[job.ID]api.Job {
	c.t.Helper()
	out := map[job.ID]api.Job{}
	c.ask("listing jobs", func(ctx context.Context, cl *client.Client) error {
		q := url.Values{"limit": {"1000"}}
		for {
			page, err := cl.Jobs(ctx, q)
			if err != nil {
				return err
			}
			for _, j := range page.Jobs {
				out[j.ID] = j
			}
			if page.Next == "" {
				return nil
			}
			q.Set("page_token", page.Next)
		}
	})
	return out
}
