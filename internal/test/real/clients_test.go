//go:build real

package real

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// The released clients of LanceDB build indexes through a master that follows, while the leader is killed. `make lancedb`
// runs this.
func TestLanceDBClients(t *testing.T) {
	clients := os.Getenv("LANCEMASTER_LANCEDB")
	if clients == "" {
		t.Skip("make lancedb runs this")
	}
	c := newCluster(t)
	c.name, c.address, c.lanceEnv = "lake/items", c.s3.Bucket+"/db/items.lance", c.s3.Env()
	c.lance("make", "20000")

	python := func(users string) *programs.Process {
		return programs.Launch(t, "python", c.s3.Env(), filepath.Join(clients, "bin", "python3"), script(t, "clients.py"), users, c.follower(), c.s3.Bucket+"/db")
	}
	c.succeeds(python("one"))

	c.pause()
	users := python("many")
	c.killLeaderWith(16)
	c.succeeds(users)

	c.pause()
	node := programs.Launch(t, "node", nil, "node", filepath.Join(clients, "clients.mjs"), c.follower())
	c.killLeaderWith(4)
	c.succeeds(node)
	for _, column := range []string{"vec", "id", "kind", "text"} {
		if l := c.look(column + "_idx"); l.Indexes != 1 || l.Covered != l.Rows || !l.Used {
			t.Errorf("the index on %s is %+v", column, l)
		}
	}

	more := t.TempDir()
	c.run("catalog", "create", "more", more)
	c.succeeds(programs.Launch(t, "namespaces", c.s3.Env(), filepath.Join(clients, "bin", "python3"), script(t, "clients.py"), "namespaces", c.follower(), more))
}

// follower returns the URL of a master that does not lead.
func (c *cluster) follower() string {
	leader := c.leader()
	for i, m := range c.masters {
		if m != leader {
			return "http://" + c.addresses[i]
		}
	}
	return ""
}

func (c *cluster) succeeds(client *programs.Process) {
	c.t.Helper()
	if client.Wait(patience); client.ExitCode() != 0 {
		c.t.Fatalf("%s ended with exit code %d", client.Name, client.ExitCode())
	}
}

func (c *cluster) pause()  { c.run("settings", "set", "dispatch.paused=true") }
func (c *cluster) resume() { c.run("settings", "set", "dispatch.paused=false") }

// killLeaderWith kills the leader when so many jobs wait for the end of a pause. The next leader runs them.
func (c *cluster) killLeaderWith(jobs int) {
	c.t.Helper()
	programs.Eventually(c.t, patience, func() string {
		r := programs.Run(c.t, c.env, programs.Path(c.t, "lancemaster"), "job", "list", "--state", "pending", "-o", "json")
		if strings.Count(r.Stdout, `"state": "PENDING"`) < jobs {
			return "too few jobs wait: " + r.String()
		}
		return ""
	})
	c.killLeader()
	c.resume()
}

// killLeader returns when another master leads.
func (c *cluster) killLeader() {
	c.t.Helper()
	leader := c.leader()
	leader.Kill()
	programs.Eventually(c.t, patience, func() string {
		if c.leader() == leader {
			return "nobody else leads"
		}
		return ""
	})
	leader.Process = leader.start()
}
