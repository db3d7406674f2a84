package transition

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

// FirstIncarnation is the incarnation of a cluster that was never restored.
const FirstIncarnation = 1

// quarantineJump is how far a Quarantine moves the next job id and the next backend id. A lost journal cannot have
// handed out that many, so no id is given twice.
const quarantineJump = job.ID(1) << 32

// form makes an empty state a cluster's. It brings every setting of its level, so
// that no default of a build ever decides what a command does.
func form(v job.View, p job.Position, c job.Form) (job.Change, *refuse.Refusal) {
	if v.Cluster().ClusterID != 0 {
		return job.Change{}, refuse.With(refuse.CodeAlreadyFormed, fmt.Sprintf("the cluster was formed already; its id is %d", v.Cluster().ClusterID),
			"a cluster is formed once")
	}
	if c.ClusterID <= 0 {
		return job.Change{}, refuse.Invalid("the cluster id is %d; it must be positive", c.ClusterID)
	}
	if c.Level < 1 {
		return job.Change{}, refuse.Invalid("the feature level is %d; the first is 1", c.Level)
	}
	changes, refusal := introduce(c.Header, c.Settings, 0, c.Level)
	if refusal != nil {
		return job.Change{}, refusal
	}
	members, refusal := registry(v, p, c.Header, c.Members)
	if refusal != nil {
		return job.Change{}, refusal
	}
	return job.Change{Settings: changes, Members: members, Cluster: &job.Cluster{
		ClusterID: c.ClusterID, FormedAt: c.At, Incarnation: FirstIncarnation, Level: c.Level,
		NextJob: 1, NextBackend: 1,
	}}, nil
}

// introduce journals the first values of the settings that the levels above from, up to to, bring.
func introduce(h job.Header, values []settings.Value, from, to int32) ([]job.SettingChange, *refuse.Refusal) {
	values, refusal := settings.CheckLevelValues(values, from, to)
	if refusal != nil {
		return nil, refusal
	}
	changes := make([]job.SettingChange, len(values))
	for i, v := range values {
		changes[i] = job.SettingChange{Name: v.Name, New: v.Value, At: h.At, Actor: h.Actor}
	}
	return changes, nil
}

// raiseLevel allows the commands and fields of a higher level, for good.
func raiseLevel(v job.View, c job.RaiseLevel) (job.Change, *refuse.Refusal) {
	cluster := v.Cluster()
	if c.Level == cluster.Level {
		return job.Change{Answer: job.Answer{Existing: true}}, nil
	}
	if c.Level < cluster.Level {
		return job.Change{}, refuse.With(refuse.CodeUnsupportedLevel,
			fmt.Sprintf("the feature level is %d and was not lowered to %d", cluster.Level, c.Level),
			"the journal may hold what the lower level cannot read; a level is never lowered")
	}
	changes, refusal := introduce(c.Header, c.Defaults, cluster.Level, c.Level)
	if refusal != nil {
		return job.Change{}, refusal
	}
	var change job.Change
	if cluster.Level < usage.Level && c.Level >= usage.Level {
		change = separateLearned(v, c.Header)
	}
	if cluster.Level < rule.RetentionLevel && c.Level >= rule.RetentionLevel {
		cluster.RetentionNeededSince = c.At
	}
	cluster.Level = c.Level
	change.Settings = changes
	change.Cluster = &cluster
	return change, nil
}

// termStart begins a leader's term. Refreshes that older terms began are owed again.
func termStart(v job.View, p job.Position, c job.TermStart) (job.Change, *refuse.Refusal) {
	cluster := v.Cluster()
	if c.Term <= cluster.LastTerm {
		return job.Change{}, refuse.With(refuse.CodeStaleTerm, fmt.Sprintf("term %d did not begin: term %d has begun already", c.Term, cluster.LastTerm),
			"this leader has been replaced; it must stop")
	}
	cluster.LastTerm = c.Term
	cluster.TakeNextLevel(c)
	change := job.Change{Cluster: &cluster}
	abandon := v.Settings().LeaderChangeUnknown
	for _, id := range v.OpenJobs() {
		r := v.Job(id)
		switch {
		case r == nil:
		case r.State == job.StateRunning && abandon && !r.Dispatch.Settles:
			change.Jobs = append(change.Jobs, transition(r, p, c.Header, job.EventLeaderChanged, fmt.Sprintf("term %d", c.Term),
				func(r *job.Record) {
					r.State = job.StateUnknown
					r.Result = &job.Result{Code: job.CodeNoTrustedResult, Reason: job.ReasonLeaderChanged, At: c.At,
						Message: "the leader changed while the job was running"}
				}))
		case r.State.Terminal() && dueRefresh(r).State == job.RefreshRunning:
			change.Jobs = append(change.Jobs, transition(r, p, c.Header, job.EventRefreshReset, fmt.Sprintf("term %d", c.Term),
				func(r *job.Record) { dueRefresh(r).State = job.RefreshRequired }))
		}
	}
	change.Answer.Count = len(change.Jobs)
	return change, nil
}

// quarantine follows a restore or a recovery. The journal may lack its end, so jobs that it shows as unsettled may have
// ended in any way.
func quarantine(v job.View, p job.Position, c job.Quarantine) (job.Change, *refuse.Refusal) {
	cluster := v.Cluster()
	if c.Incarnation != cluster.Incarnation+1 {
		return job.Change{}, refuse.Invalid("incarnation %d does not follow the present one, %d", c.Incarnation, cluster.Incarnation)
	}
	if r := refuse.CheckNote("the cause", c.Cause); r != nil {
		return job.Change{}, r
	}
	members, refusal := registry(v, p, c.Header, c.Members)
	if refusal != nil {
		return job.Change{}, refusal
	}
	if cluster.NextJob > math.MaxInt64-quarantineJump || cluster.NextBackend > math.MaxInt64-job.BackendID(quarantineJump) {
		return job.Change{}, refuse.Invalid("the ids are used up")
	}
	cluster.Incarnation = c.Incarnation
	cluster.NextJob += quarantineJump
	cluster.NextBackend += job.BackendID(quarantineJump)
	cluster.Quarantined, cluster.QuarantinedAt, cluster.QuarantineCause = !onlyWorkers(v), c.At, c.Cause
	cluster.ReopenedAt, cluster.ReopenedBy, cluster.ReopenNote = 0, "", ""
	change := job.Change{Cluster: &cluster, Members: members}
	for _, id := range v.OpenJobs() {
		if r := v.Job(id); r != nil && !r.State.Terminal() {
			change.Jobs = append(change.Jobs, transition(r, p, c.Header, job.EventQuarantined, safetext.FirstLine(c.Cause), func(r *job.Record) {
				quarantineJob(r, c, cluster.Quarantined, cluster.Level)
			}))
		}
	}
	change.Answer.Count = len(change.Jobs)
	if !cluster.Quarantined {
		return change, nil
	}
	now := v.Settings()
	if now.AdmissionEnabled {
		change.Settings = append(change.Settings, job.SettingChange{
			Name: settings.AdmissionEnabled, Old: "true", New: "false", At: c.At, Actor: c.Actor,
		})
	}
	if !now.DispatchPaused {
		change.Settings = append(change.Settings, job.SettingChange{
			Name: settings.DispatchPaused, Old: "false", New: "true", At: c.At, Actor: c.Actor,
		})
	}
	return change, nil
}

// onlyWorkers reports whether all jobs were sent to our own workers. They stop what an older incarnation has sent, and
// find out how each job ended, so that nobody has to confirm anything.
func onlyWorkers(v job.View) bool {
	for _, id := range v.OpenJobs() {
		if d := v.Job(id).Dispatch; d.Dispatched() && !d.Settles {
			return false
		}
	}
	backends := v.Backends()
	return len(backends) > 0 && !slices.ContainsFunc(backends, func(b *job.Backend) bool { return !b.Worker })
}

// quarantineJob ends a job that the journal shows as unsettled. One that is PENDING here may have been sent in what was lost.
func quarantineJob(r *job.Record, c job.Quarantine, unknown bool, level int32) {
	const why = "the cluster was restored or recovered while the job was not settled"
	r.QuarantinedAt = c.At
	if !unknown || r.OnlySettles() {
		if r.State == job.StateRunning && r.Dispatch.EndedAt == 0 {
			endDispatch(r, job.Complete{Header: c.Header, Code: job.CodeNoTrustedResult, Message: why}, job.Outcome{State: job.StateUnknown}, level)
		}
		if !r.Spec.Mutation.Upkeep() { // which is done again
			r.Settling, r.InDoubt = why, true
		}
		return
	}
	r.State = job.StateUnknown
	r.Result = &job.Result{Code: job.CodeNoTrustedResult, Reason: job.ReasonQuarantined, At: c.At, Message: why}
}

// reopen ends a quarantine. Only an operator can confirm what it asks for: no master can see whether one from the lost
// time still sends.
func reopen(v job.View, c job.Reopen) (job.Change, *refuse.Refusal) {
	cluster := v.Cluster()
	if !cluster.Quarantined {
		return job.Change{}, refuse.With(refuse.CodeWrongState, "the cluster was not reopened: it is not quarantined", "nothing needs to be done")
	}
	if refusal := refuse.CheckNote("the note", c.Note); refusal != nil {
		return job.Change{}, refusal
	}
	window := times.FormatDuration(settings.MaxSendWindow)
	if !c.MastersStopped {
		return job.Change{}, refuse.With(refuse.CodeInvalid, "the cluster was not reopened: it is not confirmed that every master of the older"+
			" incarnation is stopped", "stop them for good, wait "+window+", restart every backend, then confirm both")
	}
	if !c.BackendsRestarted {
		return job.Change{}, refuse.With(refuse.CodeInvalid, "the cluster was not reopened: it is not confirmed that every backend was restarted at least "+
			window+" after the last master of the older incarnation had stopped", "restart every backend, then confirm it")
	}
	if earliest := cluster.QuarantinedAt + times.Millis(settings.MaxSendWindow.Milliseconds()); c.At < earliest {
		left := (time.Duration(earliest-c.At)*time.Millisecond + time.Second - 1).Truncate(time.Second)
		return job.Change{}, refuse.With(refuse.CodeTooEarly, "the cluster was not reopened: it was quarantined less than "+window+" ago, so that"+
			" a master of the older incarnation can have sent since", "wait "+times.FormatDuration(left)+", restart every backend, then confirm it")
	}
	cluster.Quarantined = false
	cluster.ReopenedAt, cluster.ReopenedBy, cluster.ReopenNote = c.At, c.Actor, c.Note
	return job.Change{Cluster: &cluster}, nil
}
