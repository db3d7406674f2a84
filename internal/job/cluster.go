package job

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// FirstIncarnation is the incarnation of a cluster that was never restored.
const FirstIncarnation = 1

// quarantineJump is how far a Quarantine moves the next job id and the next backend id. A lost journal cannot have
// handed out that many, so no id is given twice.
const quarantineJump = ID(1) << 32

// form makes an empty state a cluster's. It brings every setting of its level, so
// that no default of a build ever decides what a command does.
func form(v View, p Position, c Form) (Change, *refuse.Refusal) {
	if v.Cluster().ClusterID != 0 {
		return Change{}, refuse.With(refuse.CodeAlreadyFormed, fmt.Sprintf("the cluster was formed already; its id is %d", v.Cluster().ClusterID),
			"a cluster is formed once")
	}
	if c.ClusterID <= 0 {
		return Change{}, refuse.Invalid("the cluster id is %d; it must be positive", c.ClusterID)
	}
	if c.Level < 1 {
		return Change{}, refuse.Invalid("the feature level is %d; the first is 1", c.Level)
	}
	changes, refusal := introduce(c.Header, c.Settings, 0, c.Level)
	if refusal != nil {
		return Change{}, refusal
	}
	members, refusal := registry(v, p, c.Header, c.Members)
	if refusal != nil {
		return Change{}, refusal
	}
	return Change{Settings: changes, Members: members, Cluster: &Cluster{
		ClusterID: c.ClusterID, FormedAt: c.At, Incarnation: FirstIncarnation, Level: c.Level,
		NextJob: 1, NextBackend: 1,
	}}, nil
}

// introduce journals the first values of the settings that the levels above from, up to to, bring.
func introduce(h Header, values []settings.Value, from, to int32) ([]SettingChange, *refuse.Refusal) {
	values, refusal := settings.CheckLevelValues(values, from, to)
	if refusal != nil {
		return nil, refusal
	}
	changes := make([]SettingChange, len(values))
	for i, v := range values {
		changes[i] = SettingChange{Name: v.Name, New: v.Value, At: h.At, Actor: h.Actor}
	}
	return changes, nil
}

// raiseLevel allows the commands and fields of a higher level, for good.
func raiseLevel(v View, c RaiseLevel) (Change, *refuse.Refusal) {
	cluster := v.Cluster()
	if c.Level == cluster.Level {
		return Change{Answer: Answer{Existing: true}}, nil
	}
	if c.Level < cluster.Level {
		return Change{}, refuse.With(refuse.CodeUnsupportedLevel,
			fmt.Sprintf("the feature level is %d and was not lowered to %d", cluster.Level, c.Level),
			"the journal may hold what the lower level cannot read; a level is never lowered")
	}
	changes, refusal := introduce(c.Header, c.Defaults, cluster.Level, c.Level)
	if refusal != nil {
		return Change{}, refusal
	}
	cluster.Level = c.Level
	return Change{Settings: changes, Cluster: &cluster}, nil
}

// termStart begins a leader's term. Refreshes that older terms began are owed again.
func termStart(v View, p Position, c TermStart) (Change, *refuse.Refusal) {
	cluster := v.Cluster()
	if c.Term <= cluster.LastTerm {
		return Change{}, refuse.With(refuse.CodeStaleTerm, fmt.Sprintf("term %d did not begin: term %d has begun already", c.Term, cluster.LastTerm),
			"this leader has been replaced; it must stop")
	}
	cluster.LastTerm = c.Term
	cluster.later = c.later
	change := Change{Cluster: &cluster}
	abandon := v.Settings().LeaderChangeUnknown
	for _, id := range v.OpenJobs() {
		r := v.Job(id)
		switch {
		case r == nil:
		case r.State == StateRunning && abandon && !r.Dispatch.Settles:
			change.Jobs = append(change.Jobs, transition(r, p, c.Header, EventLeaderChanged, fmt.Sprintf("term %d", c.Term),
				func(r *Record) {
					r.State = StateUnknown
					r.Result = &Result{Code: CodeNoTrustedResult, Reason: ReasonLeaderChanged, At: c.At,
						Message: "the leader changed while the job was running"}
				}))
		case r.State.Terminal() && r.dueRefresh().State == RefreshRunning:
			change.Jobs = append(change.Jobs, transition(r, p, c.Header, EventRefreshReset, fmt.Sprintf("term %d", c.Term),
				func(r *Record) { r.dueRefresh().State = RefreshRequired }))
		}
	}
	change.Answer.Count = len(change.Jobs)
	return change, nil
}

// quarantine follows a restore or a recovery. The journal may lack its end, so jobs that it shows as unsettled may have
// ended in any way.
func quarantine(v View, p Position, c Quarantine) (Change, *refuse.Refusal) {
	cluster := v.Cluster()
	if c.Incarnation != cluster.Incarnation+1 {
		return Change{}, refuse.Invalid("incarnation %d does not follow the present one, %d", c.Incarnation, cluster.Incarnation)
	}
	if r := refuse.CheckNote("the cause", c.Cause); r != nil {
		return Change{}, r
	}
	members, refusal := registry(v, p, c.Header, c.Members)
	if refusal != nil {
		return Change{}, refusal
	}
	if cluster.NextJob > math.MaxInt64-quarantineJump || cluster.NextBackend > math.MaxInt64-BackendID(quarantineJump) {
		return Change{}, refuse.Invalid("the ids are used up")
	}
	cluster.Incarnation = c.Incarnation
	cluster.NextJob += quarantineJump
	cluster.NextBackend += BackendID(quarantineJump)
	cluster.Quarantined, cluster.QuarantinedAt, cluster.QuarantineCause = !onlyWorkers(v), c.At, c.Cause
	cluster.ReopenedAt, cluster.ReopenedBy, cluster.ReopenNote = 0, "", ""
	change := Change{Cluster: &cluster, Members: members}
	for _, id := range v.OpenJobs() {
		if r := v.Job(id); r != nil && !r.State.Terminal() {
			change.Jobs = append(change.Jobs, transition(r, p, c.Header, EventQuarantined, safetext.FirstLine(c.Cause), func(r *Record) {
				r.quarantine(c, cluster.Quarantined, cluster.Level)
			}))
		}
	}
	change.Answer.Count = len(change.Jobs)
	if !cluster.Quarantined {
		return change, nil
	}
	now := v.Settings()
	if now.AdmissionEnabled {
		change.Settings = append(change.Settings, SettingChange{
			Name: settings.AdmissionEnabled, Old: "true", New: "false", At: c.At, Actor: c.Actor,
		})
	}
	if !now.DispatchPaused {
		change.Settings = append(change.Settings, SettingChange{
			Name: settings.DispatchPaused, Old: "false", New: "true", At: c.At, Actor: c.Actor,
		})
	}
	return change, nil
}

// onlyWorkers reports whether all jobs were sent to our own workers. They stop what an older incarnation has sent, and
// find out how each job ended, so that nobody has to confirm anything.
func onlyWorkers(v View) bool {
	for _, id := range v.OpenJobs() {
		if d := v.Job(id).Dispatch; d.Dispatched() && !d.Settles {
			return false
		}
	}
	backends := v.Backends()
	return len(backends) > 0 && !slices.ContainsFunc(backends, func(b *Backend) bool { return !b.Worker })
}

// quarantine ends a job that the journal shows as unsettled. One that is PENDING here may have been sent in what was lost.
func (r *Record) quarantine(c Quarantine, unknown bool, level int32) {
	const why = "the cluster was restored or recovered while the job was not settled"
	r.QuarantinedAt = c.At
	if !unknown || r.OnlySettles() {
		if r.State == StateRunning && r.Dispatch.EndedAt == 0 {
			r.endDispatch(Complete{Header: c.Header, Code: CodeNoTrustedResult, Message: why}, Outcome{State: StateUnknown}, level)
		}
		if !r.Spec.Mutation.Upkeep() { // which is done again
			r.Settling, r.InDoubt = why, true
		}
		return
	}
	r.State = StateUnknown
	r.Result = &Result{Code: CodeNoTrustedResult, Reason: ReasonQuarantined, At: c.At, Message: why}
}

// reopen ends a quarantine. Only an operator can confirm what it asks for: no master can see whether one from the lost
// time still sends.
func reopen(v View, c Reopen) (Change, *refuse.Refusal) {
	cluster := v.Cluster()
	if !cluster.Quarantined {
		return Change{}, refuse.With(refuse.CodeWrongState, "the cluster was not reopened: it is not quarantined", "nothing needs to be done")
	}
	if refusal := refuse.CheckNote("the note", c.Note); refusal != nil {
		return Change{}, refusal
	}
	window := times.FormatDuration(settings.MaxSendWindow)
	if !c.MastersStopped {
		return Change{}, refuse.With(refuse.CodeInvalid, "the cluster was not reopened: it is not confirmed that every master of the older"+
			" incarnation is stopped", "stop them for good, wait "+window+", restart every backend, then confirm both")
	}
	if !c.BackendsRestarted {
		return Change{}, refuse.With(refuse.CodeInvalid, "the cluster was not reopened: it is not confirmed that every backend was restarted at least "+
			window+" after the last master of the older incarnation had stopped", "restart every backend, then confirm it")
	}
	if earliest := cluster.QuarantinedAt + times.Millis(settings.MaxSendWindow.Milliseconds()); c.At < earliest {
		left := (time.Duration(earliest-c.At)*time.Millisecond + time.Second - 1).Truncate(time.Second)
		return Change{}, refuse.With(refuse.CodeTooEarly, "the cluster was not reopened: it was quarantined less than "+window+" ago, so that"+
			" a master of the older incarnation can have sent since", "wait "+times.FormatDuration(left)+", restart every backend, then confirm it")
	}
	cluster.Quarantined = false
	cluster.ReopenedAt, cluster.ReopenedBy, cluster.ReopenNote = c.At, c.Actor, c.Note
	return Change{Cluster: &cluster}, nil
}
