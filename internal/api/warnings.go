package api

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/alert"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
	"github.com/lancemaster/lancemaster/internal/leader/explain"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// Codes of warnings about what the masters look after. Those about the masters themselves are in package members.
const (
	WarnQuarantined     members.WarningCode = "QUARANTINED"      // after a restore or a recovery
	WarnNotRestarted    members.WarningCode = "NOT_RESTARTED"    // a backend may work for masters of before the quarantine
	WarnDeletionsPaused members.WarningCode = "DELETIONS_HELD"   // the rules of a restored journal are not confirmed
	WarnHoldLasts       members.WarningCode = "HOLD_LASTS"       // a batch job has held tables for long
	WarnGateClosed      members.WarningCode = "GATE_CLOSED"      // new jobs are refused
	WarnPaused          members.WarningCode = "PAUSED"           // no job is sent
	WarnNoBackend       members.WarningCode = "NO_BACKEND"       // no backend takes jobs
	WarnBackend         members.WarningCode = "BACKEND"          // a backend does not answer, or cannot report
	WarnWorkerRefused   members.WarningCode = "WORKER_REFUSED"   // workers try to register with a credential that is refused
	WarnSlots           members.WarningCode = "SLOTS_HELD"       // jobs of which nothing is heard hold a backend's slots
	WarnUnconfirmed     members.WarningCode = "UNCONFIRMED_JOBS" // RUNNING jobs that no backend may have
	WarnMemory          members.WarningCode = "MEMORY"           // a worker cannot limit what its builds use
	WarnUnknown         members.WarningCode = "UNKNOWN_JOBS"     // jobs wait for an operator
	WarnRefresh         members.WarningCode = "REFRESH"          // jobs wait for a refresh that fails
	WarnPending         members.WarningCode = "PENDING_JOBS"     // a job has waited long to be sent
	WarnUpkeep          members.WarningCode = "UPKEEP"           // tables are not kept as their rules say
	WarnCertificate     members.WarningCode = "CERTIFICATE"      // that of a master or a backend expires soon
	WarnTokenExpiry     members.WarningCode = "TOKEN_EXPIRY"     // a token that is still needed expires soon
	WarnWebhook         members.WarningCode = "WEBHOOK"          // the webhook does not accept what it is told
)

// longPending is how long a job may wait before it is worth a warning, and upkeep may stand still.
const longPending = 15 * time.Minute

// longFailing is how long the webhook may fail before it is worth a warning.
const longFailing = 2 * time.Minute

// warningsFor returns all warnings, the urgent ones first. A caller who is limited to some tables gets only their troubles.
func (s *Server) warningsFor(ctx context.Context, ofMasters []members.Warning, troubles []report.Trouble) []members.Warning {
	out := []members.Warning{}
	if scope(ctx) == "" {
		out = append(out, s.warnings(ctx, ofMasters)...)
	}
	out = append(out, troubleWarnings(troubles)...)
	members.UrgentFirst(out)
	return out
}

// warnings adds what the state and this leader's heartbeats show to what the masters say of themselves.
func (s *Server) warnings(ctx context.Context, out []members.Warning) []members.Warning {
	var cluster job.Cluster
	var settings settings.Settings
	var jobs []*job.Record
	s.cfg.State.Read(func(l *job.Live) { cluster, settings, jobs = l.Cluster(), l.Settings(), l.Jobs() })
	warn := func(c alert.Condition, code members.WarningCode, next remedy.Step, format string, args ...any) {
		out = append(out, members.NewWarning(c, code, next, format, args...))
	}
	switch {
	case cluster.ClusterID == 0:
		return out
	case cluster.Quarantined:
		warn(alert.Quarantined, WarnQuarantined, run("see to what the lost masters left, then", "cluster", "reopen"),
			"no jobs are taken or sent: the cluster was %s", cluster.QuarantineCause)
	default:
		if !settings.AdmissionEnabled {
			warn(alert.Minor, WarnGateClosed, run("", "settings", "set", "admission.enabled=true"), "new jobs are refused: admission is closed")
		}
		if settings.DispatchPaused {
			warn(alert.Minor, WarnPaused, run("", "settings", "set", "dispatch.paused=false"), "no job is sent to a worker: dispatch is paused")
		}
	}
	if cluster.DeletionPause.Active() {
		why := cluster.DeletionPause.Why()
		warn(alert.DeletionsHeld, WarnDeletionsPaused, why.Step, "%s", why.Detail)
	}
	s.warnOfJobs(jobs, warn)
	s.warnOfRefusedWorkers(warn)
	s.warnOfTokens(ctx, warn)
	s.warnOfCertificates(warn)
	if leads, _ := s.cfg.Ready(); leads {
		s.warnOfBackends(cluster, settings, jobs, warn)
		s.warnOfUnconfirmed(jobs, warn)
		s.warnOfUpkeep(settings, warn)
		if f := s.cfg.Webhook(); !f.Since.IsZero() && time.Since(f.Since) > longFailing {
			warn(alert.Minor, WarnWebhook, remedy.Do("see to what receives it, or correct the settings webhook.url and webhook.secret"),
				"the webhook has been missing events for %s: %s", time.Since(f.Since).Truncate(time.Minute), f.Text)
		}
	}
	return out
}

type warner func(c alert.Condition, code members.WarningCode, next remedy.Step, format string, args ...any)

// run is a step with a command of this program.
func run(action string, args ...string) remedy.Step {
	return remedy.Run(action, remedy.Lancemaster(args...))
}

func explainJob(action string, id job.ID) remedy.Step {
	return run(action, "job", "explain", fmt.Sprint(id))
}

// warnOfJobs looks at the jobs that hold something, the oldest first.
func (s *Server) warnOfJobs(jobs []*job.Record, warn warner) {
	var unknown, failed, pending []*job.Record
	for _, j := range jobs {
		switch {
		case j.State == job.StatePending && len(s.view(j).Holds) > 0: // a hold that lasts has its own warning
		case j.State == job.StatePending:
			pending = append(pending, j)
		case j.HoldsFence() && j.State == job.StateUnknown:
			unknown = append(unknown, j)
		case j.HoldsFence() && j.Refresh.State == job.RefreshFailed:
			failed = append(failed, j)
		}
	}
	oldest := func(jobs []*job.Record) remedy.Step { return explainJob("", jobs[0].ID) }
	if len(unknown) > 0 {
		warn(alert.Minor, WarnUnknown, oldest(unknown), "UNKNOWN jobs keep their locks until an operator decides: %d, the oldest is job %d", len(unknown), unknown[0].ID)
	}
	if len(failed) > 0 {
		warn(alert.Minor, WarnRefresh, oldest(failed), "jobs keep their locks because their refresh fails: %d, the oldest is job %d", len(failed), failed[0].ID)
	}
	if len(pending) > 0 {
		if age := s.cfg.Now().Sub(pending[0].CreatedAt.Time()); age > longPending {
			warn(alert.Minor, WarnPending, oldest(pending), "job %d has waited for %s to be sent", pending[0].ID, age.Truncate(time.Minute))
		}
	}
}

// warnOfUnconfirmed names the jobs of other backends that may hold their name and slot for nothing until their deadline.
func (s *Server) warnOfUnconfirmed(jobs []*job.Record, warn warner) {
	by := map[explain.Code][]job.ID{}
	for _, j := range jobs {
		if j.State == job.StateRunning && !j.Dispatch.Settles {
			first := s.cfg.Explain(j)[0].Code
			by[first] = append(by[first], j.ID)
		}
	}
	for _, kind := range []struct {
		code explain.Code
		text string
	}{
		{explain.Unconfirmed, "jobs of an earlier leader are RUNNING, but may never have reached their backend"},
		{explain.Orphaned, "jobs are RUNNING, but their backend was restarted and will not report"},
	} {
		if ids := by[kind.code]; len(ids) > 0 {
			warn(alert.Minor, WarnUnconfirmed, explainJob("", ids[0]), "%s: %d, the oldest is job %d", kind.text, len(ids), ids[0])
		}
	}
}

func (s *Server) warnOfUpkeep(settings settings.Settings, warn warner) {
	u := s.cfg.Upkeep.Overview().Summary("")
	warnOfHolds(u.Holds, warn)
	if settings.UpkeepPaused && u.Tables > 0 {
		warn(alert.Minor, WarnUpkeep, run("", "settings", "set", "upkeep.paused=false"), "nothing is done for the tables under rules: maintenance is paused")
	}
	if stalled := time.Duration(u.Stalled); stalled > longPending {
		warn(alert.Minor, WarnUpkeep, run("see what waits with", "table", "list"), "nothing has been done for the tables under rules for %s, though something is due", stalled.Truncate(time.Minute))
	}
	if overdue := time.Duration(u.Overdue); overdue > report.Tolerance {
		warn(alert.Minor, WarnUpkeep, run("see why with", "table", "list"), "indexes lag longer than their rules allow: those of %d tables, by up to %s", u.Late, overdue.Truncate(time.Minute))
	}
	if u.Polling.Slowed > 0 {
		warn(alert.Minor, WarnUpkeep, run("raise upkeep.requests_per_second, or send change notices and run", "settings", "set", "upkeep.change_notices=true"),
			"the budget of requests allows a lag of %s, which is longer than the rules of %d tables ask for", u.Polling.Lag, u.Polling.Slowed)
	}
	if u.Wrong > 0 {
		warn(alert.Minor, WarnUpkeep, run("see why with", "table", "list"), "tables cannot be kept as their rules say: %d", u.Wrong)
	}
	if u.Unreadable > 0 {
		warn(alert.Minor, WarnUpkeep, run("see why with", "table", "list"), "tables under rules cannot be read: %d", u.Unreadable)
	}
}

func (s *Server) warnOfBackends(cluster job.Cluster, settings settings.Settings, jobs []*job.Record, warn warner) {
	var all []*job.Backend
	var hasRules bool
	s.cfg.State.Read(func(l *job.Live) {
		all = l.Backends()
		hasRules = len(l.Rules()) > 0
	})
	waiting := slices.ContainsFunc(jobs, func(j *job.Record) bool { return j.State == job.StatePending })
	usable := 0
	for _, registered := range slices.DeleteFunc(slices.Clone(all), s.stopped) {
		b := s.viewBackend(registered)
		h, asked := s.cfg.Heartbeats(b.ID)
		down := asked && !h.Alive && h.Failures > 0 // a new leader has not heard of all yet
		warnOfBackend(b, h, down, cluster, warn)
		if b.State == job.BackendActive && !down {
			usable++
			if held := unheard(jobs, b.ID, h); waiting && h.Alive && len(held) >= max(1, dispatch.SlotLimit(registered, h.Worker, settings)) {
				warn(alert.Minor, WarnSlots, explainJob("restart it if it does not run them; for more", held[0].ID),
					"jobs wait, and %s has no free slot: %d jobs hold them and may be lost, the oldest is job %d", backendName(b), len(held), held[0].ID)
			}
		}
	}
	switch {
	case len(all) == 0:
		c := alert.Minor // of a cluster that is being set up
		if waiting || hasRules {
			c = alert.NoBackendUp
		}
		warn(c, WarnNoBackend, run("", "worker"), "there is no worker, so no job can run")
	case usable == 0:
		warn(alert.NoBackendUp, WarnNoBackend, run("start one, or end a drain", "worker", "list"), "no worker takes jobs")
	}
}

func backendName(b Backend) string { return fmt.Sprintf("%s %d (%s)", b.Noun(), b.ID, b.Address.Host) }

func warnOfBackend(b Backend, h backends.Status, down bool, cluster job.Cluster, warn warner) {
	name := backendName(b)
	switch {
	case down:
		c := alert.BackendDown
		if b.SlotsHeld > 0 {
			c = alert.SlotsOnDeadBackend
		}
		if h.Listens {
			warn(c, WarnBackend, h.Step(), "%s runs, and can take no jobs: %s", name, h.LastError)
			break
		}
		warn(c, WarnBackend, run("start it; if it is gone for good", b.Noun(), "remove", fmt.Sprint(b.ID)),
			"%s does not answer, and has %d jobs: %s", name, b.SlotsHeld, h.LastError)
	case b.Warning != "":
		warn(alert.CutOff, WarnBackend, remedy.Step{}, "%s cannot report: %s", name, b.Warning)
	case cluster.Quarantined && b.ProcessEpoch > 0 && b.ProcessEpoch < int64(cluster.QuarantinedAt):
		warn(alert.Quarantined, WarnNotRestarted, remedy.Do("restart it before you reopen the cluster"), "%s has run since before the quarantine, and may still do an old master's work", name)
	}
	if h.Alive && h.Worker != nil && h.Worker.JobMemory == 0 && !h.Worker.Runs(job.EngineRay) { // whose cluster may grow
		warn(alert.Minor, WarnMemory, remedy.Do("upgrade it, or run it with cgroup v2 and the right to manage its cgroup; under systemd: Delegate=yes"),
			"%s does not limit memory: one job runs at a time, and a large one can take down the machine", name)
	}
}

// stopped reports whether a worker was stopped on purpose, and nothing is lost with it. It leaves the list after an hour.
func (s *Server) stopped(b *job.Backend) bool {
	h, asked := s.cfg.Heartbeats(b.ID)
	return asked && h.Stopped(b) && h.Failures > 0 && s.viewBackend(b).SlotsHeld == 0
}

// unheard are the jobs that hold a backend's slots without a sign of life. They have ended, or an earlier leader sent
// them, or was about to.
func unheard(jobs []*job.Record, id job.BackendID, h backends.Status) (held []*job.Record) {
	for _, j := range jobs {
		if !j.HoldsSlot() || j.Dispatch.BackendID != id {
			continue
		}
		runs := h.Worker != nil && slices.ContainsFunc(h.Worker.Jobs, func(p backendapi.Progress) bool { return p.InvocationID == j.Dispatch.InvocationID })
		if j.State.Terminal() || !runs && j.Dispatch.StartedAt.Time().Before(h.FirstAsked) {
			held = append(held, j)
		}
	}
	return held
}
