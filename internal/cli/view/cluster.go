package view

import (
	"fmt"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/app/backup"
	"github.com/lancemaster/lancemaster/internal/app/control"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// Cluster shows what is wrong, and the members.
func Cluster(out *output.Page, k api.Cluster) {
	Warnings(out, k.Warnings)
	if len(k.Members) == 0 {
		return
	}
	if len(k.Warnings) > 0 {
		out.Blank()
	}
	newest := uint64(0)
	for _, m := range k.Members {
		newest = max(newest, m.Applied)
	}
	t := out.Table("NODE", "ROLE", "BEHIND", "HEARD", "VERSION", "ADDRESS").Wide("STATE", "APPLIED", "LEVEL", "CLOCK", "INSTANCE", "API", "REPORTS", "ERROR")
	for _, m := range k.Members {
		behind, heard, clock := any(newest-m.Applied), "never", ""
		if !m.Reachable {
			behind = ""
		}
		if m.LastHeard != nil {
			heard = text.Span(time.Duration(*m.LastHeard))
		}
		if m.ClockOffset != nil {
			clock = time.Duration(*m.ClockOffset).Round(time.Second / 10).String()
		}
		t.Row(m.NodeID, memberRole(m), behind, heard, m.Version, m.Address,
			m.RaftState, m.Applied, m.Level, clock, m.InstanceID, m.HTTPAddress, m.ReportAddress, m.LastError)
	}
	t.End()
	out.Printf("\n%s\n", text.Cluster(k))
}

func memberRole(m members.MemberStatus) string {
	switch {
	case !m.Reachable:
		return "unreachable"
	case m.Leader:
		return "leader"
	case !m.Voter:
		return "joining"
	}
	return "follower"
}

// Warnings says what is wrong, and what to do about it.
func Warnings(out *output.Page, list []members.Warning) {
	for _, w := range list {
		mark := "WARN"
		if w.Urgent {
			mark = "FAIL"
		}
		out.Printf("%s  %s [%s]\n", mark, w.Message, w.Code)
		if w.Next != "" {
			out.Printf("      next: %v\n", w.Step)
		}
	}
}

// Readiness says whether a master that has answered is ready.
func Readiness(m client.Master) string {
	switch {
	case m.Node.Ready:
		return "yes"
	case m.Node.Standby:
		return "standby"
	}
	return "no"
}

// Renewed says what was done, and what follows.
func Renewed(out *output.Page, p backup.Plan, again remedy.Command) {
	done := "done"
	if p.Already {
		done = "done already; nothing was changed"
	}
	out.Line(done)
	c := out.Card()
	c.Addf("node", "%s at %s, in %s", p.NodeID, p.Address, p.DataDir)
	c.Addf("cluster", "%d, incarnation %d", p.ClusterID, p.Incarnation)
	c.Add("former content", p.KeptIn)
	c.End()
	out.Printf(`Keep the workers stopped until you have checked the rules and tokens: changes that are newer than this state are lost.
next:
  1. stop every other master of this cluster, and move their data directories away
  2. start this node, with its service manager or by hand: %v
  3. add the other masters with empty data directories: lancemaster cluster add NODE ADDRESS
  4. repeat the lost changes of rules; nothing is deleted until you confirm them: lancemaster rule confirm
With third-party backends the cluster is in quarantine. Then also:
  5. restart every backend, 10 seconds or more after the last of the old masters stopped
  6. lancemaster cluster reopen --note "what happened"
`, again)
}

// Initialized shows a cluster that was founded, or restored from a source.
func Initialized(out *output.Page, done control.Initialized, source string, members []config.Member) {
	p := done.Restored
	if p == nil {
		out.Printf("founded cluster %d\nnext: let it accept jobs: %v\n", done.ClusterID, remedy.Lancemaster("settings", "set", "admission.enabled=true"))
		return
	}
	out.Printf("restored cluster %d from %s, as incarnation %d\n", p.ClusterID, source, p.Incarnation)
	out.Line("Keep the workers stopped until you have checked the rules and tokens: changes that are newer than this state are lost.")
	for _, m := range members {
		if m.ID != p.NodeID {
			out.Printf("next: %v\n", remedy.Lancemaster("cluster", "add", m.ID, m.Address))
		}
	}
	out.Printf("Nothing is deleted until you confirm the rules: %v\n", remedy.Lancemaster("rule", "confirm"))
}

// Masters shows which are ready.
func Masters(out *output.Page, masters []client.Master) {
	t := out.Table("MASTER", "READY", "NODE", "LEADER", "UP", "VERSION").Wide("RAFT", "TERM", "APPLIED", "INSTANCE", "REPORTS")
	for _, m := range masters {
		if n := m.Node; n != nil {
			t.Row(m.Address, Readiness(m), n.NodeID, n.LeaderID, out.Age(n.StartedAt), n.Version, n.RaftState, n.RaftTerm, n.AppliedIndex, n.InstanceID, n.ReportAddress)
		} else {
			t.Row(m.Address, "no", "", "", "", "", "", "", "", "", "")
		}
	}
	t.End()
}

// Snapshot shows what a file holds.
func Snapshot(out *output.Page, v *backup.Content) {
	out.Printf("%s is whole\n", v.File)
	c := out.Card()
	c.Addf("made", "%s, by %s", out.At(v.CreatedAt), v.CreatedBy)
	c.Addf("cluster", "%d, incarnation %d", v.ClusterID, v.Incarnation)
	c.Addf("ends at", "entry %d of term %d", v.RaftIndex, v.RaftTerm)
	if v.Quarantined {
		c.Add("quarantined", "yes: it was restored or recovered, and not reopened since")
	}
	jobs, members := []string{fmt.Sprintf("%d open", v.OpenJobs)}, []string(nil)
	for _, n := range v.Jobs {
		jobs = append(jobs, fmt.Sprintf("%d %s", n.Jobs, n.State))
	}
	for _, m := range v.Members {
		members = append(members, m.NodeID+" at "+m.Address)
	}
	c.Add("jobs", strings.Join(jobs, ", "))
	c.Add("members", strings.Join(members, ", "))
	c.Addf("also", "%d catalogs, %d rules, %d workers, %d tokens, %d changed settings",
		len(v.Catalogs), len(v.Rules), len(v.Backends), v.Tokens, len(v.Settings))
	c.Addf("sha256", "%s", v.FileSHA256)
	c.End()
}
