package explain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
)

// maxBackends bounds how many backends one explanation tells about.
const maxBackends = 32

// pending says what keeps a job from being sent, and what it holds.
func (x *explanation) pending() {
	x.toBeSent()
	if !x.settings.AdmissionEnabled {
		x.say(GateClosed, nothing, "admission is closed (admission.enabled is false%s); that keeps new jobs out and does not hold up this one, which is admitted",
			x.since("admission.enabled"))
	}
	x.say(FenceHeld, remedy.Run("to cancel it", x.rec.ID.Command("cancel")), "it locks %s meanwhile", x.rec.Target.Locks())
}

// toBeSent says what keeps a job from being sent: all that does, not only what the dispatcher met first.
func (x *explanation) toBeSent() {
	before := len(x.reasons)
	x.waits()
	free := x.eligible()
	switch hold := x.memory.Wait; {
	case hold == dispatch.WaitSending:
		x.say(Sending, nothing, "an attempt to send it is under way")
	case hold == dispatch.WaitPreparing:
		x.say(Preparing, nothing, "%s", x.memory.Reason)
	case hold == dispatch.WaitRate:
		x.say(RateLimited, remedy.Do("wait, or raise the setting dispatch.max_per_round"),
			"%d jobs were sent within the last %s, which is as many as the setting dispatch.max_per_round allows",
			x.settings.MaxPerRound, times.FormatDuration(x.settings.DispatchInterval))
	case hold == dispatch.WaitBackend && free:
		// The journal shows a free slot, but it is reserved for jobs that are about to be sent.
		x.say(NoEligibleBackend, nothing, "%s", x.memory.Reason)
	}
	if len(x.reasons) == before {
		x.say(Waiting, nothing, "nothing holds it up; it is sent in the next round, at most %s from now",
			times.FormatDuration(x.settings.DispatchInterval))
	}
}

// waits are the reasons that lie with the job.
func (x *explanation) waits() {
	if x.settings.DispatchPaused {
		next := remedy.Run("", remedy.Lancemaster("settings", "set", "dispatch.paused=false"))
		if x.quarantined {
			next = remedy.Do("the cluster was restored or recovered: reopen it first")
		}
		x.say(DispatchPaused, next,
			"dispatch is paused (dispatch.paused is true%s)", x.since("dispatch.paused"))
	}
	for _, l := range x.holds.With(x.memory.HoldFiles) {
		x.say(TableHeld, remedy.Do("wait: the job starts when the hold has ended"), "its table is under %s, since %s", l, at(l.Since))
	}
	if x.memory.Wait == dispatch.WaitRetry {
		when := "at the next chance"
		if !x.memory.NextTry.IsZero() {
			when = fmt.Sprintf("in %s, at %s", span(x.memory.NextTry.Sub(x.now)), clock(x.memory.NextTry))
		}
		x.say(RetryLater, remedy.Do("fix what the error names; the job then starts by itself"),
			"the last try failed: %s; it is tried again %s", x.memory.LastError, when)
	}
	if x.catalog == nil {
		x.say(CatalogMissing, remedy.Run("", remedy.Lancemaster("catalog", "create", x.rec.Target.Catalog)),
			"its catalog %q does not exist", x.rec.Target.Catalog)
	}
	rule := dispatch.LocalRule(x.rec.Target.Locator, x.settings, x.e.cfg.Members())
	if rule != "" {
		next := remedy.Do("serve it from a store that all masters and workers see, or have one master")
		if !x.settings.LocalDatasetsAllowed {
			next = remedy.Run("", remedy.Lancemaster("settings", "set", "local_datasets.allowed=true"))
		}
		x.say(LocalDataset, next, "%s", rule)
	}
}

// eligible says of each backend why it takes no job, unless one does.
func (x *explanation) eligible() bool {
	if len(x.backends) == 0 {
		x.say(NoEligibleBackend, remedy.Run("start a worker", remedy.Lancemaster("worker")), "no worker is registered")
		return false
	}
	unfit := make([]Reason, 0, len(x.backends))
	for _, b := range x.backends {
		r, ok := x.unfit(b)
		if ok {
			return true
		}
		unfit = append(unfit, r)
	}
	if !slices.ContainsFunc(unfit, func(r Reason) bool { return r.Code != SlotsFull || r.Next != "" }) {
		x.reasons = append(x.reasons, unfit[:min(len(unfit), maxBackends)]...)
		return false // it waits its turn
	}
	if len(unfit) > 1 || unfit[0].Code != NoEligibleBackend { // else that one says it better
		x.say(NoEligibleBackend, remedy.Run("see", remedy.Lancemaster("worker", "list")), "none of the %d registered workers can take it now", len(x.backends))
	}
	more := len(unfit) - maxBackends
	x.reasons = append(x.reasons, unfit[:min(len(unfit), maxBackends)]...)
	if more > 0 {
		x.say(NoEligibleBackend, remedy.Run("see", remedy.Lancemaster("worker", "list")), "and %d more", more)
	}
	return false
}

// unfit says why a backend takes no job; true: it does.
func (x *explanation) unfit(b *job.Backend) (Reason, bool) {
	name := fmt.Sprintf("%s %d (%s)", b.Noun(), b.ID, address(b))
	if b.State != job.BackendActive {
		return Reason{
			Code: BackendDraining, Message: fmt.Sprintf("%s is %s, since %s by %s", name, b.State, at(b.UpdatedAt), b.UpdatedBy),
			Step: remedy.Run("", remedy.Lancemaster(b.Noun(), "undrain", fmt.Sprint(b.ID))),
		}, false
	}
	status, _ := x.e.cfg.Liveness.Status(b.ID)
	if silent := x.silent(b.ID); silent != "" {
		return Reason{Code: BackendSilent, Message: name + " " + silent, Step: status.Step()}, false
	}
	if why := dispatch.Unable(status.Worker, x.rec, x.settings, len(x.backends) == 1); why != "" {
		start := remedy.Lancemaster("worker")
		if engine := x.rec.Spec.Engine; engine != "" {
			start = start.With("--engine", engine)
		}
		return Reason{Code: NoEligibleBackend, Message: name + " " + why, Step: remedy.Run("start a worker that can do it", start)}, false
	}
	limits, held := dispatch.LimitsOf(b, status.Worker, x.settings), x.holders[b.ID]
	if limits.Short > 0 { // only the jobs of its own pool are in its way
		held = slices.DeleteFunc(slices.Clone(held), func(r *job.Record) bool { return r.Short() != x.rec.Short() })
	}
	if _, limit := limits.Pool(dispatch.Load{}, x.rec.Short()); len(held) >= limit {
		by, next := holding(held)
		if b.Worker {
			return Reason{Code: SlotsFull, Message: fmt.Sprintf("%s is busy with %s", name, by)}, false
		}
		return Reason{Code: SlotsFull, Message: fmt.Sprintf("%s: %d of %d slots are held, by %s", name, len(held), limit, by), Step: next}, false
	}
	return Reason{}, true
}

// maxHolders bounds how many jobs are named for one backend.
const maxHolders = 8

// holding names the jobs that hold a backend's slots, and says what frees them.
func holding(held []*job.Record) (by string, next remedy.Step) {
	var names []string
	for _, r := range held[:min(len(held), maxHolders)] {
		how := r.State.String()
		if r.State == job.StateRunning {
			how += ", deadline " + at(r.Dispatch.DeadlineAt)
		}
		names = append(names, fmt.Sprintf("job %d (%s)", r.ID, how))
	}
	if more := len(held) - maxHolders; more > 0 {
		names = append(names, fmt.Sprintf("%d more", more))
	}
	next = remedy.Run("wait for a report; if the backend does not run these jobs, restart it, or after their deadlines", remedy.Lancemaster("job", "release-slot", "JOB", "--note", "TEXT"))
	if i := slices.IndexFunc(held, func(r *job.Record) bool { return r.State.Terminal() }); i >= 0 {
		next = remedy.Run("restart the backend, which frees all slots, or, when you know that its process is gone", held[i].ID.Command("release-slot", "--note", "TEXT"))
	}
	return strings.Join(names, ", "), next
}

// silent says why a backend counts as not alive; empty when it is alive.
func (x *explanation) silent(id job.BackendID) string {
	status, known := x.e.cfg.Liveness.Status(id)
	if known && status.Alive {
		return ""
	}
	text := "has answered no heartbeat of this leader yet"
	if known && !status.LastOK.IsZero() {
		text = fmt.Sprintf("has answered no heartbeat since %s, %s ago", clock(status.LastOK), span(x.now.Sub(status.LastOK)))
	}
	if known && status.LastError != "" {
		text += "; the last one failed: " + status.LastError
	}
	return text
}
