package view

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// Catalogs lists them.
func Catalogs(out *output.Page, list api.Catalogs) {
	t := out.Table("CATALOG", "OPEN-JOBS", "REFRESHER", "CHANGED", "ROOT").Wide("REVISION", "BY")
	for _, k := range list.Catalogs {
		t.Row(k.Name, k.OpenJobs, k.Refresher.Kind, out.Age(k.UpdatedAt), k.Root, k.Revision, k.UpdatedBy)
	}
	t.End()
}

// Catalog shows one.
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

// Backends lists them, those that do not answer first.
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

// Workers lists them, the offline ones first.
func Workers(out *output.Page, list api.Backends) {
	slices.SortStableFunc(list.Backends, func(x, y api.Backend) int { return cmp.Compare(output.YesNo(x.Alive), output.YesNo(y.Alive)) })
	t := out.Table("WORKER", "STATE", "JOBS", "LAST-SEEN", "ADDRESS", "ENGINE").Wide("SLOTS", "SHORT-SLOTS", "JOB-MEMORY", "VERSION").Last("PROBLEM")
	for _, b := range list.Backends {
		state, info, memory := "offline", cmp.Or(b.Info, &backendapi.WorkerInfo{}), ""
		switch {
		case b.Refused:
			state = "refused"
		case b.Alive:
			state = "online"
		case b.Stopped:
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

// BackendAddress is where one takes jobs.
func BackendAddress(b api.Backend) string {
	return net.JoinHostPort(b.Address.Host, strconv.Itoa(int(b.Address.BePort)))
}

// Settings lists them, the changed ones first.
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

// SettingsHistory lists their changes.
func SettingsHistory(out *output.Page, list api.SettingsHistory) {
	t := out.Table("AGE", "SETTING", "OLD", "NEW", "BY").Wide("AT")
	for _, s := range list.Changes {
		t.Row(out.Age(s.At), s.Name, s.Old, s.New, s.Actor, output.Moment(s.At))
	}
	t.End()
}

// Tokens lists them.
func Tokens(out *output.Page, list api.Tokens) {
	t := out.Table("TOKEN", "ROLE", "AGE", "BY", "TABLES", "EXPIRES")
	for _, k := range list.Tokens {
		expires := "never"
		if k.ExpiresAt != 0 {
			expires = out.At(k.ExpiresAt)
		}
		t.Row(k.Name, k.Role, out.Age(k.CreatedAt), k.CreatedBy, cmp.Or(string(k.Tables), "all"), expires)
	}
	t.End()
}

// Issued shows the files of a new certificate.
func Issued(out *output.Page, issued *flow.Issued) {
	t := out.Table("FILE", "GOES TO")
	for _, f := range issued.Files {
		t.Row(f.Path, f.Goes)
	}
	t.End()
	out.Printf("\n%s is valid until %s\n", issued.Name, issued.NotAfter.Time().UTC().Format(time.DateOnly))
	if issued.Private {
		out.Line("only you can read the key; if another user runs the master, as with systemd: --group lancemaster --force")
	}
}
