package job

import (
	"fmt"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
)

// MaxSkippedIndexes bounds those of one result.
const MaxSkippedIndexes = 16

// SkippedIndex is one that an optimize of all has refused, while it succeeded with others.
type SkippedIndex struct {
	Index  string      `cbor:"1,keyasint" json:"index"`
	Code   reason.Code `cbor:"2,keyasint" json:"code"`
	Detail string      `cbor:"3,keyasint,omitzero" json:"detail"`
}

// noteRefusals keeps why a worker has left work undone, whether its job failed or not. It follows After, from level 3 on.
func (s *PlannerStatus) noteRefusals(r *Record, level int32, interval time.Duration) {
	switch {
	case r.Result == nil:
	case !r.WentWell():
		s.noteFailure(r, level)
	case r.Spec.Mutation == mutation.Compact && r.State != StateCommitted && !r.Spec.Routine.MergeOnly:
		s.Compaction.Why = r.Result.Message
	case r.Spec.Mutation == mutation.Optimize && level < reason.Level:
		s.noteSkipped(r, s.skippedAtLevel3(r.Result.Message), interval)
	case r.Spec.Mutation == mutation.Optimize:
		s.noteSkipped(r, r.Result.Skipped, interval)
	}
}

func (s *PlannerStatus) noteFailure(r *Record, level int32) {
	for i := range s.Backoffs {
		b := &s.Backoffs[i]
		if r.Creator != ActorSystem || b.Mutation != r.Spec.Mutation || b.Index != r.Target.IndexName {
			continue
		}
		b.Outcome = r.Result.Outcome
		b.OutOfMemory = r.Memory > 0
		if level >= reason.Level {
			b.Code = r.failureCode()
		}
	}
}

func (s *PlannerStatus) noteSkipped(r *Record, skipped []SkippedIndex, interval time.Duration) {
	for _, x := range skipped {
		if s.Index(x.Index) != nil {
			s.BackOff(Backoff{
				Mutation: mutation.Optimize, Index: x.Index, TriedAt: r.CreatedAt, Cause: CauseFailed, Outcome: OutcomeRefused,
				Code: x.Code, Message: fmt.Sprintf("job %d skipped it: %s", r.ID, x.Detail),
			}, r.Result.At, interval)
		}
	}
}

// skippedAtLevel3 parses a result's message, as log entries of that level must be replayed. It can never change.
func (s *PlannerStatus) skippedAtLevel3(message string) (list []SkippedIndex) {
	for _, skipped := range strings.Split(message, "; skipped ")[1:] {
		for _, x := range s.Indexes {
			if why, found := strings.CutPrefix(skipped, x.Name+": "); found {
				list = append(list, SkippedIndex{Index: x.Name, Detail: why})
			}
		}
	}
	return list
}
