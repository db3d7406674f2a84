package release_test

import (
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

func (b *bench) tooEarly(t *testing.T, id job.ID) *refuse.Refusal {
	t.Helper()
	_, err := b.ask(id, "n")
	return wantCode(t, err, refuse.CodeTooEarly)
}

func TestTooEarly(t *testing.T) {
	b := newBench(t)
	b.now = b.now.Add(28*time.Second + time.Millisecond)
	if r := b.tooEarly(t, 1); !strings.Contains(r.Message, "42s") || r.Next != "ask again in 42s" {
		t.Errorf("told %q", r.Error())
	}
	if in := b.ReleasableIn(b.state.Job(1)); in != 42*time.Second-time.Millisecond {
		t.Errorf("releasable in %s", in)
	}
	b.now = b.now.Add(42*time.Second - 2*time.Millisecond)
	_ = b.tooEarly(t, 1)
	b.now = b.now.Add(time.Millisecond)
	if _, err := b.ask(1, "n"); err != nil {
		t.Error(err)
	}
}

// The setting counts as it is when the release is asked for.
func TestTooEarlyBySetting(t *testing.T) {
	b := newBench(t)
	b.now = b.now.Add(11 * time.Second)
	_ = b.tooEarly(t, 1)
	b.must(t, job.ChangeSettings{Header: b.head(), Values: []settings.Value{{Name: "backend.rpc_timeout", Value: "1s"}}})
	if _, err := b.ask(1, "n"); err != nil {
		t.Error(err)
	}
}

// A quarantined job may have been sent in the lost part of the journal. So the wait begins with the quarantine, even if
// the job was RUNNING.
func TestTooEarlyAfterQuarantine(t *testing.T) {
	b := newBench(t)
	b.admit(t, "file:///data/t", "pending")
	run := b.admit(t, "file:///data/t", "running")
	change, refusal := b.apply(b.markRunning(run))
	if refusal != nil {
		t.Fatal(refusal)
	}
	b.Applied(change)
	b.now = b.now.Add(time.Hour)
	b.must(t, job.Quarantine{Header: b.head(), Incarnation: 2, Cause: "restored", Members: jobtest.Members("master-1")})
	for _, id := range []job.ID{2, 3} {
		_ = b.tooEarly(t, id)
	}
	b.now = b.now.Add(wait)
	for _, id := range []job.ID{2, 3} {
		if _, err := b.ask(id, "n"); err != nil {
			t.Errorf("job %d: %v", id, err)
		}
	}
}

// If this process journaled RUNNING itself, a clock that is stepped forward releases nothing too early. The test uses
// the real monotonic clock, on which almost no time passes. The wall clock in the record says an hour.
func TestSteppedClock(t *testing.T) {
	b := newBench(t)
	b.now = time.Now()
	old := b.now.Add(-time.Hour)
	r := b.admit(t, "file:///data/t", "stepped")
	command := b.markRunning(r)
	command.At, command.DeadlineAt = times.Millis(old.UnixMilli()), times.Millis(b.now.UnixMilli())
	change, refusal := b.apply(command)
	if refusal != nil {
		t.Fatal(refusal)
	}
	b.Applied(change)
	b.must(t, job.Complete{Header: b.head(), Identity: identity(change.Answer.Job), Code: job.CodeNoTrustedResult, Proof: job.ProofNone})
	_ = b.tooEarly(t, r.ID)
	b.now = b.now.Add(wait)
	if _, err := b.ask(r.ID, "n"); err != nil {
		t.Errorf("after the wait on the monotonic clock: %v", err)
	}
}

// What another master wrote of times is not believed while the clocks disagree: this
// one's may have been stepped hours ahead. The wait then begins when somebody asks.
func TestAClockThatDisagreesReleasesNothingEarly(t *testing.T) {
	b := newBench(t)
	b.clockDisagrees = true
	b.now = b.now.Add(3 * time.Hour)
	if r := b.tooEarly(t, 1); r.Next != "ask again in 1m11s" {
		t.Errorf("told %q", r.Next)
	}
	b.now = b.now.Add(wait - time.Second)
	_ = b.tooEarly(t, 1)
	b.now = b.now.Add(time.Second)
	if _, err := b.ask(1, "n"); err != nil {
		t.Error(err)
	}
}

// Another leader's wall clock may put a job into the future. The job can be released once the wait has passed since the
// first request here.
func TestClockBehind(t *testing.T) {
	b := newBench(t)
	b.now = b.now.Add(-24 * time.Hour)
	_ = b.tooEarly(t, 1)
	b.now = b.now.Add(wait - time.Millisecond)
	_ = b.tooEarly(t, 1)
	b.now = b.now.Add(time.Millisecond)
	if _, err := b.ask(1, "n"); err != nil {
		t.Error(err)
	}
}

// While this process may still be writing its call, it is too early. Neither the job's age nor the setting's current
// value changes that.
func TestTooEarlyWhileTheCallIsBeingWritten(t *testing.T) {
	b := newBench(t)
	b.now = b.now.Add(time.Hour)
	b.sending = true
	if r := b.tooEarly(t, 1); r.Next == "" {
		t.Errorf("no next step: %v", r)
	}
	b.sending = false
	if _, err := b.ForceRelease(t.Context(), "ann", 1, nil, "checked"); err != nil {
		t.Error(err)
	}
}

// The master that led before may have had a clock that was hours behind. Whatever it
// wrote, RUNNING was before this term began, and that is all that is known.
func TestTheClockOfTheLeaderBeforeReleasesNothingEarly(t *testing.T) {
	b := newBench(t)
	b.now = b.now.Add(3 * time.Hour) // as the record has it; by the right clock it was just now
	b.TermBegan(true)
	if r := b.tooEarly(t, 1); r.Next != "ask again in 1m11s" {
		t.Errorf("told %q", r.Next)
	}
	b.now = b.now.Add(wait - time.Millisecond)
	_ = b.tooEarly(t, 1)
	b.TermBegan(false) // a master without others believes its own clock
	if in := b.ReleasableIn(b.state.Job(1)); in != 0 {
		t.Errorf("of a cluster of one it is releasable in %s", in)
	}
	b.now = b.now.Add(-wait)
	b.TermBegan(true)
	b.now = b.now.Add(wait)
	if _, err := b.ask(1, "n"); err != nil {
		t.Error(err)
	}
}
