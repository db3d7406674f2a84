package dispatch

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// run is the dispatcher's work in one term.
type run struct {
	d         *Dispatcher
	term      uint64
	startedAt time.Time // right after the term's barrier
	log       *slog.Logger
	wake      chan struct{}

	// rounds ends with the term: no round, preparation or refresh goes on after it.
	rounds     context.Context
	stopRounds context.CancelFunc
	// sends ends a little later, so that calls under way may be answered and their ends journaled.
	sends     context.Context
	stopSends context.CancelFunc
	running   sync.WaitGroup

	// wokenAt is the first wake that no round has followed yet; nil: none. It is not under mu: a round holds mu while
	// it calls others, and they may wake it while they hold their own lock.
	wokenAt atomic.Pointer[time.Time]

	// Of the rounds' goroutine alone.
	nextSweep time.Time
	judgedBy  job.Rulebook
	permitted map[*job.Record]bool // by that

	mu         sync.Mutex
	roundEnded time.Time // of the newest round; before the first, the run's start
	stopping   bool      // no send is entered any more
	jobs       map[job.ID]*jobState
	// attempting is true while an attempt's goroutine is at work. It is false if the attempt has ended since the
	// round's look, whose record of the job may then be out of date.
	attempting   map[job.ID]bool
	reservations map[job.ID]*reservation
	// justReserved are the reservations that became slots since the round's look, which may not show them.
	justReserved []*reservation
	candidates   []candidate // the newest round's, for their memory
	tokens       bucket
	preparing    map[lane]int
	refreshes    refreshes
	refreshTurn  int64
	// unreached is when a connection to a registered backend last could not be made in
	// this term.
	unreached map[job.BackendID]time.Time
	// inherited are the jobs that held a slot when the term began, by invocation.
	// Only for them may the sweep count the old leader's longest write from the
	// term's begin.
	inherited  map[job.ID]string
	rpcTimeout time.Duration // the longest backend.rpc_timeout of the term
}

// jobState is what a term's dispatcher remembers of one open job. Guarded by
// run.mu.
type jobState struct {
	reason    wait   // why the job is not sent, as of the newest round
	failures  int    // of preparing it, in a row
	lastError string // of preparing it, or of the newest proposal about it
	notBefore time.Time
	prep      *preparation
	holdFiles *holdFiles // nil: they are yet to be read
	deadline  *deadline
	// proposeAfter holds back a sweep's proposal that failed.
	proposeAfter time.Time
	ended        string // the newest dispatch that is known to have ended
	ends         int    // how many did
	sentAt       time.Time
	needs        needs
	needsOf      *job.Record
}

func newRun(ctx context.Context, d *Dispatcher, term uint64) *run {
	r := &run{
		d: d, term: term, startedAt: time.Now(), roundEnded: time.Now(), log: d.cfg.Logger.With("term", term),
		wake: make(chan struct{}, 1),
		jobs: make(map[job.ID]*jobState), attempting: make(map[job.ID]bool), reservations: make(map[job.ID]*reservation),
		preparing: make(map[lane]int), refreshes: make(refreshes), unreached: make(map[job.BackendID]time.Time),
	}
	r.rounds, r.stopRounds = context.WithCancel(ctx)
	r.sends, r.stopSends = context.WithCancel(context.WithoutCancel(ctx))
	return r
}

func (r *run) start() {
	r.inherit()
	r.d.cfg.Sends.hurry()
	r.running.Go(r.loop)
	r.running.Go(func() {
		<-r.rounds.Done()
		r.closeLatches()
	})
}

// inherit takes down which jobs held a slot before this term sent anything.
func (r *run) inherit() {
	r.inherited = make(map[job.ID]string)
	r.d.cfg.Reader.Read(func(live *job.Live) {
		for _, rec := range live.Jobs() {
			if rec.HoldsSlot() {
				r.inherited[rec.ID] = rec.Dispatch.InvocationID
			}
		}
	})
}

// closeLatches is the end of the term for every send that was not written yet.
func (r *run) closeLatches() {
	r.mu.Lock()
	r.stopping = true
	r.mu.Unlock()
	r.d.cfg.Sends.closeAll()
}

func (r *run) stop() {
	r.closeLatches()
	r.stopRounds()
	bound := time.AfterFunc(stopTime, r.stopSends)
	r.running.Wait()
	r.settle(r.sends, true)
	bound.Stop()
	r.stopSends()
}

func (r *run) wakeUp() {
	if r.wokenAt.Load() == nil {
		r.wokenAt.CompareAndSwap(nil, new(time.Now()))
	}
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// minPause keeps a due time that a round could do nothing about from making the
// next round follow without a pause.
const minPause = 10 * time.Millisecond

// deposedPause is how often a deposed run wakes up while it waits for Stop.
const deposedPause = time.Second

// A round costs about 0.2 µs for each open job and backend, and its sweeps ten times that. Pauses in proportion keep both
// at a few percent of a core, however many events there are. Small clusters need none.
const (
	pausePerItem   = 5 * time.Microsecond
	leastPause     = time.Millisecond
	pausesPerSweep = 20
)

// pause is the least time until the next round.
func (s *state) pause() time.Duration {
	return (time.Duration(len(s.open)+len(s.backends)) * pausePerItem).Truncate(leastPause)
}

// loop runs the rounds until the term ends.
func (r *run) loop() {
	due := r.startedAt
	for r.rounds.Err() == nil {
		began := r.beginRound(due)
		next, pause := r.round()
		r.endRound(began)
		due = next
		if pause > 0 {
			r.sleep(pause, nil)
		}
		r.sleep(max(time.Until(next), minPause), r.wake)
	}
}

func (r *run) sleep(d time.Duration, wake <-chan struct{}) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-wake:
	case <-timer.C:
	case <-r.rounds.Done():
	}
}

// beginRound notes how late a round begins: it was due at a time, or earlier if it was
// asked for.
func (r *run) beginRound(due time.Time) (began time.Time) {
	began = time.Now()
	if woken := r.wokenAt.Swap(nil); woken != nil {
		due = earliest(due, *woken)
	}
	r.d.metrics.roundLag.Observe(max(began.Sub(due), 0).Seconds())
	return began
}

func (r *run) endRound(began time.Time) {
	now := time.Now()
	r.mu.Lock()
	r.roundEnded = now
	r.mu.Unlock()
	r.d.metrics.roundDuration.Observe(now.Sub(began).Seconds())
}

// round does what is due. It returns when the next round is due at the latest, and the least time until then.
func (r *run) round() (next time.Time, pause time.Duration) {
	if !r.leads() {
		return time.Now().Add(deposedPause), 0 // Stop is on its way
	}
	sweeps := !time.Now().Before(r.nextSweep)
	if sweeps {
		r.settle(r.rounds, false)
	}
	seen := r.look()
	if next = r.nextSweep; sweeps {
		next = r.sweep(seen)
		r.nextSweep = time.Now().Add(pausesPerSweep * seen.pause())
	}
	next = earliest(next, r.startRefreshes(seen))
	return earliest(next, r.startDispatches(seen)), seen.pause()
}

// sweep ends what has run out of time or lost its backend, and returns when it is due again.
func (r *run) sweep(seen *state) time.Time {
	r.forget(seen)
	r.forgetBackends(seen.backends)
	next := time.Now().Add(max(seen.settings.DispatchInterval, minPause))
	next = earliest(next, r.settleDue())
	next = earliest(next, r.sweepDeadlines(seen))
	next = earliest(next, r.sweepForbidden(seen))
	next = earliest(next, r.sweepLost(seen))
	next = earliest(next, r.sweepHopeless(seen))
	return earliest(next, r.sweepPossibleLive(seen))
}

// forget drops what is remembered of closed jobs. Of open ones it drops what belongs to a state they have left.
func (r *run) forget(s *state) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, st := range r.jobs {
		rec := find(s.open, id)
		if rec == nil {
			delete(r.jobs, id)
			continue
		}
		if !rec.Waiting() {
			st.reason, st.prep, st.notBefore, st.needsOf = wait{}, nil, time.Time{}, nil
		}
		if rec.State != job.StateRunning {
			st.deadline = nil
		}
	}
	for id, item := range r.refreshes {
		if find(s.open, id) == nil && !item.running {
			delete(r.refreshes, id)
		}
	}
	for id := range r.inherited {
		if find(s.open, id) == nil {
			delete(r.inherited, id)
		}
	}
}

// remembered returns what is remembered of a job. r.mu is held.
func (r *run) remembered(id job.ID) *jobState {
	st := r.jobs[id]
	if st == nil {
		st = &jobState{}
		r.jobs[id] = st
	}
	return st
}

// end is how a proposal ended.
type end int

const (
	applied     end = iota
	refused         // certainly not applied, and why
	notAppended     // certainly not applied
	ambiguous       // applied, or not, or not yet
)

func endOf(err error) end {
	if err == nil {
		return applied
	}
	if _, ok := refuse.As(err); ok {
		return refused
	}
	if errors.Is(err, job.ErrNotAppended) {
		return notAppended
	}
	return ambiguous
}

// propose journals one command within a bound.
func (r *run) propose(ctx context.Context, command job.Command) (job.Answer, end, error) {
	bounded, cancel := context.WithTimeout(ctx, proposeTime)
	defer cancel()
	answer, err := r.d.cfg.Proposer.Propose(bounded, command)
	return answer, endOf(err), err
}

func (r *run) header() job.Header {
	return job.Header{At: times.Millis(nowMillis(r.d.wall(time.Now()))), Actor: job.ActorSystem}
}

// leads reports whether this master still leads the run's term.
func (r *run) leads() bool {
	term, leader := r.d.cfg.Term.Term()
	return leader && term == r.term && r.rounds.Err() == nil
}
