package job

import (
	"fmt"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
)

// noteRefusals keeps why a worker has left work undone, whether its job failed or not. It follows After, from level 3 on.
func (s *PlannerStatus) noteRefusals(r *Record, interval time.Duration) {
	switch {
	case r.Result == nil:
	case !r.WentWell():
		for i, b := range s.Backoffs {
			if r.Creator == ActorSystem && b.Mutation == r.Spec.Mutation && b.Index == r.Target.IndexName {
				s.Backoffs[i].Outcome = r.Result.Outcome
				s.Backoffs[i].OutOfMemory = r.Memory > 0
			}
		}
	case r.Spec.Mutation == mutation.Compact && r.State != StateCommitted && !r.Spec.Routine.MergeOnly:
		s.Compaction.Why = r.Result.Message
	case r.Spec.Mutation == mutation.Optimize:
		s.noteSkipped(r, interval)
	}
}

// noteSkipped finds the indexes that an optimize of all has refused, while it succeeded with others. Workers, also those of
// earlier releases, name them only in their message.
func (s *PlannerStatus) noteSkipped(r *Record, interval time.Duration) {
	for _, skipped := range strings.Split(r.Result.Message, "; skipped ")[1:] {
		for _, x := range s.Indexes {
			if why, found := strings.CutPrefix(skipped, x.Name+": "); found {
				s.BackOff(Backoff{
					Mutation: mutation.Optimize, Index: x.Name, TriedAt: r.CreatedAt, Cause: CauseFailed, Outcome: OutcomeRefused,
					Message: fmt.Sprintf("job %d skipped it: %s", r.ID, why),
				}, r.Result.At, interval)
			}
		}
	}
}
