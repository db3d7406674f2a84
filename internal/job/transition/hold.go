package transition

import (
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// takeHold adds a hold, or more tables to one. It stops the jobs of rules that must wait, since their locks would keep
// index builds from the table.
func takeHold(v job.View, p job.Position, c job.TakeHold) (job.Change, *refuse.Refusal) {
	taken := hold.Hold{ID: c.Hold, Holder: c.Holder, Since: c.At, Scopes: c.Scopes}
	if refusal := taken.Check(); refusal != nil {
		return job.Change{}, refusal
	}
	cluster := v.Cluster()
	cluster.Holds = slices.Clone(cluster.Holds)
	i := cluster.Holds.Index(c.Hold)
	if i < 0 {
		i = len(cluster.Holds)
		taken.Scopes = nil
		cluster.Holds = append(cluster.Holds, taken)
	}
	l := &cluster.Holds[i]
	if l.Holder != c.Holder {
		return job.Change{}, wrongState(fmt.Sprintf("the id is that of %s", l), "choose another id, or leave it out")
	}
	for _, s := range c.Scopes {
		if !slices.Contains(l.Scopes, s) {
			l.Scopes = append(slices.Clip(l.Scopes), s)
		}
	}
	if cluster.Holds.Equal(v.Cluster().Holds) {
		return job.Change{Answer: job.Answer{Existing: true}}, nil
	}
	if refusal := checkScopes(cluster.Holds); refusal != nil {
		return job.Change{}, refusal
	}
	change := job.Change{Cluster: &cluster}
	book := job.Rulebook{Catalogs: v.Catalogs(), Holds: cluster.Holds}
	for _, id := range v.OpenJobs() {
		r := v.Job(id)
		if r == nil || !r.Spec.OfRule() || !r.Stoppable() {
			continue
		}
		if why := book.HoldsAgainst(r).Why(); why.Code != "" {
			stopped, _ := cancel(v, p, job.Stop(c.Header, r, why.Detail)) // one that cannot be is awaited
			change.Jobs = append(change.Jobs, stopped.Jobs...)
		}
	}
	return change, nil
}

// checkScopes keeps the cluster's record small, which each admission writes.
func checkScopes(all hold.List) *refuse.Refusal {
	scopes := 0
	for _, l := range all {
		scopes += len(l.Scopes)
	}
	if scopes > hold.MaxScopes {
		return refuse.With(refuse.CodeQuotaGlobal, fmt.Sprintf("all holds together may name %d tables, folders and patterns", hold.MaxScopes),
			"name a folder or a pattern in place of its tables, or wait until other holds have ended")
	}
	return nil
}

func endHold(v job.View, c job.EndHold) (job.Change, *refuse.Refusal) {
	cluster := v.Cluster()
	i := cluster.Holds.Index(c.Hold)
	if i < 0 {
		return job.Change{Answer: job.Answer{Existing: true}}, nil
	}
	cluster.Holds = slices.Concat(cluster.Holds[:i], cluster.Holds[i+1:])
	if len(cluster.Holds) == 0 {
		cluster.Holds = nil // as it is read from a snapshot
	}
	return job.Change{Cluster: &cluster}, nil
}

// maxStrays is the longest list that a record can have.
const maxStrays = 256

// noteStrays remembers the attempts that a change has given up while they could commit. Their jobs may end before they do.
func noteStrays(c *job.Change, v job.View) {
	for _, j := range c.Jobs {
		if j.Old == nil || j.New == nil || !j.Old.MayCommitUnderHold() || !wasLost(j.New) || v.Cluster().Level < hold.Level {
			continue
		}
		now := j.New.UpdatedAt
		stray := job.Stray{Job: j.Old.ID, Locator: j.Old.Target.Locator, Name: j.Old.Target.Name, Until: now}
		if !j.Old.Dispatch.AsksForPermits && j.New.Dispatch.Proof != job.ProofChildReaped {
			stray.Until = max(now, j.Old.Dispatch.DeadlineAt)
		}
		stray.Until += times.Millis(hold.Term.Milliseconds()) // for its last permit, and a commit on its way
		if c.Cluster == nil {
			c.Cluster = new(v.Cluster())
		}
		strays := slices.DeleteFunc(slices.Clone(c.Cluster.Strays), func(s job.Stray) bool { return s.Until <= now })
		if len(strays) == maxStrays { // the last one then stands for any table
			stray = job.Stray{Job: stray.Job, Until: max(stray.Until, strays[maxStrays-1].Until)}
			strays = strays[:maxStrays-1]
		}
		c.Cluster.Strays = append(strays, stray)
	}
}

// wasLost reports whether the newest dispatch has ended without its worker's word, or with a process that died in a commit.
func wasLost(r *job.Record) bool {
	if r.Dispatch.SlotHeld || len(r.Attempts) == 0 {
		return false
	}
	last := r.Attempts[len(r.Attempts)-1]
	return last.StartedAt == r.Dispatch.StartedAt && (last.Code == job.CodeNoTrustedResult || last.Outcome == job.OutcomeUnknown)
}
