package text

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Took is how long workers have worked on a job so far, in all its attempts. The time in the queue does not count.
func Took(j api.Job, now time.Time) (took time.Duration) {
	add := func(from, to times.Millis) { took += max(to.Time().Sub(from.Time()), 0) }
	for _, a := range j.Attempts {
		add(a.StartedAt, a.EndedAt)
	}
	switch d := j.Dispatch; {
	case !d.Dispatched() || d.EndedAt > 0: // an ended dispatch is among the attempts
	case j.Result != nil:
		add(d.StartedAt, j.Result.At)
	default:
		add(d.StartedAt, times.MillisOf(now))
	}
	return took
}

// Duration is a length of time as people say it: 0.4 s, 12 s, 3 min 5 s, 2 h 10 min.
func Duration(d time.Duration) string {
	const tenth = 100 * time.Millisecond
	if d > 0 {
		d = max(d, tenth) // no work takes "0.0 s"
	}
	if tenths := max(d, 0).Round(tenth); tenths < 10*time.Second {
		return fmt.Sprintf("%.1f s", tenths.Seconds())
	}
	two := func(large time.Duration, name string, small time.Duration, smallName string) string {
		d := d.Round(small)
		if d%large == 0 {
			return fmt.Sprintf("%d %s", d/large, name)
		}
		return fmt.Sprintf("%d %s %d %s", d/large, name, d%large/small, smallName)
	}
	switch seconds := d.Round(time.Second); {
	case seconds < time.Minute:
		return fmt.Sprintf("%d s", seconds/time.Second)
	case seconds < time.Hour:
		return two(time.Minute, "min", time.Second, "s")
	}
	return two(time.Hour, "h", time.Minute, "min")
}

// Percent is how much of its present stage a job has done, from 0 to 100. Lance does not count in every stage.
func Percent(j api.Job) (float64, bool) {
	p := j.Progress
	if p == nil || p.Done <= 0 || p.Total <= 0 {
		return 0, false
	}
	return min(100*float64(p.Done)/float64(p.Total), 100), true
}

// Why says why a job was ordered: the rule's reason, or who asked.
func Why(j api.Job) string {
	by := "requested by " + j.Creator
	switch j.Creator {
	case job.ActorSystem:
		return cmp.Or(j.Spec.Origin.Reason, "maintenance")
	case job.ActorAnonymous:
		by = "requested by a local user"
	}
	if origin := j.Spec.Origin.Reason; origin != "" {
		return origin + ", " + by
	}
	return by
}

// Happened says in one line what a job has done or why it failed, and of one that has not ended what it is doing.
func Happened(j api.Job) string {
	r := j.Result
	switch {
	case r == nil:
		return Doing(j)
	case j.WasCancelled():
		return cancelled(j)
	case Noop(j) && r.Idle().Next != "":
		return joined("nothing to do", oneLine(r.Idle().Detail))
	case Noop(j):
		return joined("nothing to do", oneLine(r.Message))
	case j.State == job.StateCommitted && j.Spec.Mutation == mutation.Drop && j.Creator == job.ActorSystem:
		return joined(done(j), oneLine(j.Spec.Origin.Reason))
	case j.State == job.StateCommitted:
		return done(j)
	case len(j.LateResults) > 0:
		return "a result came too late to count: " + j.LateResults[len(j.LateResults)-1].Code.Meaning()
	}
	cause := oneLine(cmp.Or(j.Why.Detail, r.Cause()))
	if r.Outcome == job.OutcomeDamaged && r.Integrity == nil { // its message begins with a long URI
		return "unreadable file: " + strings.ReplaceAll(cause, j.Target.Locator+"/", "")
	}
	return cause
}

// Doing says what a job that has not ended is doing, or what it waits for.
func Doing(j api.Job) string {
	switch n := len(j.Attempts); {
	case j.Settling != "":
		return "checking whether the table was changed (" + oneLine(j.Settling) + ")"
	case len(j.Holds) > 0:
		return "waiting for a hold to end"
	case j.Waiting() && n > 0:
		return fmt.Sprintf("waiting for a retry; attempt %d: %s", j.Attempts[n-1].Number, oneLine(j.Attempts[n-1].Message))
	case j.Waiting():
		return "waiting for a worker"
	case j.Cancelled != nil:
		return "being cancelled"
	case j.Progress != nil:
		return cmp.Or(stages[j.Progress.Stage], stageName(j.Progress.Stage))
	}
	return "started"
}

// stages has words for those of Lance and of the worker whose names say too little.
var stages = map[string]string{
	"waiting": "preparing", "starting": "preparing", "choosing": "choosing the index type", "building": "building the index", "verifying": "testing with queries",
	"train": "training", "train_ivf": "training", "train_quantizer": "training", // Lance reports the last two only when both have ended
	"shuffle": "assigning rows to partitions", "merge_partitions": "writing partitions", "copy_partitions": "writing partitions",
	"build_parts": "building in parts", "build_whole": "building in one piece, which cannot be resumed",
	"join_parts": "merging the parts", "load_data": "reading the column",
	"sort_values": "sorting values", "tokenize_docs": "tokenizing text", "train_zones": "summarizing zones", "reporting": "finishing",
}

func stageName(stage string) string {
	switch {
	case strings.Contains(stage, " "): // it is in words, and may have the name of an index
		return stage
	case strings.HasPrefix(stage, "write_"):
		return "writing the index"
	}
	return strings.ReplaceAll(stage, "_", " ")
}

// HowFar says how much of a job's present stage is done, as ", 40%, about 2 min left", or nothing.
func HowFar(j api.Job) string {
	if percent, known := Percent(j); known {
		return fmt.Sprintf(", %d%%%s", int(percent), Left(j))
	}
	return Left(j)
}

// Left says how long a job's present stage will take, as ", about 2 min left", or nothing.
func Left(j api.Job) string {
	if j.Progress == nil || time.Duration(j.Progress.Left) < time.Second {
		return ""
	}
	left := time.Duration(j.Progress.Left)
	if left >= 2*time.Minute {
		left = left.Round(time.Minute)
	}
	return ", about " + strings.Replace(Duration(left.Round(time.Second)), ".0 ", " ", 1) + " left"
}

func cancelled(j api.Job) string {
	c := j.Cancelled
	switch {
	case c == nil:
		return "cancelled"
	case c.Actor == job.ActorSystem || c.Actor == job.ActorAnonymous:
		return joined("cancelled", oneLine(c.Note))
	}
	return joined("cancelled by "+c.Actor, oneLine(c.Note))
}

// done says what a COMMITTED job has done. Only our workers' messages say that; other backends' are remarks.
func done(j api.Job) string {
	if j.Summary != "" {
		clauses := []string{j.Summary}
		for _, n := range j.Result.Notices() {
			clauses = append(clauses, Remark(n))
		}
		return oneLine(strings.Join(clauses, "; "))
	}
	if r := j.Result; r.Message != "" && (j.Spec.Mutation.Upkeep() || verified(j)) {
		return oneLine(r.Message)
	}
	verb := map[mutation.Kind]string{mutation.Create: "built", mutation.Replace: "rebuilt", mutation.Drop: "dropped"}[j.Spec.Mutation]
	did := strings.TrimSpace(cmp.Or(verb, "done") + " " + j.Target.IndexName)
	if r := j.Result; r.Outcome == "" && r.Message != "" {
		did += " (" + oneLine(r.Message) + ")"
	}
	return did
}

// Remark says what a notice of a job's result is about, without its next step.
func Remark(n reason.Notice) string {
	if n.Code == reason.IndexUnsafe {
		return n.Subject + " is unsafe: " + n.Text()
	}
	if n.Subject != "" {
		return "skipped " + n.Subject + ": " + n.Text()
	}
	return n.Text()
}

func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }

func joined(what, detail string) string {
	if detail == "" {
		return what
	}
	return what + ": " + detail
}
