package job

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// UnsafeLevel is the first feature level with Quality.Unsafe.
const UnsafeLevel int32 = 6

// noteUnsafe keeps which indexes a worker has found to harm the application. It follows After. An optimize reads only the
// new rows, so only a build or a check can take that back.
func (s *PlannerStatus) noteUnsafe(r *Record) {
	if r.Result == nil || !r.WentWell() {
		return
	}
	isUnsafe := func(remark reason.Remark) bool { return remark.Code == reason.IndexUnsafe }
	for _, remark := range r.Result.Remarks {
		if x := s.Index(remark.Subject); x != nil && isUnsafe(remark) {
			x.Quality.Unsafe = safetext.Cut(remark.Parts.Detail, maxSampleText)
		}
	}
	for _, m := range r.Result.Measurements {
		x := s.Index(m.Index)
		if x == nil {
			continue
		}
		x.Quality.Unsafe = ""
		if i := slices.IndexFunc(m.Remarks, isUnsafe); i >= 0 {
			x.Quality.Unsafe = safetext.Cut(m.Remarks[i].Parts.Detail, maxSampleText)
			x.Quality.Accepted = x.Quality.Accepted || r.Spec.Mutation.Builds() && r.Creator != ActorSystem
		}
	}
}
