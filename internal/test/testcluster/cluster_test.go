package testcluster

import (
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/client"
)

// memory makes a directory, in memory if the system can.
func memory(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "lancemaster-test-") //nolint:usetesting // t.TempDir may be on a slow disk
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// formed runs a test with three masters, one of which leads. Its bubble ends only when all their goroutines have ended.
func formed(t *testing.T, f func(*testing.T, *Cluster, *Master)) {
	t.Helper()
	formedAs(t, nil, f)
}

// formedAs is formed with extra configuration for some masters.
func formedAs(t *testing.T, own map[string]map[string]string, f func(*testing.T, *Cluster, *Master)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c, leader := form(t, Config{Own: own})
		f(t, c, leader)
	})
}

// form starts three masters in a bubble, and returns the one that leads.
func form(t *testing.T, cfg Config) (*Cluster, *Master) {
	t.Helper()
	cfg.Dir, cfg.Masters, cfg.Seed = memory(t), masters, 1
	c := New(cfg)
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Net.Heal()
		if err := c.Stop(); err != nil {
			t.Error(err)
		}
	})
	m, err := c.WaitLeader(time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	return c, m
}

// others returns all masters but one.
func (c *Cluster) others(but *Master) []*Master {
	return slices.DeleteFunc(slices.Clone(c.Masters), func(m *Master) bool { return m == but })
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// caller returns a client that tries some masters in turn, with the usual timeout.
func (c *Cluster) caller(t *testing.T, token string, known ...*Master) *client.Client {
	t.Helper()
	cfg := client.Config{Token: token, Dial: c.Net.Host(ClientAddr(0)).Dial}
	for _, m := range known {
		cfg.Addresses = append(cfg.Addresses, m.Address())
	}
	return apitest.Client(t, cfg)
}

// clientOf returns a client at the nth address that knows one master only.
func (c *Cluster) clientOf(t *testing.T, n int, m *Master, token string) *client.Client {
	t.Helper()
	api, err := client.New(client.Config{Addresses: []string{m.Address()}, Token: token, Dial: c.Net.Host(ClientAddr(n)).Dial, Timeout: 5 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(api.Close)
	return api
}

// When a leader is cut off, another master leads. A crashed leader comes back with all its data.
func TestLeadershipMoves(t *testing.T) {
	formed(t, func(t *testing.T, c *Cluster, first *Master) {
		for _, m := range c.Masters {
			if m != first {
				c.Net.Cut(first.Addr, m.Addr)
				c.Net.Cut(m.Addr, first.Addr)
			}
		}
		began := time.Now()
		if !Until(time.Minute, func() bool { m := c.Leader(); return m != nil && m != first }) {
			t.Fatal("nobody else leads after the leader was cut off")
		}
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("the next leader led after %s", took)
		}
		second := c.Leader()
		if err := second.Crash(); err != nil {
			t.Fatal(err)
		}
		if Until(10*time.Second, func() bool { return c.Leader() != nil }) {
			t.Errorf("%s leads without a majority", c.Leader().Name)
		}
		c.Net.Heal()
		if err := second.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := c.WaitLeader(time.Minute); err != nil {
			t.Error(err)
		}
	})
}

// A follower stops in time even if requests that it passed on get no answer from the leader.
func TestStopWithRequestsThatHang(t *testing.T) {
	formed(t, func(t *testing.T, c *Cluster, leader *Master) {
		follower := c.Masters[0]
		if follower == leader {
			follower = c.Masters[1]
		}
		api := c.clientOf(t, 0, follower, "")
		if _, err := api.Jobs(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		c.Net.Cut(leader.Addr, follower.Addr)
		asked := make(chan error, 1)
		go func() {
			asked <- set(t.Context(), api, map[string]string{"dispatch.paused": "true"})
		}()
		sleepUntil(time.Now().Add(500 * time.Millisecond)) // the leader is still believed in
		began := time.Now()
		if err := follower.Stop(); err != nil {
			t.Error(err)
		}
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("the stop took %s", took)
		}
		if err := <-asked; err == nil {
			t.Error("the change was acknowledged by nobody")
		}
	})
}
