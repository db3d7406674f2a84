package job

import (
	"regexp"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// volatile matches the words that mix digits and letters, such as ids, durations and the names of new files.
var volatile = regexp.MustCompile(`[\pL\d.:-]*(\d\pL|\pL\d)[\pL\d.:-]*`)

// WithoutFutileRetry returns the report of an attempt, as the job's last one if its error is lasting. An error is lasting if the
// worker cannot explain it, and the attempt before has ended with it too. The worker's message has the table's version.
//
// The leader decides this before it journals the report, so that older journals are replayed as they were.
func (r *Record) WithoutFutileRetry(c Complete) Complete {
	n := len(r.Attempts)
	if n == 0 || !c.MayRetry || r.Dispatch.Settle || c.Why != reason.Failed {
		return c
	}
	last := r.Attempts[n-1]
	if last.Why != reason.Failed || volatile.ReplaceAllString(last.Message, "") != volatile.ReplaceAllString(c.Message, "") {
		return c
	}
	why := reason.LastingError.With(partsOf(c.Message, c.Parts).Detail)
	if r.Spec.Mutation.OnDamage() {
		why = why.Then(remedy.Do("remove the cause that the error names"))
	}
	parts := reason.PartsOf(why.Detail, why.Step).Bounded(safetext.SanitizeMessage)
	c.MayRetry = false
	c.Why = why.Code
	c.Message = parts.Line()
	if c.Parts != nil { // else the cluster's level has none
		c.Parts = parts.Beside(c.Message)
	}
	return c
}
