package dispatch

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
)

// at returns the backend that listens at an address. w.mu is held.
func (w *world) at(address job.Address) (job.BackendID, *fakeBackend) {
	id, _ := w.state.BackendAt(address)
	return id, w.backends[id]
}

type fakeConn struct {
	n       *node
	id      job.BackendID
	backend *fakeBackend
}

func (n *node) Dial(ctx context.Context, address job.Address) (Conn, error) {
	w := n.w
	w.mu.Lock()
	id, b := w.at(address)
	how := b.dial
	if !n.dead {
		w.say(w.dialing(n, id), "dial backend %d", id)
	}
	w.mu.Unlock()
	if how == "fails" {
		return nil, errors.New("connection refused")
	}
	if err := w.pass(ctx, how, fmt.Sprintf("dial %d", id)); err != nil {
		return nil, err
	}
	return &fakeConn{n, id, b}, nil
}

// dialing guesses which job this dial is for, to order the log: the newest RUNNING job on the backend that was not
// written. w.mu is held.
func (w *world) dialing(_ *node, id job.BackendID) job.ID {
	running := w.state.Running()
	for _, r := range slices.Backward(running) {
		if r.Dispatch.BackendID == id && w.writes[r.ID] == 0 {
			return r.ID
		}
	}
	return 0
}

func (c *fakeConn) RemoteAddr() string {
	c.n.w.mu.Lock()
	defer c.n.w.mu.Unlock()
	if c.backend.addr != "" {
		return c.backend.addr
	}
	return "10.0.0.1:9060"
}

// Submit is the write. Here the promise is checked: RUNNING with exactly this
// identity and secret was journaled before, and no job is ever written twice.
func (c *fakeConn) Submit(ctx context.Context, i *backendapi.Invocation) (backendapi.Reply, error) {
	w := c.n.w
	w.mu.Lock()
	if c.n.dead {
		w.mu.Unlock()
		return backendapi.Reply{}, errors.New("the process is gone")
	}
	worker := c.backend.status.Worker != nil
	switch {
	case i.Record.Settling != "":
		w.say(i.Record.ID, "worker %d is to settle job %d", c.id, i.Record.ID)
	case worker:
		w.say(i.Record.ID, "write job %d to worker %d, attempt %d", i.Record.ID, c.id, i.Record.NextAttempt())
	default:
		w.say(i.Record.ID, "write job %d to backend %d", i.Record.ID, c.id)
	}
	w.writes[i.Record.ID]++
	if w.writes[i.Record.ID] > 1 && !worker {
		w.t.Errorf("job %d was written %d times", i.Record.ID, w.writes[i.Record.ID])
	}
	rec := w.state.Job(i.Record.ID)
	if rec == nil || rec.Dispatch.InvocationID != i.InvocationID || rec.Dispatch.Revision != i.DispatchRevision ||
		rec.Dispatch.BackendID != c.id || rec.Dispatch.ProcessEpoch != i.ProcessEpoch {
		w.t.Errorf("job %d was written under an identity that was never journaled", i.Record.ID)
	}
	if w.running[i.Record.ID] != sha256.Sum256([]byte(i.Secret)) || len(i.Secret) != 32 {
		w.t.Errorf("job %d was written with another secret than the journaled one", i.Record.ID)
	}
	w.sent = append(w.sent, i.Secret)
	w.maybe[i.Record.ID], w.takenBy[i.Record.ID] = !worker, c.backend.process
	how := c.backend.answer
	w.mu.Unlock()
	if err := w.pass(ctx, how, fmt.Sprintf("answer %d", c.id)); err != nil {
		return backendapi.Reply{}, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	reply, err := answer(c.backend.answer)
	if err == nil && reply.Status == backendapi.StatusOK && worker {
		about := *c.backend.status.Worker
		about.Jobs = []backendapi.Progress{{InvocationID: i.InvocationID}}
		c.backend.status.Worker = &about
	}
	if name, known := backendapi.KnownStatus(reply.Status); err == nil && known && name != "OK" || errors.Is(err, backendapi.ErrUnknownMethod) {
		w.maybe[i.Record.ID] = false
	}
	return reply, err
}

func (c *fakeConn) Close() error { return nil }

// answer is what a backend says: OK, a status with a message, or an error.
func answer(how string) (backendapi.Reply, error) {
	if strings.HasPrefix(how, "takes:") {
		_, how, _ = strings.Cut(how, ",")
	}
	switch how {
	case "unknown-method":
		return backendapi.Reply{}, fmt.Errorf("calling: %w", backendapi.ErrUnknownMethod)
	case "eof":
		return backendapi.Reply{}, errors.New("EOF")
	}
	var number int32
	var text string
	if _, err := fmt.Sscanf(how, "status:%d:%s", &number, &text); err == nil {
		return backendapi.Reply{Status: number, Messages: []string{text}}, nil
	}
	if _, err := fmt.Sscanf(how, "status:%d", &number); err == nil {
		return backendapi.Reply{Status: number}, nil
	}
	return backendapi.Reply{Status: backendapi.StatusOK}, nil
}
