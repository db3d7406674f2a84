package job

import (
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// UnsafeLevel is the first feature level with Quality.Unsafe.
const UnsafeLevel int32 = 6

// slowsWritesLevel is the first feature level with Quality.SlowsWrites.
const slowsWritesLevel int32 = 9

// SafeUpserts is the oldest Lance whose upserts treat NULL keys and primary keys alike with and without an index.
var SafeUpserts = readers.Lance(15, 0)

// learnedReason is in Origin.Reason of release 0.6.0's builds for what was learned. They have no other sign of that.
const learnedReason = "the application finds rows by "

// BuiltUnnamed reports whether a rule has ordered the job to build an index that nobody had named. The job may be nil.
func (r *Record) BuiltUnnamed() bool {
	if r == nil || r.Creator != ActorSystem || !r.Spec.Mutation.Builds() {
		return false
	}
	return r.Spec.Goal.Calls != nil || r.Spec.Mandate == nil && strings.HasPrefix(r.Spec.Origin.Reason, learnedReason)
}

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

// noteSlowedWrites keeps what a check has found of the upserts through each index. It follows After.
func (s *PlannerStatus) noteSlowedWrites(r *Record) {
	if r.Result == nil || !r.WentWell() {
		return
	}
	slowsWrites := func(remark reason.Remark) bool { return remark.Code == reason.IndexSlowsWrites }
	for _, m := range r.Result.Measurements {
		x := s.Index(m.Index)
		if x == nil {
			continue
		}
		x.Quality.SlowsWrites = ""
		if i := slices.IndexFunc(m.Remarks, slowsWrites); i >= 0 {
			x.Quality.SlowsWrites = safetext.Cut(m.Remarks[i].Parts.Detail, maxSampleText)
		}
	}
}
