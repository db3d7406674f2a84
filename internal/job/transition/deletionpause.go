package transition

import (
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// pauseDeletions also cancels the unfinished jobs that take something away, whoever has asked for them. They may have been
// done or cancelled in the lost part of the journal, and would now meet another table.
func pauseDeletions(v job.View, p job.Position, c job.PauseDeletions) (job.Change, *refuse.Refusal) {
	if refusal := refuse.CheckNote("the cause", c.Cause); refusal != nil {
		return job.Change{}, refusal
	}
	cluster := v.Cluster()
	cluster.DeletionPause = job.DeletionPause{Since: c.At, Cause: c.Cause, Found: c.InTerm}
	change := job.Change{Cluster: &cluster}
	for _, id := range v.OpenJobs() {
		r := v.Job(id)
		if r == nil || r.State.Terminal() || !r.Spec.Destructive() {
			continue
		}
		if c.InTerm && r.Spec.Asked && id >= cluster.FirstJobOfTerm() {
			continue
		}
		// Only a DROP that was sent is refused. It names its index by id, and deletes no file.
		cancelled, _ := cancel(v, p, job.Cancel{Header: c.Header, Job: id, Expected: r.Revision, Note: "it was unfinished in a journal that was restored"})
		change.Jobs = append(change.Jobs, cancelled.Jobs...)
	}
	change.Answer.Count = len(change.Jobs)
	return change, nil
}

func confirmRules(v job.View, c job.ConfirmRules) (job.Change, *refuse.Refusal) {
	cluster := v.Cluster()
	if !cluster.DeletionPause.Active() {
		return job.Change{Answer: job.Answer{Existing: true}}, nil
	}
	if c.Preview != cluster.DeletionPause.Preview() {
		return job.Change{}, refuse.New(refuse.CodeRevisionMismatch,
			"nothing was confirmed: the preview is not that of the present rules and catalogs", cluster.DeletionPause.Why().Step)
	}
	cluster.DeletionPause = job.DeletionPause{}
	if cluster.Level >= job.MarkLevel && c.Actor != job.ActorSystem {
		cluster.ConfirmedAt = c.At
	}
	return job.Change{Cluster: &cluster}, nil
}

// outdatePreviews counts a change of rules or catalogs during a pause.
func outdatePreviews(c *job.Change, v job.View) {
	if len(c.Rules) == 0 && c.Catalog == nil || !v.Cluster().DeletionPause.Active() {
		return
	}
	if c.Cluster == nil {
		c.Cluster = new(v.Cluster())
	}
	c.Cluster.DeletionPause.Changes++
}
