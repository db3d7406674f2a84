package job

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// Apply answers a command: what it changes, or why it changes nothing. It is a
// function of its arguments alone. The caller writes the Change, whole, before
// the next command is applied.
func Apply(v View, p Position, c Command) (Change, *refuse.Refusal) {
	if c == nil {
		return Change{}, refuse.With(refuse.CodeInvalid, "there is no command", "")
	}
	if r := checkHeader(c); r != nil {
		return Change{}, r
	}
	if c, ok := c.(Form); ok {
		return form(v, p, c)
	}
	if v.Cluster().ClusterID == 0 {
		return Change{}, refuse.With(refuse.CodeNotFormed, fmt.Sprintf("%s was refused: the cluster has not been formed", c.Name()),
			"form it first; nothing else is accepted by an empty state")
	}
	if r := CheckLevel(v.Cluster().Level, c); r != nil && !c.Head().Checked {
		return Change{}, r
	}
	change, refusal := applyFormed(v, p, c)
	change.outdatePreviews(v)
	return change, refusal
}

func applyFormed(v View, p Position, c Command) (Change, *refuse.Refusal) {
	switch c := c.(type) {
	case Admit:
		return admit(v, p, c)
	case MarkRunning:
		return markRunning(v, p, c)
	case Permit:
		return permit(v, p, c)
	case Complete:
		change, refusal := complete(v, p, c)
		if len(change.Jobs) > 0 {
			change = countMaintenance(v, c, change)
			change.countCreation(v, change.Jobs[0].New)
			change.noteEnd(v)
		}
		return change, refusal
	case RecordTermination:
		return recordTermination(v, p, c)
	case RefreshStart:
		return refreshStart(v, p, c)
	case RefreshFinish:
		return refreshFinish(v, p, c)
	case Cancel:
		change, refusal := cancel(v, p, c)
		change.noteEnd(v)
		return change, refusal
	case RejectBeforeDispatch:
		change, refusal := rejectBeforeDispatch(v, p, c)
		change.noteEnd(v)
		return change, refusal
	case ForceRelease:
		return forceRelease(v, p, c)
	case ReleaseSlot:
		return releaseSlot(v, p, c)
	case RecordLateResult:
		return recordLateResult(v, p, c)
	default:
		return applyCluster(v, p, c)
	}
}

// applyCluster answers the commands that are not about one job.
func applyCluster(v View, p Position, c Command) (Change, *refuse.Refusal) {
	switch c := c.(type) {
	case Quarantine:
		return quarantine(v, p, c)
	case TermStart:
		return termStart(v, p, c)
	case RemoveResolved:
		return removeResolved(v, c)
	case PutCatalog:
		return putCatalog(v, p, c)
	case RemoveCatalog:
		return removeCatalog(v, c)
	case AddBackend:
		return addBackend(v, c)
	case SetBackendState:
		return setBackendState(v, c)
	case RemoveBackend:
		return removeBackend(v, p, c)
	case ChangeSettings:
		return changeSettings(v, p, c)
	case RaiseLevel:
		return raiseLevel(v, c)
	default:
		return applyRegistry(v, p, c)
	}
}

// applyRegistry answers the commands about who belongs to the cluster and who may
// call it.
func applyRegistry(v View, p Position, c Command) (Change, *refuse.Refusal) {
	switch c := c.(type) {
	case Reopen:
		return reopen(v, c)
	case HoldDeletions:
		return holdDeletions(v, p, c)
	case ConfirmRules:
		return confirmRules(v, c)
	case PutMember:
		return putMember(v, p, c)
	case RemoveMember:
		return removeMember(v, c)
	case PutToken:
		return putToken(v, c)
	case RemoveToken:
		return removeToken(v, c)
	case ChangeRules:
		change, refusal := changeRules(v, c)
		change.stopForbidden(v, p, c)
		return change, refusal
	case NoteTable:
		return noteTable(v, c)
	case Told:
		return told(v, p, c)
	default:
		return applyLater(v, p, c)
	}
}

func checkHeader(c Command) *refuse.Refusal {
	h := c.Head()
	if h.At <= 0 {
		return refuse.With(refuse.CodeInvalid, fmt.Sprintf("%s was refused: it carries no time", c.Name()), "")
	}
	return h.unlessChecked(refuse.CheckName("the actor", h.Actor))
}

func (h Header) unlessChecked(r *refuse.Refusal) *refuse.Refusal {
	if h.Checked {
		return nil
	}
	return r
}

// transition makes one job's change. edit works on a copy of the record; the revision, the times and the event follow
// from what it did.
func transition(old *Record, p Position, h Header, kind EventKind, reason string, edit func(*Record)) JobChange {
	r := old.Clone()
	edit(r)
	r.Revision++
	r.UpdatedAt = h.At
	if old.HoldsFence() && !r.HoldsFence() {
		r.ResolvedAt = h.At
	}
	if old.Open() && !r.Open() {
		r.ClosedAt = h.At
	}
	return JobChange{Old: old, New: r, Event: &Event{
		Job: r.ID, Revision: r.Revision, Index: p.Index, Term: p.Term, At: h.At, Actor: h.Actor,
		Kind: kind, From: old.State, To: r.State,
		FromRefresh: old.dueRefresh().State, ToRefresh: r.dueRefresh().State, Reason: reason,
	}}
}

// one is the Change of a command that moved one job.
func one(c JobChange) Change {
	return Change{Jobs: []JobChange{c}, Answer: Answer{Job: c.New}}
}

// unchanged is the Change of a command about a job that found its work done.
func unchanged(r *Record) Change { return Change{Answer: Answer{Job: r, Existing: true}} }

// find returns a job that a command names.
func find(v View, id ID) (*Record, *refuse.Refusal) {
	if r := v.Job(id); r != nil {
		return r, nil
	}
	return nil, refuse.With(refuse.CodeNotFound, fmt.Sprintf("there is no job %d", id),
		"list the jobs; jobs long closed are removed by retention")
}

// at returns a job that is in one of the wanted states, at exactly the revision its caller has seen.
func at(v View, id ID, expected Revision, what string, wanted ...State) (*Record, *refuse.Refusal) {
	r, refusal := find(v, id)
	if refusal != nil {
		return nil, refusal
	}
	if refusal := inState(r, what, wanted...); refusal != nil {
		return nil, refusal
	}
	return r, atRevision(r, expected, what)
}

func inState(r *Record, what string, wanted ...State) *refuse.Refusal {
	for _, s := range wanted {
		if r.State == s {
			return nil
		}
	}
	return wrongState(fmt.Sprintf("job %d was not %s: it is %s", r.ID, what, r.State),
		"look at the job as it is now")
}

func atRevision(r *Record, expected Revision, what string) *refuse.Refusal {
	if r.Revision == expected {
		return nil
	}
	return refuse.With(refuse.CodeRevisionMismatch,
		fmt.Sprintf("job %d was not %s: it is at revision %d, not %d", r.ID, what, r.Revision, expected),
		"look at the job as it is now, and ask again if you still want it")
}

func wrongState(message, next string) *refuse.Refusal {
	return refuse.With(refuse.CodeWrongState, message, next)
}
