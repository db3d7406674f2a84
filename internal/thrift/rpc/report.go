package rpc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
)

// The kinds of reports.
const (
	kindResult      = "result"
	kindTermination = "termination"
)

// fate is what became of a report: the label of its metric.
type fate string

// The fates. All but unavailable are answered OK.
const (
	fateApplied         fate = "applied"
	fateLate            fate = "late"            // kept as evidence of an UNKNOWN job
	fateStale           fate = "stale"           // of another dispatch, or of a job that is settled or gone
	fateMalformed       fate = "malformed"       //
	fateDuplicate       fate = "duplicate"       //
	fateUnauthenticated fate = "unauthenticated" //
	fateForwarded       fate = "forwarded"       // the leader decided
	fateUnavailable     fate = "unavailable"     // the call failed: the backend will try again
)

var fates = []fate{
	fateApplied, fateLate, fateStale, fateMalformed, fateDuplicate, fateUnauthenticated, fateForwarded, fateUnavailable,
}

// leaderWait is how long a report waits for a leader.
const leaderWait = 10 * time.Second

// ReportConfig is what the report service stands on.
type ReportConfig struct {
	Journal    Journal
	State      State
	Leadership Leadership
	Latches    LatchCloser
	// Lent searches for the clones of a table whose cleanup has retired versions.
	Lent func(context.Context, *job.Record, job.Retired) job.Lent
	// Renew has a table's catalog vend a new key.
	Renew func(context.Context, job.Target) (storage.Options, error)
	// PauseDeletionsIfBehind stops the jobs that delete if a table shows that the journal is behind; nil: no table is read.
	PauseDeletionsIfBehind func(context.Context, job.Target) error
	// Forward hands a report to the leader, once. The error wraps ErrUnsent where it certainly did not arrive.
	Forward    func(ctx context.Context, leader string, r Report) (Verdict, error)
	Now        func() time.Time
	Logger     *slog.Logger
	Metrics    *Metrics
	LeaderWait time.Duration // how long to wait for a leader; default 10 s
}

// Reports serves the report service.
type Reports struct {
	cfg ReportConfig
	// drops bounds the lines about dropped reports; silenced counts those without one.
	drops    *rate.Limiter
	silenced atomic.Int64
}

// Lines about dropped reports: so many at once, and then so many each second.
const (
	dropBurst  = 50
	dropPerSec = 2
)

var _ report.ReportService = (*Reports)(nil)

// NewReports makes the handler of the report service.
func NewReports(cfg ReportConfig) *Reports {
	if cfg.LeaderWait <= 0 {
		cfg.LeaderWait = leaderWait
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	return &Reports{cfg: cfg, drops: rate.NewLimiter(dropPerSec, dropBurst)}
}

// ErrUnsent says that a report certainly did not reach the leader.
var ErrUnsent = errors.New("the leader was not reached")

// What a backend is told when its call fails. It reads none of it; people do.
var (
	errNoArgument  = errors.New("the call has no argument")
	errNoLeader    = errors.New("this master does not lead and no leader is known; send the report again")
	errNotRecorded = errors.New("the report was not recorded; send it again")
	errStopping    = errors.New("this master is stopping; send the report again")
)

// ReportLanceIndexJobResult_ takes the outcome of an invocation.
//
//nolint:revive // the name is the generated interface's
func (s *Reports) ReportLanceIndexJobResult_(ctx context.Context, r *report.TLanceIndexJobReport) (*shared.TStatus, error) {
	if r == nil {
		return nil, errNoArgument
	}
	return s.serve(ctx, kindResult, resultReport(r))
}

// ReportLanceIndexJobTermination takes the proof that a worker is gone.
func (s *Reports) ReportLanceIndexJobTermination(ctx context.Context, r *report.TLanceIndexJobTerminationReport) (*shared.TStatus, error) {
	if r == nil {
		return nil, errNoArgument
	}
	return s.serve(ctx, kindTermination, terminationReport(r))
}

// serve counts a call and answers it.
func (s *Reports) serve(ctx context.Context, kind string, r Report) (*shared.TStatus, error) {
	began := s.cfg.Now()
	v, forwarded, err := s.handle(ctx, r, true)
	took := s.cfg.Now().Sub(began)
	s.cfg.Metrics.reportSeconds.WithLabelValues(kind).Observe(took.Seconds())
	fate, code := v.Fate, "OK"
	switch {
	case err != nil:
		fate, code = fateUnavailable, refuse.CodeUnavailable.String()
	case forwarded:
		fate = fateForwarded
	default:
		s.log(ctx, kind, v)
	}
	s.cfg.Metrics.reports.WithLabelValues(kind, string(fate)).Inc()
	s.cfg.Metrics.served(methodOf[kind], code, took)
	if err != nil {
		return nil, err
	}
	return v.status(), nil
}

// Forwarded serves a report that another master has passed on. It is never passed on again.
func (s *Reports) Forwarded(ctx context.Context, r Report) (Verdict, error) {
	v, _, err := s.handle(ctx, r, false)
	return v, err
}

// mayLog reports whether one more dropped report may be logged. Otherwise whoever can connect could fill the disk. The
// metric counts them all.
func (s *Reports) mayLog(ctx context.Context) bool {
	if !s.drops.Allow() {
		s.silenced.Add(1)
		return false
	}
	if n := s.silenced.Swap(0); n > 0 {
		s.cfg.Logger.WarnContext(ctx, "more reports were dropped than are logged one by one", "not_logged", n)
	}
	return true
}

// log says what became of a report. Nothing a report carries goes into the log but its job's number.
func (s *Reports) log(ctx context.Context, kind string, v Verdict) {
	level := slog.LevelInfo
	if v.dropped() {
		level = slog.LevelWarn
		if !s.mayLog(ctx) {
			return
		}
	}
	s.cfg.Logger.Log(ctx, level, "report from a backend", "kind", kind, "fate", string(v.Fate), "job", int64(v.Job),
		"detail", v.Detail, "peer", thriftnet.Peer(ctx))
}

// handle finds who decides and, where that is this node, decides.
func (s *Reports) handle(ctx context.Context, r Report, mayForward bool) (v Verdict, forwarded bool, err error) {
	if why := r.malformed(); why != "" {
		return Verdict{Fate: fateMalformed, Job: r.ID.Job, Detail: why}, false, nil
	}
	if v, forged := s.forged(r); forged {
		return v, false, nil
	}
	waiting, end := untilDraining(ctx, s.cfg.LeaderWait)
	defer end()
	for pause := leadPause; ; pause = min(2*pause, maxLeadPause) {
		leader, err := s.lead(waiting)
		switch {
		case err == nil && leader == "":
			v, err := s.settled(ctx, r)
			return v, false, err
		case err == nil && mayForward:
			v, err = s.cfg.Forward(ctx, leader, r)
			s.cfg.Metrics.forwarded(err)
			if err == nil {
				return v, true, nil
			}
			s.cfg.Logger.Warn("a report could not be forwarded", "job", int64(r.ID.Job), "leader", leader, "error", err.Error())
			if errors.Is(err, ErrUnsent) && rest(waiting, pause) {
				continue // it may go to the next leader
			}
			err = errNotRecorded
		case err == nil:
			err = errNoLeader
		}
		if draining(ctx) {
			err = errStopping
		}
		return Verdict{}, false, err
	}
}

// settled decides a report on the leader.
func (s *Reports) settled(ctx context.Context, r Report) (Verdict, error) {
	v, err := s.decide(ctx, r)
	if err == nil {
		return v, nil
	}
	s.cfg.Logger.Error("a report could not be recorded; its sender will try again", "job", int64(r.ID.Job), "error", err.Error())
	if draining(ctx) {
		return Verdict{}, errStopping
	}
	return Verdict{}, errNotRecorded
}

// forged drops a report without the right secret before it costs the journal anything. A dispatch's secret is set once, so
// no newer state than this node's would accept it. Of a newer dispatch this node may not know yet.
func (s *Reports) forged(r Report) (Verdict, bool) {
	if !r.HasSecret && r.Result == nil {
		return Verdict{}, false // a setting may allow it, and settings change
	}
	rec, err := s.cfg.State.Job(r.ID.Job)
	if err != nil || rec == nil || !rec.Dispatch.Dispatched() || r.ID.Revision > rec.Revision || r.authentic(rec.Dispatch) {
		return Verdict{}, false
	}
	return s.refuse(r, rec)
}

// Pauses between two looks for a leader.
const (
	leadPause    = 50 * time.Millisecond
	maxLeadPause = 500 * time.Millisecond
)

// lead waits for a leader and returns who it is. Where that is this node, the state is then no older than the report's
// arrival.
func (s *Reports) lead(ctx context.Context) (string, error) {
	for {
		leader, err := s.cfg.Leadership.WaitLeader(ctx)
		if err != nil {
			return "", errNoLeader
		}
		if leader != "" || s.cfg.Leadership.ReadBarrier(ctx) == nil {
			return leader, nil
		}
		// Lost between the two; a little later somebody leads.
		if !rest(ctx, leadPause) {
			return "", errNoLeader
		}
	}
}

// rest waits, and reports whether ctx still lasts.
func rest(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// untilDraining returns a context for a wait inside a request: it ends after d, and when the server
// begins to stop. Whoever waited calls the function.
func untilDraining(ctx context.Context, d time.Duration) (context.Context, func()) {
	waiting, cancel := context.WithTimeout(ctx, d)
	done := make(chan struct{})
	go func() {
		defer close(done)
		select {
		case <-thriftnet.Draining(ctx):
			cancel()
		case <-waiting.Done():
		}
	}()
	return waiting, func() { cancel(); <-done }
}

func draining(ctx context.Context) bool {
	select {
	case <-thriftnet.Draining(ctx):
		return true
	default:
		return false
	}
}

// Verdict is what became of a report that was decided.
type Verdict struct {
	Fate   fate      `json:"fate"`
	Job    job.ID    `json:"job"`
	Detail string    `json:"detail"`
	Lent   *job.Lent `json:"lent,omitzero"`
	Key    *Key      `json:"key,omitzero"`
}

func (v Verdict) dropped() bool { return v.Fate != fateApplied && v.Fate != fateLate }

// status is the answer: always OK, with the class of the reason where the report was dropped.
func (v Verdict) status() *shared.TStatus {
	answer := &shared.TStatus{StatusCode: shared.TStatusCode_OK}
	if v.dropped() {
		answer.ErrorMsgs = []string{fmt.Sprintf("%s: %s", v.Fate, v.Detail)}
	}
	return answer
}
