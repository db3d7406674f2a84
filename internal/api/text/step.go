package text

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
)

// steps says what each kind of event means, and whether its reason is for people and not a protocol code.
var steps = map[job.EventKind]struct {
	words      string
	withReason bool
}{
	job.EventAdmitted:       {"submitted", true},
	job.EventTermination:    {"its process has exited", false},
	job.EventRefreshRunning: {"refreshing the catalog's metadata", true},
	job.EventRefreshDone:    {"refreshed the catalog's metadata", false},
	job.EventRefreshFailed:  {"could not refresh the catalog's metadata", true},
	job.EventRefreshReset:   {"a new leader restarts the refresh", false},
	job.EventRejected:       {"could not be started", false},
	job.EventForceReleased:  {"its lock was released by force", true},
	job.EventSlotReleased:   {"its process was declared gone", true},
	job.EventLateResult:     {"a result came too late to count", false},
	job.EventQuarantined:    {"the cluster was restored or recovered", true},
	job.EventLeaderChanged:  {"the leader changed", false},
	job.EventPermitted:      {"permitted to change the table", false},
	job.EventMoved:          {"the root of its catalog has moved", false},
}

// Step says what an event of a job's history means. With the job, which may be nil, it also says how attempts ended.
func Step(e job.Event, j *api.Job) string {
	switch step, known := steps[e.Kind]; {
	case e.Kind == job.EventRunning && e.Backend == 0: // an old event has only its reason
		return "sent to " + e.Reason
	case e.Kind == job.EventRunning:
		return fmt.Sprint("sent to worker ", e.Backend)
	case j != nil && j.Result != nil && len(j.LateResults) == 0 && e.To.Terminal() && !e.From.Terminal():
		return Happened(*j)
	case e.Kind == job.EventCompleted:
		return attemptEnded(e, j)
	case e.Kind == job.EventCancelled:
		note := e.Note
		if note == "" && e.Reason != job.ReasonCancelledBeforeDispatch.String() {
			note = e.Reason
		}
		return joined(map[bool]string{true: "cancelled", false: "asked to stop"}[e.To.Terminal()], note)
	case !known:
		return strings.ToLower(strings.ReplaceAll(string(e.Kind), "_", " "))
	case step.withReason:
		return joined(step.words, e.Reason)
	default:
		return step.words
	}
}

func attemptEnded(e job.Event, j *api.Job) string {
	if e.To.Terminal() {
		return "ended"
	}
	if j != nil {
		if i := slices.IndexFunc(j.Attempts, func(a job.Attempt) bool { return a.EndedAt == e.At }); i >= 0 {
			return joined("the attempt ended", oneLine(j.Attempts[i].Message))
		}
	}
	return "the attempt ended"
}

// Actor is who took a step. The history has workers as backend:ID.
func Actor(name string) string {
	if id, is := strings.CutPrefix(name, "backend:"); is {
		return "worker " + id
	}
	return name
}
