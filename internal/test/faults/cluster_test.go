//go:build faults

package faults

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/test/oracle"
	"github.com/lancemaster/lancemaster/internal/test/programs"
	"github.com/lancemaster/lancemaster/internal/test/scripted"
)

// cluster is three masters, two backends, and the facts recorded about them.
type cluster struct {
	t        *testing.T
	nodes    []*node
	backends []*scripted.Backend
	recorder *oracle.Recorder
	api      *client.Client
}

// newCluster prepares masters with these flags, but does not start them.
func newCluster(t *testing.T, n int, flags ...string) *cluster {
	t.Helper()
	c := &cluster{t: t, recorder: oracle.NewRecorder(nil)}
	dir := t.TempDir()
	for i, host := range newHosts(t, n) {
		id := fmt.Sprintf("m%d", i+1)
		c.nodes = append(c.nodes, &node{
			t: t, id: id, host: host, dir: filepath.Join(dir, id), binary: programs.Path(t, "lancemaster"), flags: append([]string(nil), flags...),
		})
	}
	c.api = c.newClient()
	return c
}

// formed starts a cluster of three, and adds catalogs, backends and settings.
func formed(t *testing.T, flags ...string) *cluster {
	t.Helper()
	c := newCluster(t, 3, flags...)
	c.listMembers()
	c.startAll()
	c.prepare()
	return c
}

// listMembers gives each node the addresses of all.
func (c *cluster) listMembers() {
	var list []string
	for _, n := range c.nodes {
		list = append(list, n.id+"="+n.raft())
	}
	for _, n := range c.nodes {
		n.setFlag("--cluster-members", strings.Join(list, ","))
	}
}

// setFlag changes a flag for the next start.
func (n *node) setFlag(name, value string) {
	for i, f := range n.flags {
		if f == name {
			n.flags[i+1] = value
			return
		}
	}
	n.flags = append(n.flags, name, value)
}

func (c *cluster) startAll() {
	c.t.Helper()
	for _, n := range c.nodes {
		if !n.up() {
			n.launch()
		}
	}
	c.untilWhole()
}

// untilWhole waits until every node takes part.
func (c *cluster) untilWhole() {
	c.t.Helper()
	c.leader()
	for _, n := range c.nodes {
		n.untilStatus("taking part", follows)
	}
}

// leader waits for a master that leads and serves.
func (c *cluster) leader() *node {
	c.t.Helper()
	leader, missing := leaderAmong(c.nodes)
	if missing != "" {
		c.t.Fatalf("after %s: %s", patience, missing)
	}
	return leader
}

// leaderAmong waits until one of the nodes leads and serves. If none does, it returns their status.
func leaderAmong(nodes []*node) (leader *node, missing string) {
	missing = programs.Await(patience, func() string {
		var seen []string
		leader = nil
		newest := uint64(0)
		for _, n := range nodes {
			if !n.up() {
				seen = append(seen, n.id+" is down")
				continue
			}
			s, err := n.status()
			if err != nil {
				seen = append(seen, fmt.Sprintf("%s: %v", n.id, err))
				continue
			}
			seen = append(seen, fmt.Sprintf("%s: %s, term %d, ready %v %s %s", n.id, s.RaftState, s.RaftTerm, s.Ready, s.NotReady, s.WaitingFor))
			if s.RaftState == "Leader" && s.Ready && s.RaftTerm > newest {
				leader, newest = n, s.RaftTerm
			}
		}
		if leader == nil {
			return "nobody leads: " + strings.Join(seen, "; ")
		}
		return ""
	})
	return leader, missing
}

// others returns all nodes but one.
func (c *cluster) others(than *node) []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n == than })
}

// follower returns a node that does not lead.
func (c *cluster) follower() *node {
	c.t.Helper()
	leader := c.leader()
	for _, n := range c.nodes {
		if n != leader && n.up() {
			return n
		}
	}
	c.t.Fatal("there is no follower")
	return nil
}

func (c *cluster) addresses() []string {
	var out []string
	for _, n := range c.nodes {
		out = append(out, n.http())
	}
	return out
}

// newClient makes a client of all masters, closed with the test.
func (c *cluster) newClient() *client.Client {
	c.t.Helper()
	cl, err := client.New(client.Config{Addresses: c.addresses(), TLS: c.nodes[0].tls})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(cl.Close)
	return cl
}

// ask repeats a call until the cluster answers it. The call must be safe to repeat.
func (c *cluster) ask(what string, f func(context.Context, *client.Client) error) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := f(ctx, c.api); err != nil {
		c.t.Fatalf("%s: %v", what, err)
	}
}

// prepare adds catalogs, backends and settings to a new cluster.
func (c *cluster) prepare() {
	c.t.Helper()
	c.prepareAt("127.0.0.1")
}

// prepareAt is prepare with backends on this host.
func (c *cluster) prepareAt(host string) {
	c.t.Helper()
	c.set("dispatch.max_inflight_per_backend", "1000", "dispatch.max_per_round", "10000", "admission.max_unresolved_per_table", "100000",
		"admission.max_unresolved_per_catalog", "100000", "admission.max_unresolved_global", "100000", "dispatch.interval", "500ms",
		"backend.heartbeat_interval", "500ms", "backend.rpc_timeout", "2s", "dispatch.execute_deadline", "30s", "refresh.retry_interval", "1s",
		"admission.enabled", "true")
	c.ask("creating the catalog", func(ctx context.Context, cl *client.Client) error {
		_, err := cl.PutCatalog(ctx, catalog.Catalog{Name: catalogName, Store: storeName})
		return err
	})
	for i := range 2 {
		c.addBackend(fmt.Sprintf("b%d", i+1), host)
	}
}

// Where the load's datasets are.
const catalogName, storeName = "lake", "objects"

// addBackend starts a scripted backend and registers it.
func (c *cluster) addBackend(name, address string) *scripted.Backend {
	c.t.Helper()
	b, err := scripted.Start(scripted.Config{Name: name, Address: address, Recorder: c.recorder})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		if err := b.Stop(ctx); err != nil {
			c.t.Errorf("stopping backend %s: %v", name, err)
		}
	})
	c.backends = append(c.backends, b)
	c.ask("adding a backend", func(ctx context.Context, cl *client.Client) error {
		_, err := cl.AddBackend(ctx, api.NewBackend{Address: job.Address{Host: address, BePort: int32(b.BePort()), HeartbeatPort: int32(b.HeartbeatPort())}})
		return err
	})
	programs.Eventually(c.t, patience, func() string {
		if b.ReportTo() == "" {
			return "backend " + name + " gets no heartbeats"
		}
		return ""
	})
	return b
}

func (c *cluster) set(nameValues ...string) {
	c.t.Helper()
	values := map[string]*string{}
	for pair := range slices.Chunk(nameValues, 2) {
		values[pair[0]] = &pair[1]
	}
	c.ask("changing settings", func(ctx context.Context, cl *client.Client) error {
		_, err := cl.ChangeSettings(ctx, values)
		return err
	})
}

// judge waits until all jobs have ended, stops the cluster, and asks the oracle what went wrong.
func (c *cluster) judge(l *load) {
	c.t.Helper()
	c.startAll()
	l.settle()
	final := c.final()
	facts := c.recorder.Facts()
	for _, fault := range oracle.Check(facts, final) {
		c.t.Error(fault)
	}
	admitted, unknown := 0, 0
	for _, s := range facts.Submissions {
		if s.Job != nil {
			admitted++
		} else if s.Refused == 0 {
			unknown++
		}
	}
	var unknownJobs int
	for _, j := range final.Jobs {
		if j.State == job.StateUnknown {
			unknownJobs++
		}
	}
	c.t.Logf("%d submissions, %d acknowledged, %d refused, %d without an answer; %d jobs, %d UNKNOWN; %d sends; %d reports; %d observations",
		len(facts.Submissions), admitted, len(facts.Submissions)-admitted-unknown, unknown, len(final.Jobs), unknownJobs, len(facts.Sends),
		len(facts.Reports), len(facts.Observations))
	if admitted == 0 || len(facts.Sends) == 0 || len(facts.Reports) == 0 {
		c.t.Error("the load did not reach the cluster; this run checked nothing")
	}
}

// final reads the jobs, kills the nodes once all have applied the same entries, and opens their states.
func (c *cluster) final() oracle.Final {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	final, err := oracle.Read(ctx, c.api, c.recorder)
	if err != nil {
		c.t.Fatal(err)
	}
	applied := c.untilLevel()
	for _, n := range c.nodes {
		n.proc.Shoot()
	}
	for _, n := range c.nodes {
		n.proc.Kill()
		if err := n.replay(applied); err != nil {
			c.t.Fatalf("replaying the log of %s: %v", n.id, err)
		}
		s, err := oracle.OpenState(n.id, n.state())
		if err != nil {
			c.t.Fatal(err)
		}
		final.Nodes = append(final.Nodes, s)
		if s.Applied != final.Nodes[0].Applied {
			c.t.Errorf("%s has applied entry %d and %s %d; all had applied %d before they were killed", s.Name, s.Applied, final.Nodes[0].Name,
				final.Nodes[0].Applied, applied)
		}
	}
	return final
}

// untilLevel waits until all nodes have applied the same entries for a while. It returns the last index.
func (c *cluster) untilLevel() uint64 {
	c.t.Helper()
	var level uint64
	since := time.Time{}
	programs.Eventually(c.t, patience, func() string {
		applied, err := c.applied()
		if err != nil || applied != level {
			level, since = applied, time.Now()
			return fmt.Sprintf("the nodes do not come to rest: entry %d, %v", applied, err)
		}
		if time.Since(since) < 500*time.Millisecond {
			return "the nodes were at rest for a moment only"
		}
		return ""
	})
	return level
}

// applied returns the applied index if it is the same on every node.
func (c *cluster) applied() (uint64, error) {
	applied := uint64(0)
	for i, n := range c.nodes {
		s, err := n.status()
		switch {
		case err != nil:
			return 0, err
		case i > 0 && s.AppliedIndex != applied:
			return 0, errors.New("one is behind")
		}
		applied = s.AppliedIndex
	}
	return applied, nil
}
