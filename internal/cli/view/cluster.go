package view

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/app/backup"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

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
			m.RaftState, m.Applied, m.Level, clock, m.InstanceID, cmp.Or(m.AdminAddress, m.HTTPAddress), m.ReportAddress, m.LastError)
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

func Backends(out *output.Page, list api.Backends) {
	slices.SortStableFunc(list.Backends, func(x, y api.Backend) int { return cmp.Compare(output.YesNo(x.Alive), output.YesNo(y.Alive)) })
	t := out.Table("BACKEND", "STATE", "ALIVE", "SLOTS", "LAST-OK", "ADDRESS", "PROBLEM").Wide("HEARTBEAT-PORT", "VERSION", "LABELS", "CHANGED", "BY")
	for _, b := range list.Backends {
		labels := ""
		for _, l := range b.Labels {
			labels += " " + l.Key + "=" + l.Value
		}
		t.Row(b.ID, b.State, output.YesNo(b.Alive), b.SlotsHeld, out.Age(b.LastOKAt), BackendAddress(b), cmp.Or(b.Warning, b.LastError),
			b.Address.HeartbeatPort, b.Version, labels, out.Age(b.UpdatedAt), b.UpdatedBy)
	}
	t.End()
}

func Workers(out *output.Page, list api.Backends) {
	slices.SortStableFunc(list.Backends, func(x, y api.Backend) int { return cmp.Compare(output.YesNo(x.Alive), output.YesNo(y.Alive)) })
	t := out.Table("WORKER", "STATE", "JOBS", "LAST-SEEN", "ADDRESS", "ENGINE").Wide("SLOTS", "SHORT-SLOTS", "JOB-MEMORY", "VERSION").Last("PROBLEM")
	for _, b := range list.Backends {
		state, info, memory := "offline", cmp.Or(b.Info, &job.WorkerInfo{}), ""
		if b.Alive {
			state = "online"
		} else if b.Stopped {
			state = "stopped"
			b.LastError = ""
		}
		if b.State == job.BackendDraining {
			state += ", draining"
		}
		if info.JobMemory > 0 {
			memory = text.Bytes(info.JobMemory)
		}
		t.Row(b.ID, state, b.SlotsHeld, out.Age(b.LastOKAt), BackendAddress(b), info.Engine, info.Slots, info.ShortSlots, memory, b.Version, cmp.Or(b.Warning, b.LastError))
	}
	t.End()
	if len(list.Backends) == 0 {
		out.Printf("There is no worker yet. Start one with: %v\n", remedy.Lancemaster("worker"))
	}
}

func BackendAddress(b api.Backend) string {
	return net.JoinHostPort(b.Address.Host, strconv.Itoa(int(b.Address.BePort)))
}

func Catalog(out *output.Page, k api.Catalog) {
	out.Printf("Catalog %s\n", k.Name)
	c := out.Card()
	c.Add("root", k.Root)
	c.Add("store", k.Store)
	c.Addf("jobs", "%d open, %d with a lock", k.OpenJobs, k.UnresolvedJobs)
	c.Addf("changed", "%s, by %s", out.At(k.UpdatedAt), k.UpdatedBy)
	for _, o := range k.Options {
		c.Add("option", o.Key+"="+o.Value+o.Ref)
	}
	r := k.Refresher
	c.Add("refresher", strings.Join(slices.DeleteFunc([]string{
		string(r.Kind), r.URL, strings.Join(r.Frontends, ","), r.User, r.PasswordRef, r.CARef,
	}, func(s string) bool { return s == "" }), " "))
	c.End()
}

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
With third-party backends the cluster is in quarantine. Then also:
  4. restart every backend, 10 seconds or more after the last of the old masters stopped
  5. lancemaster cluster reopen --note "what happened"
`, again)
}

func Settings(out *output.Page, list api.Settings) {
	slices.SortStableFunc(list.Settings, func(x, y api.Setting) int {
		return map[bool]int{true: 1}[x.Value == x.Default] - map[bool]int{true: 1}[y.Value == y.Default]
	})
	t := out.Table("SETTING", "VALUE", "DEFAULT", "MEANING").Wide("TYPE", "CHANGED", "BY")
	for _, s := range list.Settings {
		t.Row(s.Name, s.Value, s.Default, s.Help, s.Type, out.Age(s.ChangedAt), s.ChangedBy)
	}
	t.End()
}

func SettingsHistory(out *output.Page, list api.SettingsHistory) {
	t := out.Table("AGE", "SETTING", "OLD", "NEW", "BY").Wide("AT")
	for _, s := range list.Changes {
		t.Row(out.Age(s.At), s.Name, s.Old, s.New, s.Actor, output.Moment(s.At))
	}
	t.End()
}
