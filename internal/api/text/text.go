// Package text says in plain words what the API answers, for the command line and for pages.
package text

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/value"
)

// Change says what a job does, with all that was derived.
func Change(j api.Job) string {
	text := fmt.Sprintf("%s %s of %s", j.Spec.Mutation, j.Target.IndexName, TableName(j.Target))
	if j.Target.IndexName == "" {
		text = fmt.Sprintf("%s %s", j.Spec.Mutation, TableName(j.Target))
	}
	if undone := j.Spec.Undoes; undone.Job != 0 {
		text += fmt.Sprintf(": the %s of job %d", undone.Mutation, undone.Job)
	}
	if name := j.Spec.Pin.Name; name != "" {
		text += ": " + name
	}
	if j.Spec.Mutation.ChoosesRows() {
		text += ": the rows that match a filter"
	} else if j.Spec.OlderThan > 0 {
		text += fmt.Sprintf(": versions older than %s", j.Spec.OlderThan)
	} else if j.Spec.Reclaim {
		text += ": to free space now"
	}
	if j.Spec.Erase {
		text += ", erasing removed values"
	}
	if j.Spec.Goal.Choose && !guessWasBuilt(j) {
		text += ": " + chosen(j)
	} else {
		text += named(j)
	}
	for _, bound := range bounds(j.Spec.Goal.Recall, j.Spec.Goal.Bound(), j.Spec.Goal.Filters) {
		text += ", " + bound
	}
	if j.Spec.NeedsOldTextFormat() {
		text += ", in the format of " + j.Spec.OldestReader.String()
	}
	if j.Spec.Engine != "" {
		text += ", with " + j.Spec.Engine
	}
	return text
}

// named says what is built where the master or the request has defined it.
func named(j api.Job) (text string) {
	inherited, properties := j.Spec.Inherited(), j.Spec.Properties()
	if slices.Contains(inherited, indextype.TypeProperty) {
		text += ": the same type on " + j.Spec.Column
	} else if j.Spec.Column != "" {
		text += fmt.Sprintf(": %s on %s", j.Spec.IndexType, j.Spec.Column)
	}
	delete(properties, indextype.TypeProperty)
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		text += fmt.Sprintf(" %s=%s", key, properties[key])
	}
	if len(inherited) > 0 {
		text += ", otherwise like the old index"
	}
	return text
}

// Ended says in a sentence how a job ended, and why.
func Ended(j api.Job) string {
	if j.Failed() {
		return Standing(j) + ": " + Happened(j)
	}
	return Standing(j)
}

// Standing says in a sentence where a job is: its state, what it is doing or has done, and in what time. Why it failed
// is too long for that; [Happened] says it.
func Standing(j api.Job) string {
	switch {
	case j.Waiting():
		return j.State.String() + ": " + Doing(j)
	case !j.State.Terminal():
		return fmt.Sprintf("RUNNING on worker %d: %s%s", j.Dispatch.BackendID, Doing(j), HowFar(j))
	case j.State == job.StateUnknown && len(j.LateResults) > 0:
		return "UNKNOWN: " + Happened(j)
	case j.State == job.StateUnknown:
		return "UNKNOWN: the table may or may not have been changed"
	case j.FenceHeld:
		return outcome(j) + "; " + j.Target.Locks() + " stays locked until the catalog's metadata is refreshed"
	}
	return outcome(j)
}

// outcome is Standing for a job that is known to have succeeded or not.
func outcome(j api.Job) string {
	took := Duration(Took(j, time.Time{}))
	switch {
	case Noop(j):
		return "NOT_COMMITTED: " + Happened(j)
	case verified(j) && !Checked(j): // its message has the time
		return "COMMITTED: " + Happened(j)
	case j.State == job.StateCommitted:
		return State(j) + ": " + Happened(j) + ", in " + took
	}
	how := "failed after " + took
	if j.WasCancelled() {
		how = Happened(j)
	} else if !j.Dispatch.Dispatched() {
		how = "could not be started"
	}
	if j.Spec.Mutation.Upkeep() && !j.Spec.Mutation.Def().ReadOnly && j.Dispatch.Dispatched() {
		return "NOT_COMMITTED: " + how + "; what it had committed by then stays"
	}
	return "NOT_COMMITTED: " + how + "; the table is unchanged"
}

// verified reports whether a build was measured and committed. Its message then has the figures.
func verified(j api.Job) bool { return j.State == job.StateCommitted && len(Measurements(j)) > 0 }

// Checked reports whether a read-only job has done its work. Its state is COMMITTED, though it has changed nothing.
func Checked(j api.Job) bool { return j.State == job.StateCommitted && j.Spec.Mutation.Def().ReadOnly }

// Noop reports whether there was nothing to do, which is a success.
func Noop(j api.Job) bool {
	return j.State == job.StateNotCommitted && j.Result != nil && j.Result.Reason == job.ReasonIfConditionNoop
}

// State is a job's state in a word. One that found nothing to do went well, though its state is NOT_COMMITTED.
func State(j api.Job) string {
	if Noop(j) {
		return "NOTHING_TO_DO"
	}
	if Checked(j) && j.LeftDamage() {
		return "DAMAGED"
	}
	if Checked(j) {
		return "DONE"
	}
	return j.State.String()
}

// Result says with which code a job ended; where it was cancelled or never sent, that.
func Result(r *job.Result) string {
	if r.Code.Valid() && r.Reason != job.ReasonCancelled {
		return r.Code.String()
	}
	return r.Reason.String()
}

// TableName is how a table is named on the command line.
func TableName(t job.Target) string { return t.DisplayName() }

// Span is a length of time in one unit.
func Span(d time.Duration) string {
	switch {
	case d < 2*time.Minute:
		return fmt.Sprintf("%ds", d/time.Second)
	case d < 2*time.Hour:
		return fmt.Sprintf("%dm", d/time.Minute)
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh", d/time.Hour)
	}
	return fmt.Sprintf("%dd", d/(24*time.Hour))
}

// Bytes is a size in decimal units, with three digits.
func Bytes(n int64) string { return value.ShortSize(n) }

// Expiry says what a cleanup would remove.
func Expiry(e liveness.Expiry) string {
	text := safetext.Counted(e.Versions, "version") + " and " + Bytes(e.Bytes)
	if spared := e.Spared; spared.Count > 0 {
		text += ", sparing " + safetext.Counted(spared.Count, "version") + " for " + spared.For
	}
	return text
}

// Cluster says in one line which it is, and how many failures it tolerates.
func Cluster(k api.Cluster) string {
	lost := "none"
	if k.Tolerated > 0 {
		lost = fmt.Sprint(k.Tolerated)
	}
	return fmt.Sprintf("cluster %d, incarnation %d: %s; %s may be lost now", k.Node.ClusterID, k.Node.Incarnation, safetext.Counted(k.Voters, "voter"), lost)
}
