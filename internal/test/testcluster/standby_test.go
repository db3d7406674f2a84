package testcluster

import (
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

// ready calls a master's readiness probe.
func (c *Cluster) ready(t *testing.T, m *Master) (ok bool, reason string) {
	t.Helper()
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return c.Net.Host(ClientAddr(9)).Dial(ctx, network, m.Address())
		},
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost/readyz?standbyok", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(response.Body)
	_ = response.Body.Close()
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode == http.StatusOK, string(text)
}

func (c *Cluster) journal(t *testing.T, entries int) {
	t.Helper()
	const writers = 8
	leader := c.Leader()
	var all sync.WaitGroup
	for n := range writers {
		api := c.clientOf(t, n, leader, "")
		all.Go(func() {
			for i := range entries / writers {
				value := []string{"true", "false"}[(i+n)%2]
				if err := set(t.Context(), api, map[string]string{"dispatch.paused": value}); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
}

func (c *Cluster) applied(t *testing.T, m *Master) uint64 {
	t.Helper()
	api := c.clientOf(t, 8, m, "")
	defer api.Close()
	n, err := api.Node(t.Context(), m.Address())
	if err != nil {
		t.Fatal(err)
	}
	return n.AppliedIndex
}

// A rolling update stops the next master as soon as this one says that it stands by. So a follower may say that only if
// it has nearly all of the log. Hearing the leader is not enough.
func TestAFollowerThatLacksTheLogDoesNotStandBy(t *testing.T) {
	long.Test(t)
	const missed, bound = 2400, 1000
	formed(t, func(t *testing.T, c *Cluster, leader *Master) {
		follower := c.Masters[0]
		if follower == leader {
			follower = c.Masters[1]
		}
		if !Until(2*time.Second, func() bool { ok, _ := c.ready(t, follower); return ok }) {
			_, reason := c.ready(t, follower)
			t.Fatalf("a follower that has caught up: %s", reason)
		}
		if err := follower.Stop(); err != nil {
			t.Fatal(err)
		}
		c.journal(t, missed)
		target := c.applied(t, leader)

		for _, m := range c.Masters { // a heartbeat then comes well before the entries
			if m != follower {
				c.Net.Slow(m.Addr, follower.Addr, 150*time.Millisecond)
			}
		}
		if err := follower.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		lagging := false
		if !Until(time.Minute, func() bool {
			ok, reason := c.ready(t, follower)
			if has := c.applied(t, follower); ok && has+bound < target {
				t.Fatalf("it stands by with %d of %d entries: %s", has, target, reason)
			}
			lagging = lagging || strings.Contains(reason, "entries behind the leader")
			return ok
		}) {
			_, reason := c.ready(t, follower)
			t.Fatalf("it never stands by: %s", reason)
		}
		if !lagging {
			t.Error("it never said how far behind it is")
		}

		c.Net.Heal()
		if err := follower.Stop(); err != nil {
			t.Fatal(err)
		}
		if err := follower.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		if !Until(2*time.Second, func() bool { ok, _ := c.ready(t, follower); return ok }) {
			_, reason := c.ready(t, follower)
			t.Errorf("restarted with all of the log it does not stand by: %s", reason)
		}
	})
}

// Guard: a lost snapshot is made again. The leader has cut its log, and its snapshots are gone. A follower that needs one
// must still catch up.
func TestAFollowerCatchesUpWhenTheSnapshotsAreLost(t *testing.T) {
	long.Test(t)
	own := map[string]map[string]string{}
	for n := range masters {
		own[masterName(n)] = map[string]string{"raft.snapshot_threshold": "500", "raft.trailing_logs": "20", "raft.snapshot_interval": "1s"}
	}
	formedAs(t, own, func(t *testing.T, c *Cluster, leader *Master) {
		follower := c.Masters[0]
		if follower == leader {
			follower = c.Masters[1]
		}
		if err := follower.Stop(); err != nil {
			t.Fatal(err)
		}
		c.journal(t, 1600)
		sleepUntil(time.Now().Add(5 * time.Second)) // for the snapshot that is due
		files, err := filepath.Glob(filepath.Join(leader.dir, datadir.RaftDir, "snapshots", "*"))
		if err != nil || len(files) == 0 {
			t.Fatalf("there are no snapshots: %v", err)
		}
		for _, file := range files {
			if err := os.RemoveAll(file); err != nil {
				t.Fatal(err)
			}
		}
		if err := follower.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		if !Until(time.Minute, func() bool { ok, _ := c.ready(t, follower); return ok }) {
			_, reason := c.ready(t, follower)
			t.Errorf("the follower stays behind: %s", reason)
		}
	})
}
