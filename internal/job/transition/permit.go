package transition

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

// CheckPermit refuses the next commit or delete of a job's newest attempt.
func CheckPermit(b job.Rulebook, r *job.Record) *refuse.Refusal {
	why := b.Forbids(r)
	switch {
	case why != "":
	case len(b.HoldsAgainst(r)) > 0:
		why = b.HoldsAgainst(r).Why().Detail
	case r.Cancelled != nil:
		why = "it was cancelled"
	case r.State != job.StateRunning || r.Waiting():
		why = "this attempt was given up"
	default:
		return nil
	}
	return wrongState(fmt.Sprintf("job %d may not go on: %s", r.ID, why), "")
}

func permit(v job.View, p job.Position, c job.Permit) (job.Change, *refuse.Refusal) {
	r, refusal := dispatched(v, c.Identity)
	if refusal != nil {
		return job.Change{}, refusal
	}
	if refusal := CheckPermit(rulebook(v), r); refusal != nil {
		return job.Change{}, refusal
	}
	if r.Permitted {
		return unchanged(r), nil
	}
	return one(transition(r, p, c.Header, job.EventPermitted, "", func(r *job.Record) { r.Permitted = true })), nil
}

// rulebook is that of the state machine, which knows no hours.
func rulebook(v job.View) job.Rulebook {
	return job.Rulebook{
		Rules: v.Rules(), Catalogs: v.Catalogs(), Observed: v.Observed(), Holds: v.Cluster().Holds, ImpliesRetention: v.Cluster().Level < rule.RetentionLevel,
	}
}
