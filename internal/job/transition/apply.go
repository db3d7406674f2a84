package transition

import (
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// Apply answers a command: what it changes, or why it changes nothing. It is a
// function of its arguments alone. The caller writes the Change, whole, before
// the next command is applied.
func Apply(v job.View, p job.Position, c job.Command) (job.Change, *refuse.Refusal) {
	if c == nil {
		return job.Change{}, refuse.With(refuse.CodeInvalid, "there is no command", "")
	}
	if r := checkHeader(c); r != nil {
		return job.Change{}, r
	}
	if c, ok := c.(job.Form); ok {
		return form(v, p, c)
	}
	if v.Cluster().ClusterID == 0 {
		return job.Change{}, refuse.With(refuse.CodeNotFormed, fmt.Sprintf("%s was refused: the cluster has not been formed", c.Name()),
			"form it first; nothing else is accepted by an empty state")
	}
	if r := job.CheckLevel(v.Cluster().Level, c); r != nil && !c.Head().Checked {
		return job.Change{}, r
	}
	change, refusal := applyFormed(v, p, c)
	outdatePreviews(&change, v)
	noteStrays(&change, v)
	forgetCatalog(&change, v, c)
	markChanged(&change, v)
	return change, refusal
}

func applyFormed(v job.View, p job.Position, c job.Command) (job.Change, *refuse.Refusal) {
	switch c := c.(type) {
	case job.Admit:
		return admit(v, p, c)
	case job.MarkRunning:
		return markRunning(v, p, c)
	case job.Permit:
		return permit(v, p, c)
	case job.Complete:
		change, refusal := complete(v, p, c)
		if len(change.Jobs) > 0 {
			change = job.CountMaintenance(v, c, change)
			change.CountCost(v)
			change.CountCreation(v, change.Jobs[0].New)
			change.NoteEnd(v)
		}
		return change, refusal
	case job.RecordTermination:
		return recordTermination(v, p, c)
	case job.RefreshStart:
		return refreshStart(v, p, c)
	case job.RefreshFinish:
		return refreshFinish(v, p, c)
	case job.Cancel:
		change, refusal := cancel(v, p, c)
		change.NoteEnd(v)
		return change, refusal
	case job.RejectBeforeDispatch:
		change, refusal := rejectBeforeDispatch(v, p, c)
		change.NoteEnd(v)
		return change, refusal
	case job.ForceRelease:
		return forceRelease(v, p, c)
	case job.ReleaseSlot:
		return releaseSlot(v, p, c)
	case job.RecordLateResult:
		return recordLateResult(v, p, c)
	default:
		return applyCluster(v, p, c)
	}
}

// applyCluster answers the commands that are not about one job.
func applyCluster(v job.View, p job.Position, c job.Command) (job.Change, *refuse.Refusal) {
	switch c := c.(type) {
	case job.Quarantine:
		return quarantine(v, p, c)
	case job.TermStart:
		return termStart(v, p, c)
	case job.RemoveResolved:
		return removeResolved(v, c)
	case job.PutCatalog:
		return putCatalog(v, p, c)
	case job.RemoveCatalog:
		return removeCatalog(v, c)
	case job.AddBackend:
		return addBackend(v, c)
	case job.SetBackendState:
		return setBackendState(v, c)
	case job.RemoveBackend:
		return removeBackend(v, p, c)
	case job.ChangeSettings:
		return changeSettings(v, p, c)
	case job.RaiseLevel:
		return raiseLevel(v, c)
	default:
		return applyRegistry(v, p, c)
	}
}

// applyRegistry answers the commands about who belongs to the cluster and who may
// call it.
func applyRegistry(v job.View, p job.Position, c job.Command) (job.Change, *refuse.Refusal) {
	switch c := c.(type) {
	case job.Reopen:
		return reopen(v, c)
	case job.PauseDeletions:
		return pauseDeletions(v, p, c)
	case job.ConfirmRules:
		return confirmRules(v, c)
	case job.TakeHold:
		return takeHold(v, p, c)
	case job.EndHold:
		return endHold(v, c)
	case job.PutMember:
		return putMember(v, p, c)
	case job.RemoveMember:
		return removeMember(v, c)
	case job.PutToken:
		return putToken(v, c)
	case job.RemoveToken:
		return removeToken(v, c)
	case job.ChangeRules:
		change, refusal := changeRules(v, c)
		stopForbidden(&change, v, p, c)
		return change, refusal
	case job.Observe:
		return observe(v, p, c)
	case job.NoteTable:
		return noteTable(v, c)
	case job.UpdateInventory:
		return updateInventory(v, c)
	case job.Told:
		return told(v, p, c)
	default:
		return applyLater(v, p, c)
	}
}

func checkHeader(c job.Command) *refuse.Refusal {
	h := c.Head()
	if h.At <= 0 {
		return refuse.With(refuse.CodeInvalid, fmt.Sprintf("%s was refused: it carries no time", c.Name()), "")
	}
	return unlessChecked(h, refuse.CheckName("the actor", h.Actor))
}

func unlessChecked(h job.Header, r *refuse.Refusal) *refuse.Refusal {
	if h.Checked {
		return nil
	}
	return r
}

// transition makes one job's change. edit works on a copy of the record; the revision, the times and the event follow
// from what it did.
func transition(old *job.Record, p job.Position, h job.Header, kind job.EventKind, reason string, edit func(*job.Record)) job.JobChange {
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
	return job.JobChange{Old: old, New: r, Event: &job.Event{
		Job: r.ID, Revision: r.Revision, Index: p.Index, Term: p.Term, At: h.At, Actor: h.Actor,
		Kind: kind, From: old.State, To: r.State,
		FromRefresh: dueRefresh(old).State, ToRefresh: dueRefresh(r).State, Reason: reason,
	}}
}

// one is the Change of a command that moved one job.
func one(c job.JobChange) job.Change {
	return job.Change{Jobs: []job.JobChange{c}, Answer: job.Answer{Job: c.New}}
}

// unchanged is the Change of a command about a job that found its work done.
func unchanged(r *job.Record) job.Change {
	return job.Change{Answer: job.Answer{Job: r, Existing: true}}
}

// find returns a job that a command names.
func find(v job.View, id job.ID) (*job.Record, *refuse.Refusal) {
	if r := v.Job(id); r != nil {
		return r, nil
	}
	return nil, refuse.With(refuse.CodeNotFound, fmt.Sprintf("there is no job %d", id),
		"list the jobs; jobs long closed are removed by retention")
}

// at returns a job that is in one of the wanted states, at exactly the revision its caller has seen.
func at(v job.View, id job.ID, expected job.Revision, what string, wanted ...job.State) (*job.Record, *refuse.Refusal) {
	r, refusal := find(v, id)
	if refusal != nil {
		return nil, refusal
	}
	if refusal := inState(r, what, wanted...); refusal != nil {
		return nil, refusal
	}
	return r, atRevision(r, expected, what)
}

func inState(r *job.Record, what string, wanted ...job.State) *refuse.Refusal {
	if slices.Contains(wanted, r.State) {
		return nil
	}
	return wrongState(fmt.Sprintf("job %d was not %s: it is %s", r.ID, what, r.State),
		"look at the job as it is now")
}

func atRevision(r *job.Record, expected job.Revision, what string) *refuse.Refusal {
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

func unknownCommand(c job.Command) *refuse.Refusal {
	return refuse.With(refuse.CodeInvalid, fmt.Sprintf("%s is no command of this contract", c.Name()), "")
}
