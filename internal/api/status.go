package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/joblist"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

const (
	// statusRows bounds each list of a status.
	statusRows = 10
	// FailedWithin is how long a job that failed shows in the status.
	FailedWithin = 24 * time.Hour
)

// Status is what needs attention, what runs, and what was gained.
type Status struct {
	Warnings  []members.Warning    `json:"warnings" doc:"about masters, workers and settings; the urgent ones first"`
	Summary   report.Summary       `json:"summary" doc:"of the tables under a rule"`
	Attention []report.TableHealth `json:"attention" doc:"the 10 worst tables that need attention or are behind their rule"`
	Degraded  []report.TableHealth `json:"degraded,omitzero" doc:"the 10 worst tables with refused work, or a problem that their rule does not cover"`
	Gaps      []string             `json:"gaps,omitzero" doc:"rules that count for no table, or name a column that none has"`
	Notices   reason.Notices       `json:"notices,omitzero" doc:"the gaps with their codes"`
	Troubles  []report.Trouble     `json:"troubles,omitzero" doc:"the 20 worst tables and catalogs of each code, also damaged tables under no rule"`

	Findings     []report.TableFinding `json:"findings,omitzero" doc:"10 of those that are only warnings, unfinished erasures first; worse ones stand with their tables"`
	MoreFindings int                   `json:"more_findings,omitzero"`

	Failed     []FailedJob `json:"failed" doc:"in the last 24 hours, and not made up for by a later job; the 10 newest"`
	MoreFailed int         `json:"more_failed,omitzero"`
	Losses     []Job       `json:"lossy_repairs,omitzero" doc:"repairs that lost rows or commits, and were not undone; the 10 newest in the job list"`
	Running    []Job       `json:"running" doc:"the 10 oldest"`
	RunningAll int         `json:"running_jobs"`
	Waiting    int         `json:"waiting_jobs"`
	Workers    int         `json:"workers" doc:"that are online and take jobs"`

	Delays     []report.Delay `json:"delays,omitzero" doc:"jobs that wait for another attempt, and tables whose work waits for writers or for space; 10 of them, by table"`
	MoreDelays int            `json:"more_delays,omitzero"`

	Holds []report.TableHold `json:"holds,omitzero" doc:"of batch jobs, the oldest first"`

	Advice reason.Notices `json:"advice,omitzero" doc:"tables that lack the index of an observed one with the same columns, and 10 notes on rules without a retention"`

	Gains report.Gains `json:"gains" doc:"of the last 30 days; recall, query times and sizes are the current ones"`
}

// FailedJob is the newest of the jobs that failed at one task.
type FailedJob struct {
	Job
	Times int `json:"times" doc:"how many have failed in a row"`
}

// Fine reports whether all tables are known, and the status has nothing worse than a note.
func (s Status) Fine() bool {
	ofTables := len(s.Attention) + len(s.Degraded) + len(s.Findings) + len(s.Losses)
	return !s.Summary.Incomplete && ofTables+len(s.Warnings)+len(s.Gaps)+len(s.Failed) == 0
}

// OtherFailures are the failed jobs of which no finding of the listed tables tells.
func (s Status) OtherFailures() []FailedJob {
	return slices.DeleteFunc(slices.Clone(s.Failed), func(j FailedJob) bool {
		tells := func(f report.Finding) bool { return f.Refused && f.Code == j.Why.Code }
		return j.Spec.OfRule() && slices.ContainsFunc(slices.Concat(s.Attention, s.Degraded), func(t report.TableHealth) bool {
			return t.Locator == j.Target.Locator && slices.ContainsFunc(t.Findings, tells)
		})
	})
}

// Critical reports whether something is, by the rule of doctor and of the alerts.
func (s Status) Critical() bool {
	return slices.ContainsFunc(s.Warnings, func(w members.Warning) bool { return w.Urgent }) ||
		slices.ContainsFunc(s.Troubles, func(t report.Trouble) bool { return t.Alert().Critical() })
}

// WithoutWorkers takes out what follows only from the lack of a worker, for a journal that is read between two runs.
func (s Status) WithoutWorkers() Status {
	if s.Summary.HaltedWhy.Code == reason.NoWorker {
		s.Summary.Halted = ""
		s.Summary.HaltedWhy = reason.Reason{}
	}
	s.Warnings = slices.DeleteFunc(slices.Clone(s.Warnings), func(w members.Warning) bool {
		return slices.Contains([]members.WarningCode{WarnNoBackend, WarnBackend, WarnPending, WarnUnconfirmed}, w.Code) || w.Code == WarnUpkeep && s.Summary.Halted == ""
	})
	return s
}

// Worst returns the tables of the status that have a condition.
func (s Status) Worst(c report.Condition) []report.TableHealth {
	return report.Having(c, slices.Concat(s.Attention, s.Degraded))
}

func (s *Server) status(ctx context.Context, _ *struct{}) (Status, error) {
	cluster, err := s.cfg.Cluster.Overview(ctx)
	if err != nil {
		return Status{}, err
	}
	s.cfg.Upkeep.Audit(ctx, "")
	tables := s.cfg.Upkeep.Overview().List(report.Query{Limit: statusRows, Scope: scope(ctx)})
	out := Status{Summary: tables.Summary, Troubles: tables.Summary.Troubles, Gaps: tables.Warnings, Notices: tables.Notices, Running: []Job{}}
	out.Holds = tables.Summary.Holds
	out.Warnings = s.warningsFor(ctx, cluster.Warnings, slices.DeleteFunc(slices.Clone(out.Troubles), report.Trouble.Listed))
	out.Attention = slices.DeleteFunc(tables.Tables, func(t report.TableHealth) bool { return t.Condition != report.Attention && t.Condition != report.Late })
	if len(out.Attention) > 0 && out.Summary.Halted == "" { // they only count these tables
		out.Warnings = slices.DeleteFunc(out.Warnings, func(w members.Warning) bool { return w.Code == WarnUpkeep })
	}
	if out.Summary.Conditions[report.Degraded] > 0 {
		out.Degraded = s.cfg.Upkeep.Overview().List(report.Query{Condition: report.Degraded, Limit: statusRows, Scope: scope(ctx)}).Tables
	}
	for _, similar := range s.cfg.Upkeep.Overview().Similar(ctx, scope(ctx)) {
		out.Advice = append(out.Advice, similar.Notice())
	}
	retentions := s.cfg.Upkeep.Overview().RetentionAdvice(scope(ctx))
	out.Advice = append(out.Advice, retentions[:min(len(retentions), statusRows)]...)
	s.addWork(&out, s.sees(ctx))
	addDelays(&out)
	if err := s.addEnded(&out, s.sees(ctx)); err != nil {
		return Status{}, err
	}
	addWarnings(&out)
	out.Gains, err = s.cfg.Upkeep.Overview().Gains(ctx, scope(ctx))
	return out, err
}

func addDelays(s *Status) {
	byName := func(a, b report.Delay) int { return cmp.Compare(a.Table, b.Table) }
	all := slices.Concat(s.Delays, slices.SortedFunc(slices.Values(s.Summary.Delays), byName))
	count := len(s.Delays) + s.Summary.AllDelays
	s.Delays = all[:min(len(all), statusRows)]
	s.MoreDelays = max(count-len(s.Delays), 0)
}

func (s *Server) addWork(out *Status, sees func(job.Target) bool) {
	var jobs []*job.Record
	var backends []*job.Backend
	s.cfg.State.Read(func(l *job.Live) { jobs, backends = l.Jobs(), l.Backends() })
	for _, r := range jobs {
		switch {
		case r.State.Terminal(), !sees(r.Target):
		case r.State == job.StatePending || r.Waiting():
			out.Waiting++
			if j := s.view(r); len(j.Holds) > 0 {
				j.Why.Detail = fmt.Sprintf("job %d waits: %s", r.ID, j.Why.Text())
				out.Delays = append(out.Delays, report.Delay{Table: r.Target.DisplayName(), Locator: r.Target.Locator, Reason: j.Why})
			} else if why := r.Why(); why.Code != "" {
				why.Detail = fmt.Sprintf("job %d waits for attempt %d: %s", r.ID, len(r.Attempts)+1, why.Text())
				out.Delays = append(out.Delays, report.Delay{Table: r.Target.DisplayName(), Locator: r.Target.Locator, Reason: why})
			}
		default:
			if out.RunningAll++; len(out.Running) < statusRows {
				out.Running = append(out.Running, s.view(r))
			}
		}
	}
	for _, b := range backends {
		if h, _ := s.cfg.Heartbeats(b.ID); h.Alive && b.State == job.BackendActive {
			out.Workers++
		}
	}
}

// addEnded adds what the newest jobs have left: failures, losses and unfinished erasures.
func (s *Server) addEnded(out *Status, sees func(job.Target) bool) error {
	jobs, err := s.recentJobs(joblist.Query{States: []job.State{job.StateCommitted, job.StateNotCommitted, job.StateUnknown}, Visible: sees})
	for _, r := range lossyRepairs(jobs) {
		out.Losses = append(out.Losses, s.view(r))
	}
	failures := s.recentFailures(jobs)
	out.Failed = []FailedJob{}
	for _, f := range failures[:min(len(failures), statusRows)] {
		out.Failed = append(out.Failed, FailedJob{s.view(&f.Record), f.Times})
	}
	out.MoreFailed = len(failures) - len(out.Failed)
	out.Findings = slices.DeleteFunc(unfinishedErasures(jobs), s.isBeingErased)
	return err
}

func (s *Server) isBeingErased(table report.TableFinding) (open bool) {
	s.cfg.State.Read(func(l *job.Live) {
		open = slices.ContainsFunc(l.Jobs(), func(r *job.Record) bool {
			return r.Spec.Erase && r.Target.Locator == table.Locator && !r.State.Terminal()
		})
	})
	return open
}

func addWarnings(s *Status) {
	byName := func(a, b report.TableFinding) int { return cmp.Compare(a.Table, b.Table) }
	all := slices.Concat(s.Findings, slices.SortedStableFunc(slices.Values(s.Summary.Warnings), byName))
	count := len(s.Findings) + s.Summary.AllWarnings
	s.Findings = all[:min(len(all), statusRows)]
	s.MoreFindings = max(count-len(s.Findings), 0)
}
