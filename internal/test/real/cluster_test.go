//go:build real

package real

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// cluster is three masters and two workers for the catalog lake, which is on an S3 server.
type cluster struct {
	*table
	masters   [3]*restartable
	workers   [2]*restartable
	addresses []string // of the masters
}

// restartable is a program that can be killed and started again.
type restartable struct {
	*programs.Process
	start func() *programs.Process
}

func newCluster(t testing.TB, settings ...string) *cluster {
	t.Helper()
	s3 := programs.LaunchS3(t)
	c := launchMasters(t, nil)
	c.s3 = s3
	c.run(append([]string{"settings", "set", "admission.enabled=true", "backend.heartbeat_interval=500ms", "worker.lost_after=5s"}, settings...)...)
	c.run(append([]string{"catalog", "create", "lake", s3.Bucket + "/db"}, s3.Options()...)...)
	c.launchWorkers()
	return c
}

// launchMasters returns a cluster that has a leader, but no catalog and no worker.
func launchMasters(t testing.TB, env []string) *cluster {
	t.Helper()
	return launchMastersWith(t, env, nil, func(string) []string { return nil })
}

// launchMastersWith gives each master flags of its own, and the commands an environment.
func launchMastersWith(t testing.TB, env, ofCommands []string, flagsOf func(id string) []string) *cluster {
	t.Helper()
	at, data := programs.FreeAddresses(t, 9), t.TempDir()
	c := &cluster{addresses: at[:3]}
	c.table = &table{t: t, env: append(ofCommands, "LANCEMASTER_ADDR="+strings.Join(at[:3], ","))}
	members := fmt.Sprintf("m0=%s,m1=%s,m2=%s", at[3], at[4], at[5])
	for i := range c.masters {
		c.masters[i] = restart(func() *programs.Process {
			id := fmt.Sprintf("m%d", i)
			args := []string{
				"serve", "--node-id", id, "--data-dir", filepath.Join(data, id),
				"--cluster-members", members, "--http-listen", at[i], "--raft-listen", at[3+i], "--report-listen", at[6+i],
			}
			return programs.Launch(t, id, env, programs.Path(t, "lancemaster"), append(args, flagsOf(id)...)...)
		})
	}
	c.leader()
	return c
}

func (c *cluster) launchWorkers() {
	c.t.Helper()
	for i := range c.workers {
		at := programs.FreeAddresses(c.t, 4)
		c.workers[i] = restart(func() *programs.Process { return c.worker(at) })
	}
}

func restart(start func() *programs.Process) *restartable {
	return &restartable{Process: start(), start: start}
}

// run runs a command, which must succeed.
func (c *cluster) run(args ...string) {
	c.t.Helper()
	if code := c.lancemaster(args...); code != 0 {
		c.t.Fatalf("%v ended with exit code %d", args, code)
	}
}

var leads = regexp.MustCompile(`(?m)^m(\d) +leader`)

// leader waits for a master that leads.
func (c *cluster) leader() (found *restartable) {
	c.t.Helper()
	programs.Eventually(c.t, patience, func() string {
		r := programs.Run(c.t, c.env, programs.Path(c.t, "lancemaster"), "cluster", "status")
		m := leads.FindStringSubmatch(r.Stdout)
		if r.Code != 0 || m == nil {
			return r.String()
		}
		found = c.masters[m[1][0]-'0']
		return ""
	})
	return found
}
