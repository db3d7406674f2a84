package worker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/pin"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/holdfile"
	"github.com/lancemaster/lancemaster/internal/lance/pins"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

// withPins adds the jobs on pins to those of an engine that may change tables. They need no engine, and run the code of the commands.
func withPins(does []string) []string {
	if !slices.Contains(does, mutation.Compact.String()) {
		return does
	}
	return append(does, mutation.Pin.String(), mutation.Unpin.String())
}

// changePins does a PIN or an UNPIN, and returns its result.
func (t *task) changePins() event {
	t.show(0, event{Stage: "changing pins"})
	end, err := t.tryPins(t.life)
	refusal, refused := refuse.As(err)
	switch {
	case err == nil:
		return end
	case t.life.Err() != nil:
		return t.died(err)
	case refused:
		end = event{Outcome: job.OutcomeRefused, Reason: reason.OfRefusal(refusal)}
		end.Parts = reason.PartsOf(refusal.Message, refusal.For(t.dispatch.DatasetURI))
	case lance.StoreDown(err), errors.Is(err, objectstore.ErrDown):
		end = event{Outcome: job.OutcomeUnreachable, Retry: true, Parts: reason.Parts{Detail: err.Error()}}
	case lance.AccessDenied(err):
		end = event{Outcome: job.OutcomeDenied, Parts: reason.Parts{Detail: err.Error()}}
	default:
		end = event{Outcome: job.OutcomeFailed, Retry: true, Parts: reason.Parts{Detail: err.Error()}}
	}
	end.Message = end.Parts.Line()
	return end
}

func (t *task) tryPins(ctx context.Context) (event, error) {
	var r pin.Request
	if err := json.Unmarshal([]byte(t.dispatch.GetPinJSON()), &r); err != nil {
		return event{}, refuse.Invalid("the job has no request for a pin: %v", err)
	}
	if refusal := r.CheckJob(t.kind().Mutation); refusal != nil {
		return event{}, refusal
	}
	locator, err := t.access.locator()
	if err != nil {
		return event{}, err
	}
	if err := t.masters.Permit(ctx, t.dispatch, func() { t.show(0, event{Stage: "waiting for a permit"}) }); err != nil {
		t.stop(err)
		return event{}, err
	}
	table := pins.Table{
		Table:  holdfile.Table{Files: t.files, Locator: locator, Access: t.access.with},
		Holder: fmt.Sprintf("job %d", t.dispatch.JobID),
		Waits:  func(time.Duration) { t.show(0, event{Stage: "waiting for a commit"}) },
	}
	if t.kind().Mutation == mutation.Unpin {
		return t.unpin(ctx, table, r)
	}
	taken, err := table.Take(ctx, r)
	message := strings.Join(append([]string{taken.String()}, taken.Warnings...), "; ")
	return event{Outcome: job.OutcomeDone, Message: message, Figures: map[string]int64{"pinned_version": taken.Version}}, err
}

// unpin releases the pin that is named, and removes the lapsed ones. With force, the leader has not searched for clones.
func (t *task) unpin(ctx context.Context, table pins.Table, r pin.Request) (event, error) {
	var needed pins.Needed
	if !r.Force {
		needed = func(context.Context) ([]int64, error) { return t.dispatch.KeepVersions, nil }
	}
	var done []string
	var sweep pins.Sweep
	var err error
	if r.Name != "" {
		_, err = table.Release(ctx, r.Name, needed)
		if t.dispatch.GetAttempt() > 1 && refuse.Is(err, refuse.CodeNotFound) { // the report of the first may be lost
			err = nil
		}
		done = append(done, "released the pin "+r.Name)
	}
	if needed != nil && err == nil {
		sweep, err = table.Expire(ctx, needed)
	}
	removed := len(done) + len(sweep.Removed)
	end := event{Outcome: job.OutcomeDone, Figures: map[string]int64{"pins_removed": int64(removed), "pins_spared": int64(len(sweep.Spared))}}
	if removed == 0 {
		end.Outcome = job.OutcomeNothingToDo
	}
	if said := sweep.String(); said != "" {
		done = append(done, said)
	} else if removed == 0 {
		done = append(done, "no pin has lapsed")
	}
	end.Message = strings.Join(done, "; ")
	return end, err
}
