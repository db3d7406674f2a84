package members

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/lancemaster/lancemaster/internal/job"
)

func (n *node) warnings() string {
	n.w.t.Helper()
	o, err := n.Overview(within(n.w.t))
	ok(n.w.t, err)
	return texts(o)
}

// texts are the warnings, one a line.
func texts(o Overview) string {
	lines := make([]string, 0, len(o.Warnings))
	for _, w := range o.Warnings {
		lines = append(lines, fmt.Sprintf("%s %s: %s; %s", w.Code, w.Member, w.Message, w.Next))
	}
	return strings.Join(lines, "\n")
}

func TestOverview(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		nodes := w.cluster("a", "b", "c")
		a := nodes[0]
		w.pass(time.Second)
		o, err := a.Overview(within(t))
		ok(t, err)
		if o.Voters != 3 || o.Quorum != 2 || o.Tolerated != 1 || len(o.Warnings) != 0 {
			t.Errorf("%+v", o)
		}
		self, b := o.Members[0], o.Members[1]
		if !self.Self || !self.Leader || !self.Voter || !self.Reachable || *self.LastHeard != 0 || self.RaftState != "Leader" ||
			self.InstanceID != "disk-a" || self.Address != "a.example:9010" || !self.Ready || self.Level != job.OldestLevel || self.ClockOffset != nil {
			t.Errorf("itself: %+v", self)
		}
		if b.Self || b.Leader || !b.Voter || !b.Reachable || *b.LastHeard < 0 || time.Duration(*b.LastHeard) > 2*time.Second || b.RaftState != "Follower" ||
			b.InstanceID != "disk-b" || b.Applied == 0 || b.Version != "v1" || b.Level != job.OldestLevel || b.MaxLevel != job.OldestLevel || b.HTTPAddress != "b:8030" ||
			b.ClockOffset == nil || b.LastError != "" || b.ConfiguredAddress != "" {
			t.Errorf("b: %+v", b)
		}

		nodes[2].stop()
		w.until("c to be missed", func() bool { return !a.reachable("c") })
		o, err = a.Overview(within(t))
		ok(t, err)
		want := "NO_SPARE : no further voting member may fail; bring the missing masters back, or replace them: lancemaster cluster replace\n" +
			"UNREACHABLE c: c is not reachable: not sent: dial c.example:9010: connection refused; start it, or replace it if its disk is lost: lancemaster cluster replace c"
		if got := texts(o); got != want || o.Tolerated != 0 {
			t.Errorf("tolerates %d, warnings:\n%s", o.Tolerated, got)
		}
		if !o.Warnings[0].Urgent || o.Warnings[1].Urgent {
			t.Errorf("the quorum at risk is critical, and a lost member alone is not: %+v", o.Warnings)
		}
		if o.Members[2].LastHeard == nil || o.Members[2].Reachable {
			t.Errorf("c: %+v", o.Members[2])
		}
		nodes[1].stop()
		w.until("b to be missed", func() bool { return !a.reachable("b") })
		if got := a.warnings(); !strings.Contains(got, "NO_QUORUM : 1 of 3 voting members are reachable, which is no quorum: nothing can be changed") {
			t.Errorf("warnings:\n%s", got)
		}
	})
}

// A master that answers and is far behind cannot replace another, so no master may fail meanwhile.
func TestAMasterFarBehindDoesNotCount(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		nodes := w.cluster("a", "b", "c")
		for _, tt := range []struct {
			lag       uint64
			tolerated int
			warnings  string
		}{
			{MaxLag, 1, ""},
			{5000, 0, "NO_SPARE : no further voting member may fail; bring the missing masters back, or replace them: lancemaster cluster replace\n" +
				"BEHIND c: c lacks 5000 entries of the journal, so it cannot take the place of another master; " +
				"wait until it has caught up; if it does not, see its log and the leader's"},
		} {
			w.mu.Lock()
			w.state.Position.Index = 9000
			nodes[2].lag = tt.lag
			w.mu.Unlock()
			w.pass(2 * time.Second)
			for _, n := range nodes { // the one that is behind knows it too
				o, err := n.Overview(within(t))
				ok(t, err)
				if got := texts(o); o.Tolerated != tt.tolerated || got != tt.warnings {
					t.Errorf("%s, with %d entries missing: %d may fail, warnings:\n%s", n.id, tt.lag, o.Tolerated, got)
				}
			}
		}
	})
}

func TestOverviewsWarnings(t *testing.T) {
	for name, tt := range map[string]struct {
		ids    []string
		change func(w *world, a *node)
		want   string
	}{
		"two":  {[]string{"a", "b"}, nil, "NO_SPARE : two voting members tolerate no failure; add a third"},
		"four": {[]string{"a", "b", "c", "d"}, nil, "EVEN_MEMBERS : 4 voting members tolerate no more failures than 3 would"},
		"a clock": {[]string{"a", "b", "c"}, func(w *world, _ *node) { w.nodes["b"].clock = -2 * time.Hour },
			"CLOCK b: the clocks of this master and b differ by 2h0m0s: deadlines then run for their full time"},
		"another disk": {[]string{"a", "b", "c"}, func(w *world, _ *node) {
			w.mu.Unlock()
			w.nodes["b"].stop()
			w.machine("b").start()
			w.mu.Lock()
		}, "UNREACHABLE b: b is not reachable: it answers with another disk than the registered one; start it, or replace it if its disk is lost: lancemaster cluster replace b"},
		"removed": {[]string{"a", "b", "c"}, func(_ *world, a *node) { a.servers = a.servers[1:] }, "REMOVED : this master is no member any more; stop it"},
		"no vote": {[]string{"a", "b", "c"}, func(_ *world, a *node) { a.servers[2].Voter = false }, "NOT_VOTING c: c does not vote: it has not caught up yet"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *world) {
				a := w.cluster(tt.ids...)[0]
				w.mu.Lock()
				if tt.change != nil {
					tt.change(w, a)
				}
				w.mu.Unlock()
				w.pass(3 * time.Second)
				if tt.change != nil && name == "no vote" {
					w.mu.Lock()
					a.servers[2].Voter = false
					w.mu.Unlock()
				}
				if got := a.warnings(); !strings.Contains(got, tt.want) {
					t.Errorf("warnings:\n%s\nwant %s", got, tt.want)
				}
				if name == "another disk" {
					if m := a.describe("b"); m.RaftState != "another disk answers" || m.Reachable || m.LastHeard == nil || time.Duration(*m.LastHeard) > freshFor || m.Applied != 0 {
						t.Errorf("b is told as %+v", m)
					}
				}
				if got := a.warnings(); name == "removed" && strings.Contains(got, "a is registered, but no member") {
					t.Errorf("a removed master is told to be added and removed too:\n%s", got)
				}
			})
		})
	}
	bubble(t, func(t *testing.T, w *world) {
		a := w.founders("a", "b")[0].start()
		w.pass(time.Second)
		if got := a.warnings(); got != "WAITING : this master is waiting: member b at b.example:9010: not sent: dial b.example:9010: connection refused; " {
			t.Errorf("warnings:\n%s", got)
		}
	})
}

// A master without the list would found another cluster on an empty disk. A reload that brings the list
// ends the warning.
func TestMastersThatDoNotListTheOthers(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		w.cluster("a", "b", "c")
		for _, id := range []string{"a", "c"} {
			n := w.nodes[id].rebooted()
			n.founders = nil
			n.start()
		}
		w.pass(4 * time.Second)
		a := w.nodes["a"]
		list := func(id string, addresses map[string]string) {
			w.mu.Lock()
			w.nodes[id].configured = addresses
			w.mu.Unlock()
			w.pass(2 * time.Second)
		}
		const text = " founds a cluster of its own if its disk is emptied; list all masters in its cluster.members"
		if got := a.warnings(); strings.Contains(got, "b"+text) {
			t.Errorf("of one that was started with the list:\n%s", got)
		}
		list("b", map[string]string{}) // a reload takes it away
		for _, id := range []string{"b", "a", "c"} {
			if got := a.warnings(); !strings.Contains(got, id+text) {
				t.Errorf("warnings:\n%s", got)
			}
			list(id, map[string]string{id: id + ".example:9010"})
			if got := a.warnings(); !strings.Contains(got, id+text) {
				t.Errorf("a list of itself alone counts:\n%s", got)
			}
			list(id, map[string]string{"a": "a.example:9010", "b": "b.example:9010"})
			if got := a.warnings(); strings.Contains(got, id+text) {
				t.Errorf("warnings:\n%s", got)
			}
		}
	})
}

// Configuration may say otherwise than the record, and wins where a member is dialled.
func TestConfiguredAddresses(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		a := w.cluster("a", "b", "c")[0]
		w.mu.Lock()
		a.configured = map[string]string{"b": "b9.example:9010", "c": "c.example:9010"}
		w.mu.Unlock()
		b, c := a.describe("b"), a.describe("c")
		if b.Address != "b.example:9010" || b.ConfiguredAddress != "b9.example:9010" || c.ConfiguredAddress != "" {
			t.Errorf("b: %+v, c: %+v", b, c)
		}
		if got, known := a.MemberAddress("b"); !known || got != "b9.example:9010" {
			t.Errorf("b is dialled at %s", got)
		}
		if _, known := a.MemberAddress("z"); known {
			t.Error("the address of nobody is known")
		}
		if got := a.Members(); got != 3 {
			t.Errorf("%d members", got)
		}
	})
}

func TestMetrics(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		nodes := w.cluster("a", "b", "c")
		a := nodes[0]
		w.mu.Lock()
		nodes[1].clock = 90 * time.Second
		w.mu.Unlock()
		nodes[2].stop()
		w.until("c to be missed", func() bool { return !a.reachable("c") })
		ok(t, a.AddNonvoter(within(t), "d", "d.example:9010"))
		w.pass(maxSampleAge)
		ok(t, a.Stop(within(t))) // nothing is heard any more
		a.peers.mu.Lock()
		b := a.peers.seen["b"]
		b.status.Applied = 42
		b.status.WallMillis, b.middle = time.Now().Add(90*time.Second).UnixMilli(), time.Now()
		a.peers.seen["b"] = b
		c := a.peers.seen["c"]
		c.status.Applied = 7
		a.peers.seen["c"] = c
		a.peers.mu.Unlock()
		registry := prometheus.NewPedanticRegistry()
		registry.MustRegister(collector{a.Cluster})
		const want = `
# HELP lancemaster_clock_agrees 1 while this master's clock is within a minute of a majority of the masters.
# TYPE lancemaster_clock_agrees gauge
lancemaster_clock_agrees 0
# HELP lancemaster_cluster_waiting 1 while this master waits to form or join a cluster.
# TYPE lancemaster_cluster_waiting gauge
lancemaster_cluster_waiting 0
# HELP lancemaster_member_applied_index The last applied Raft index that another member has reported.
# TYPE lancemaster_member_applied_index gauge
lancemaster_member_applied_index{member="b"} 42
lancemaster_member_applied_index{member="c"} 7
# HELP lancemaster_member_clock_offset_seconds How far this master's wall clock is ahead of another member's.
# TYPE lancemaster_member_clock_offset_seconds gauge
lancemaster_member_clock_offset_seconds{member="b"} -90
# HELP lancemaster_member_up 1 while another member answers, and still uses the data directory that it registered with.
# TYPE lancemaster_member_up gauge
lancemaster_member_up{member="b"} 1
lancemaster_member_up{member="c"} 0
lancemaster_member_up{member="d"} 0
# HELP lancemaster_members Members of the Raft configuration, by whether they vote.
# TYPE lancemaster_members gauge
lancemaster_members{voter="false"} 1
lancemaster_members{voter="true"} 3
`
		if err := testutil.GatherAndCompare(registry, strings.NewReader(want)); err != nil {
			t.Error(err)
		}
		if problems, err := testutil.GatherAndLint(registry); err != nil || len(problems) > 0 {
			t.Errorf("promlint: %v, %v", problems, err)
		}
	})
	bubble(t, func(t *testing.T, w *world) {
		n := w.founders("a", "b")[0].start()
		w.pass(time.Second)
		if got := testutil.CollectAndCount(collector{n.Cluster}); got != 4 {
			t.Errorf("%d metrics while it waits", got)
		}
		const want = `
# HELP lancemaster_cluster_waiting 1 while this master waits to form or join a cluster.
# TYPE lancemaster_cluster_waiting gauge
lancemaster_cluster_waiting 1
`
		if err := testutil.CollectAndCompare(collector{n.Cluster}, strings.NewReader(want), "lancemaster_cluster_waiting"); err != nil {
			t.Error(err)
		}
	})
	n := newWorld(t).machine("a")
	cfg := n.config()
	cfg.Registerer = prometheus.NewRegistry()
	if _, err := New(cfg); err != nil {
		t.Fatal(err)
	}
	if _, err := New(cfg); err == nil {
		t.Error("one registry takes two clusters")
	}
}
