package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/job"
)

// pair is a follower with a link to its leader, which can be broken.
type pair struct {
	leader, follower *bench
	messages         [][]byte
	// before and after may fail a message: before it was served, and after.
	before, after func(n int) error
}

func newPair(t testing.TB) *pair {
	t.Helper()
	p := &pair{leader: newBench(t), follower: newBench(t)}
	p.follower.leader = func(context.Context) (string, error) { return "n1", nil }
	p.follower.fail = func(job.Command) error { return errors.New("a follower proposed") }
	p.follower.reports.cfg.Forward = p.forward
	return p
}

// forward carries a report as masters do: as JSON.
func (p *pair) forward(ctx context.Context, leader string, r Report) (v Verdict, err error) {
	message, err := json.Marshal(r) //nolint:gosec // it has the hash of the secret
	if err != nil || leader != "n1" {
		return v, fmt.Errorf("%s: %w", leader, err)
	}
	p.messages = append(p.messages, message)
	n := len(p.messages)
	if p.before != nil {
		if err := p.before(n); err != nil {
			return v, err
		}
	}
	var arrived Report
	if err := json.Unmarshal(message, &arrived); err != nil {
		return v, err
	}
	decided, err := p.leader.reports.Forwarded(ctx, arrived)
	if err == nil && p.after != nil {
		err = p.after(n)
	}
	if err != nil {
		return v, err
	}
	if message, err = json.Marshal(decided); err != nil {
		return v, err
	}
	return v, json.Unmarshal(message, &v)
}

func unsent(int) error { return fmt.Errorf("%w: connection refused", ErrUnsent) }
func lost(int) error   { return errors.New("connection reset") }

// A report is held until a leader is known, and is then forwarded, once; its answer is the leader's.
func TestReportsAreForwardedOnce(t *testing.T) {
	p := newPair(t)
	r := p.leader.running(t, "a")
	p.follower.reports.cfg.LeaderWait = bound
	known, looking := make(chan struct{}), make(chan struct{}, 1)
	p.follower.leader = func(ctx context.Context) (string, error) {
		looking <- struct{}{}
		select {
		case <-known:
			return "n1", nil
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
	type answered struct {
		status *shared.TStatus
		err    error
	}
	done := make(chan answered, 1)
	full := reportOf(r, nativeIO)
	full.SanitizedMessage, full.ExternalMetadataAdvanced, full.TerminationProof = ptr("the disk is full"), ptr(true), ptr(reaped)
	go func() {
		status, err := p.follower.reports.ReportLanceIndexJobResult_(context.Background(), full)
		done <- answered{status, err}
	}()
	<-looking
	if len(p.messages) != 0 {
		t.Error("forwarded to nobody")
	}
	close(known)
	if got := <-done; got.err != nil || len(got.status.ErrorMsgs) > 0 {
		t.Fatalf("answered %v, %v", got.status, got.err)
	}
	got := p.leader.record(t, r.ID)
	if got.State != job.StateUnknown || got.Result.Code != job.CodeNativeIO || got.Result.Message != "the disk is full" ||
		!got.Result.MetadataAdvanced || got.Dispatch.Proof != job.ProofChildReaped {
		t.Errorf("the job is %+v", got)
	}
	if len(p.messages) != 1 || len(p.follower.commands()) != 0 {
		t.Errorf("%d messages, and the follower proposed %v", len(p.messages), p.follower.commands())
	}
	// Again: what the leader drops is told in its words.
	answer, err := p.follower.reports.ReportLanceIndexJobResult_(t.Context(), full)
	if err != nil || len(answer.ErrorMsgs) != 1 || !strings.HasPrefix(answer.ErrorMsgs[0], "duplicate") {
		t.Errorf("answered %v, %v", answer, err)
	}
	for _, text := range []string{p.leader.log.String(), p.follower.log.String(), string(p.messages[0])} {
		if strings.Contains(text, secret) {
			t.Errorf("the secret is in %s", text)
		}
	}
}

// A report whose answer was lost fails its call and is not sent again: the backend does that. One that was never sent
// is held for the next leader.
func TestReportsThatGetNoAnswer(t *testing.T) {
	p := newPair(t)
	r := p.leader.running(t, "a")
	p.follower.reports.cfg.LeaderWait = bound
	calls := map[string]func() error{
		"result": func() error {
			_, err := p.follower.reports.ReportLanceIndexJobResult_(t.Context(), reportOf(r, nativeOK))
			return err
		},
		"termination": func() error {
			_, err := p.follower.reports.ReportLanceIndexJobTermination(t.Context(), terminationOf(r, reaped))
			return err
		},
	}
	for _, broken := range []*func(int) error{&p.before, &p.after} {
		*broken = lost
		for name, call := range calls {
			sent := len(p.messages)
			if err := call(); !errors.Is(err, errNotRecorded) || len(p.messages) != sent+1 {
				t.Errorf("%s: %v after %d messages", name, err, len(p.messages)-sent)
			}
		}
		*broken = nil
	}
	for name, call := range calls {
		first := len(p.messages) + 1
		p.before = func(n int) error {
			if n == first {
				return unsent(n)
			}
			return nil
		}
		if err := call(); err != nil || len(p.messages) != first+1 {
			t.Errorf("%s: %v after %d messages", name, err, len(p.messages)-first+1)
		}
	}
	p.before, p.follower.reports.cfg.LeaderWait = unsent, 10*time.Millisecond
	if err := calls["result"](); !errors.Is(err, errNotRecorded) {
		t.Errorf("a leader out of reach: %v", err)
	}
}

// What was forwarded is never forwarded again.
func TestForwardedReportsGoNoFurther(t *testing.T) {
	p := newPair(t)
	r := p.leader.running(t, "a")
	p.leader.leader = func(context.Context) (string, error) { return "n3", nil }
	p.leader.reports.cfg.Forward = func(context.Context, string, Report) (Verdict, error) {
		t.Error("it went on")
		return Verdict{}, errLost
	}
	if _, err := p.follower.reports.ReportLanceIndexJobResult_(t.Context(), reportOf(r, nativeOK)); !errors.Is(err, errNotRecorded) {
		t.Errorf("the report's call ends with %v", err)
	}
	if len(p.messages) != 1 || p.leader.record(t, r.ID) != r {
		t.Errorf("%d messages", len(p.messages))
	}
}

// A job has a new secret each time that it is sent. A master that has not heard of the newest passes its report on.
func TestAReportOfADispatchThatIsNotKnownYet(t *testing.T) {
	b := newBench(t)
	r := b.running(t, "a")
	b.leader = func(context.Context) (string, error) { return "leader", nil }
	forwarded := 0
	b.reports.cfg.Forward = func(context.Context, string, Report) (Verdict, error) {
		forwarded++
		return Verdict{Fate: fateApplied}, nil
	}
	w := reportOf(r, nativeOK)
	w.DispatchRevision += 2
	w.InvocationID, w.InvocationSecret = "the-second", ptr(strings.Repeat("7", 32))
	if answer, err := b.reports.ReportLanceIndexJobResult_(t.Context(), w); err != nil || forwarded != 1 {
		t.Errorf("it was not passed on: %v, %v", answer, err)
	}
}

// Nothing of what another master says it has checked is taken for granted.
func TestForwardedReportsAreChecked(t *testing.T) {
	b := newBench(t)
	r := b.running(t, "a")
	forged := resultReport(reportOf(r, nativeOK))
	forged.Secret[0]++
	for want, report := range map[fate]Report{
		fateUnauthenticated: forged,
		fateMalformed:       {},
		fateStale:           {ID: job.Identity{Job: 99, Revision: 1, InvocationID: "x"}, HasSecret: true, Result: &Result{}},
	} {
		if v, err := b.reports.Forwarded(t.Context(), report); err != nil || v.Fate != want {
			t.Errorf("%s: %+v, %v", want, v, err)
		}
	}
	if len(b.commands()) != 0 {
		t.Errorf("proposed %v", b.commands())
	}
}
