package endpoint

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"maps"
	"net"
	"strconv"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/shared"
)

// process is what a backend process knows: it goes with a restart. Endpoint.mu guards it.
type process struct {
	epoch    int64
	life     context.Context // of the workers
	end      context.CancelFunc
	master   master
	accepted map[string]int64 // invocation ids answered OK, with their deadlines
	pruneAt  int              // size of accepted
}

// master is what the heartbeats have told.
type master struct {
	known   bool
	cluster int32
	token   string
	epoch   int64
	address string // of the report service
}

func newProcess(base context.Context, epoch int64) process {
	life, end := context.WithCancel(base)
	return process{epoch: epoch, life: life, end: end, accepted: map[string]int64{}}
}

// remember notes an invocation until long after its deadline. By then a repetition is refused as too late.
func (p *process) remember(d *backend.TLanceIndexJobDispatch, now time.Time) {
	const clockStep = time.Hour // that the clock may go back
	if len(p.accepted) >= p.pruneAt {
		maps.DeleteFunc(p.accepted, func(_ string, deadline int64) bool { return deadline < now.Add(-clockStep).UnixMilli() })
		p.pruneAt = 2 * len(p.accepted)
	}
	p.accepted[d.InvocationID] = d.DeadlineMs
}

// service answers both services' calls.
type service struct{ endpoint *Endpoint }

var (
	_ backend.BackendService   = service{}
	_ backend.HeartbeatService = service{}
)

func status(code shared.TStatusCode, texts ...string) *shared.TStatus {
	return &shared.TStatus{StatusCode: code, ErrorMsgs: texts}
}

// Deny has heartbeats and jobs refused while the masters deny this process its registration. They are then meant for
// an earlier worker at the same address.
func (e *Endpoint) Deny(denied bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.denied = denied
}

func denial() *shared.TStatus {
	return status(shared.TStatusCode_NOT_AUTHORIZED, "the masters refused the credential of the worker at this address; see its log")
}

var errNoArgument = errors.New("the call has no argument")

// Heartbeat answers a master's heartbeat.
func (v service) Heartbeat(_ context.Context, m *backend.TMasterInfo) (*backend.THeartbeatResult_, error) {
	if m == nil || m.NetworkAddress == nil {
		return nil, errNoArgument
	}
	e := v.endpoint
	e.mu.Lock()
	epoch, answer := e.state.epoch, e.state.master.hear(m)
	if e.denied {
		answer = denial()
	}
	e.mu.Unlock()
	info := &backend.TBackendInfo{BePort: portOf(e.Addr()), BeStartTime: &epoch}
	if e.cfg.Version != "" {
		info.Version = &e.cfg.Version
	}
	if answer.StatusCode == shared.TStatusCode_OK {
		e.cfg.Heard(m, info)
	}
	return &backend.THeartbeatResult_{Status: answer, BackendInfo: info}, nil
}

// hear takes in what a heartbeat says, or says why not.
func (k *master) hear(m *backend.TMasterInfo) *shared.TStatus {
	address := net.JoinHostPort(m.NetworkAddress.Hostname, strconv.Itoa(int(m.NetworkAddress.Port)))
	switch {
	case m.ClusterID <= 0:
		return status(shared.TStatusCode_INVALID_ARGUMENT, fmt.Sprintf("cluster id %d is not positive", m.ClusterID))
	case !k.known:
	case m.ClusterID != k.cluster:
		return status(shared.TStatusCode_INVALID_ARGUMENT,
			fmt.Sprintf("this backend serves cluster %d, not %d; restart it to move it", k.cluster, m.ClusterID))
	case subtle.ConstantTimeCompare([]byte(m.GetToken()), []byte(k.token)) != 1:
		return status(shared.TStatusCode_NOT_AUTHORIZED, "the token has changed; restart this backend to accept another")
	case address != k.address && m.Epoch <= k.epoch:
		return status(shared.TStatusCode_INVALID_ARGUMENT,
			fmt.Sprintf("another master at epoch %d, not above %d, is refused", m.Epoch, k.epoch))
	}
	*k = master{known: true, cluster: m.ClusterID, token: m.GetToken(), epoch: max(m.Epoch, k.epoch), address: address}
	return status(shared.TStatusCode_OK)
}

// SubmitLanceIndexJob makes the checks and leaves the rest to the behaviour.
func (v service) SubmitLanceIndexJob(ctx context.Context, d *backend.TLanceIndexJobDispatch) (*shared.TStatus, error) {
	if d == nil {
		return nil, errNoArgument
	}
	e := v.endpoint
	e.activity.begin()
	defer e.activity.end()
	life, refused := e.check(d)
	if refused != nil {
		e.cfg.Logger.Info("refused a dispatch", "job", d.JobID, "status", refused.StatusCode.String())
		return refused, nil
	}
	if life == nil {
		return status(shared.TStatusCode_OK), nil // a repetition of what runs already
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(life, cancel)()
	answer, work, err := e.cfg.Behaviour.Dispatched(ctx, d)
	if err != nil {
		e.cfg.Logger.Info("did not answer a dispatch", "job", d.JobID, "reason", err.Error())
		return nil, err
	}
	e.cfg.Logger.Info("answered a dispatch", "job", d.JobID, "status", answer.StatusCode.String())
	if answer.StatusCode == shared.TStatusCode_OK {
		e.accept(life, d, work)
	}
	return answer, nil
}

// check makes the checks that every backend makes. It returns the life of the process that takes the dispatch, and
// neither that nor a status for a repetition.
func (e *Endpoint) check(d *backend.TLanceIndexJobDispatch) (context.Context, *shared.TStatus) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch now := e.cfg.Now().UnixMilli(); {
	case e.denied:
		return nil, denial()
	case !e.state.master.known:
		return nil, status(shared.TStatusCode_CANCELLED, "no master has sent a heartbeat to this backend yet; nothing was run")
	case d.BeProcessEpoch != e.state.epoch:
		return nil, status(shared.TStatusCode_ABORTED,
			fmt.Sprintf("the dispatch is for the process started at %d, this one started at %d; nothing was run", d.BeProcessEpoch, e.state.epoch))
	case d.DeadlineMs <= now:
		return nil, status(shared.TStatusCode_TIMEOUT,
			fmt.Sprintf("the deadline passed %s ago; nothing was run", time.Duration(now-d.DeadlineMs)*time.Millisecond))
	case e.state.accepted[d.InvocationID] != 0:
		return nil, nil
	}
	return e.state.life, nil
}

// accept notes an invocation that runs, and starts its work.
func (e *Endpoint) accept(life context.Context, d *backend.TLanceIndexJobDispatch, work Work) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.state.life != life || life.Err() != nil || e.state.accepted[d.InvocationID] != 0 {
		return // restarted or stopped since
	}
	e.state.remember(d, e.cfg.Now())
	if work != nil {
		e.activity.begin()
		e.running.Go(func() {
			defer e.activity.end()
			work(life, e)
		})
	}
}
