package web

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

func jobPath(id job.ID) string { return fmt.Sprintf("/jobs/%d", id) }

type oneJob struct {
	api.Explanation
	api.History
}

func (d oneJob) title() string { return fmt.Sprintf("Job %d", d.Job.ID) }
func (d oneJob) refresh() int {
	if d.Job.State.Terminal() {
		return 0
	}
	return often
}

// Waits reports whether there is something to explain: the job has not ended, or still holds its lock.
func (d oneJob) Waits() bool { return !d.Job.State.Terminal() || d.Job.FenceHeld }

// Findings are what a VERIFY or a REPAIR has found.
func (d oneJob) Findings() []text.Line { return text.Integrity(d.Job.Report(), d.Job.Spec.Integrity) }

// Loss is what the repair that the job has planned would lose, or nothing if there is none to carry out.
func (d oneJob) Loss() string {
	if r := d.Job.Report(); r.Repairable() && d.Job.TableNow != api.TableWhole {
		return text.PlanLoss(r, d.Job.Spec.Integrity)
	}
	return ""
}

// IsRepair reports whether to undo the job brings damage back.
func (d oneJob) IsRepair() bool { return d.Job.Spec.Mutation == mutation.Repair }

// Proof says how it is known how the job ended.
func (d oneJob) Proof() string {
	r := d.Job.Result
	switch {
	case r == nil, d.Job.Spec.Mutation.Def().ReadOnly:
		return ""
	case r.Commit.Version > 0:
		return fmt.Sprintf("version %d of the table was written by this job's own transaction, %s", r.Commit.Version, r.Commit.Transaction)
	case d.Job.State == job.StateUnknown:
		return "neither a worker nor the table can tell"
	case d.Job.State == job.StateNotCommitted && d.Job.Dispatch.Proof.Proves() && !d.Job.Spec.Mutation.Upkeep(): // which commits in steps
		return "the job has ended in its worker, and the table has no commit of this job"
	case !d.Job.Dispatch.Dispatched():
		return "no worker ever had the job"
	}
	return ""
}

func jobPage(v *visit) (string, any, error) {
	path := "/jobs/" + url.PathEscape(v.r.PathValue("id"))
	var d oneJob
	var err error
	if d.Explanation, err = get[api.Explanation](v, path+"/explain", nil); err != nil {
		return "", nil, err
	}
	d.History, err = get[api.History](v, path+"/history", nil)
	return "job.html", d, err
}

// Meaning says what the state of a job that did not go well means for its table.
func (d oneJob) Meaning() string {
	switch j := d.Job; {
	case j.State == job.StateUnknown:
		return "it is not known whether the table was changed"
	case j.State != job.StateNotCommitted:
		return ""
	case j.Spec.Mutation.Upkeep() && !j.Spec.Mutation.Def().ReadOnly && j.Dispatch.Dispatched() && !j.WentWell():
		return "it was not finished; the steps that it committed stay"
	}
	return "the table is as it was"
}

// Curve is that of recall against query time, or nil.
func (d oneJob) Curve(m job.Measurement) *curve {
	return curveOf(m, cmp.Or(d.Job.Spec.Goal.Recall, d.Job.Targets[m.Index]))
}

// step is a line of a job's story: an event, or attempts in a row that ended alike.
type step struct {
	At         times.Millis
	What, More string
	Bad        bool
}

// Steps tell the job's story. The events of the protocol are left to its details.
func (d oneJob) Steps() []step {
	j := d.Job
	steps := []step{{At: j.CreatedAt, What: "Submitted", More: text.Why(j)}}
	steps = append(steps, attemptSteps(j)...)
	if s := j.Dispatch; s.Dispatched() && s.EndedAt == 0 {
		steps = append(steps, step{At: s.StartedAt, What: fmt.Sprintf("Started on worker %d", s.BackendID)})
	}
	for _, e := range d.Events {
		if words := events[e.Kind]; words != "" {
			steps = append(steps, step{At: e.At, What: words, More: by(e.Actor)})
		}
	}
	if j.Result != nil {
		steps = append(steps, step{At: j.Result.At, What: "Ended", More: badgeOf(j).Text, Bad: j.Failed()})
	}
	slices.SortStableFunc(steps, func(a, b step) int { return cmp.Compare(a.At, b.At) })
	return steps
}

// events are those that a job's story has, beside its start, its attempts and its end.
var events = map[job.EventKind]string{
	job.EventCancelled: "Cancellation requested", job.EventForceReleased: "Lock released", job.EventSlotReleased: "Slot released",
	job.EventLateResult: "A result arrived late", job.EventQuarantined: "Quarantined", job.EventMoved: "Its catalog moved",
	job.EventPermitted: "Permitted to change the table",
}

func by(actor string) string {
	if actor == job.ActorSystem || actor == job.ActorAnonymous {
		return ""
	}
	return "by " + text.Actor(actor)
}

// attemptSteps folds attempts in a row that ended with the same words.
func attemptSteps(j api.Job) (steps []step) {
	for rest := j.Attempts; len(rest) > 0; {
		first, n := rest[0], 1
		for n < len(rest) && rest[n].Message == first.Message && rest[n].Code == first.Code {
			n++
		}
		var took time.Duration
		var workers []string
		for _, a := range rest[:n] {
			took += a.EndedAt.Time().Sub(a.StartedAt.Time())
			if id := fmt.Sprint(a.BackendID); !slices.Contains(workers, id) {
				workers = append(workers, id)
			}
		}
		s := step{At: first.StartedAt, What: fmt.Sprintf("Attempt %d", first.Number), More: cmp.Or(first.Message, first.Code.Meaning())}
		if n > 1 {
			s.What = fmt.Sprintf("Attempts %d to %d", first.Number, rest[n-1].Number)
		}
		s.What += fmt.Sprintf(" on worker %s, %s", strings.Join(workers, " and "), text.Duration(took))
		rest = rest[n:]
		s.Bad = len(rest) > 0 || !j.State.Terminal() || j.Failed()
		steps = append(steps, s)
	}
	return steps
}
