package admission

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/transition"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/leader/filters"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
)

// Journal proposes commands. Its error is a *refuse.Refusal, wraps
// job.ErrNotAppended, or is ambiguous.
type Journal interface {
	Propose(ctx context.Context, c job.Command) (job.Answer, error)
}

// State is what admission reads of the replicated state.
type State interface {
	Read(func(*job.Live))
	Job(job.ID) (*job.Record, error)
	Request(creator, requestID string) (job.ID, bool, error)
	TableRecord(job.TableKey) (*job.TableRecord, error)
	AppliedChanged() <-chan struct{}
}

// Tables reads tables, as package tables does.
type Tables interface {
	Find(ctx context.Context, table, in string) (tables.Found, error)
	Open(context.Context, job.Target) (*lance.Dataset, error)
	Examine(context.Context, job.Target) (*lance.Dataset, error)
	Missing(context.Context, job.Target) (inspect.Loss, error)
	History(context.Context, job.Target) (inspect.History, error)
	Marks(context.Context, job.Target) ([]job.AuthorMark, error)
	FindCopy(ctx context.Context, table job.Target, backup string) (string, error)
	CheckUnmanaged(context.Context, job.Target) error
}

// Clones knows which tables use files of others, as package spare does.
type Clones interface {
	CheckCommit(ctx context.Context, table job.Target, replaces bool) error
}

// Service admits index jobs. It keeps no state of its own but its metrics.
type Service struct {
	// StoredWidth and JobMemory, if set, make estimates more exact; see estimate.Setting.
	StoredWidth func(ctx context.Context, table job.Target, column string) float64
	JobMemory   func(job.BackendID) int64
	// Filters keeps those of the admitted jobs for the dispatcher.
	Filters *filters.Vault

	state   State
	journal Journal
	tables  Tables
	clones  Clones
	now     func() time.Time
	members func() int
	current func(context.Context) error
	metrics *metrics
}

// New returns a Service. members counts the members of the Raft configuration, on which local datasets depend. current
// returns once the state shows all that was acknowledged before.
func New(
	state State, journal Journal, tables Tables, clones Clones, now func() time.Time, members func() int, current func(context.Context) error,
) *Service {
	return &Service{state: state, journal: journal, tables: tables, clones: clones, now: now, members: members, current: current, metrics: newMetrics()}
}

// answer is Submit, not counted.
func (s *Service) answer(ctx context.Context, r request) (intake.SubmissionOutcome, error) {
	sub := r.sub
	hash := intake.RequestHash(sub)
	if out, err := Known(s.state, sub); out.Job != nil || err != nil {
		return out, err
	}
	if plansReclaim(sub) {
		s = s.readingOnce()
	}
	out, err := s.submit(ctx, r, hash)
	refusal, refused := refuse.As(err)
	if refused && s.makeWay(ctx, sub, job.ID(refusal.Holder)) {
		out, err = s.submit(ctx, r, hash)
		_, refused = refuse.As(err)
	}
	if !refused && (err != nil || out.Kind != intake.SubmissionNoop && (out.Kind != intake.SubmissionSkipped || sub.DryRun)) {
		return out, err
	}
	// A leader that was replaced may refuse by what was true before. So a refusal counts only in the current state.
	if err := s.current(ctx); err != nil {
		return intake.SubmissionOutcome{}, fmt.Errorf("%w: %w", job.ErrNotAppended, err)
	}
	// The request's own first attempt may be the cause of this answer. It was still running above, and may have taken the
	// fence or made the index since.
	if out, err := Known(s.state, sub); out.Job != nil || err != nil {
		return out, err
	}
	if refused {
		return s.submit(ctx, r, hash)
	}
	return out, nil
}

// wayTime bounds the wait for upkeep to make way.
const wayTime = 10 * time.Second

// makeWay cancels upkeep that is in the way of a person, and waits until the way is free. What it has done stays, and it is
// tried again later. Builds are not cancelled, as their work would be lost.
func (s *Service) makeWay(ctx context.Context, sub intake.Submission, holder job.ID) bool {
	if holder == 0 || sub.DryRun || sub.Actor == job.ActorSystem {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, wayTime)
	defer cancel()
	for asked := false; ; {
		changed := s.state.AppliedChanged() // before the look, or a change in between goes unseen
		rec, err := s.state.Job(holder)
		switch {
		case err != nil:
			return false
		case rec == nil || !rec.HoldsFence():
			return true
		case !makesWay(rec):
			return false
		}
		if !asked && !rec.State.Terminal() {
			_, err := s.journal.Propose(ctx, job.Cancel{
				Header: job.Header{At: times.Millis(s.now().UnixMilli()), Actor: job.ActorSystem}, Job: rec.ID, Expected: rec.Revision, Note: "preempted by a job of " + sub.Actor,
			})
			asked = err == nil
			if err != nil && !refuse.Is(err, refuse.CodeRevisionMismatch) {
				return false
			}
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

func makesWay(holder *job.Record) bool {
	return holder.Creator == job.ActorSystem && holder.Spec.Mutation.Upkeep()
}

// Locked returns the lock that a submission would meet, if the state alone tells it. It reads no table, and so it can miss one.
func Locked(l *job.Live, sub intake.Submission) (lock *refuse.Refusal) {
	target, unknown := job.FindTable(l, sub.Table, sub.Catalog)
	target.IndexName = sub.IndexName
	target.IndexKey = job.FenceName(sub.Mutation, sub.IndexName)
	if unknown == nil && !sub.DryRun && sub.Mutation.Upkeep() {
		lock = transition.CheckFence(l, target)
	}
	if lock == nil || makesWay(l.Job(job.ID(lock.Holder))) {
		return nil
	}
	return lock
}

// submit is answer for a request that was not known a moment ago.
func (s *Service) submit(ctx context.Context, r request, hash job.Hash) (intake.SubmissionOutcome, error) {
	sub, p := r.sub, &plan{request: r}
	now := s.now()
	var gate *refuse.Refusal
	s.state.Read(func(l *job.Live) {
		p.settings, gate = l.Settings(), transition.CheckGate(l)
		p.rules = job.RulebookAt(l, now)
		p.deletionPause = l.Cluster().DeletionPause
		backends := l.Backends()
		p.workers = len(backends) == 0 || slices.ContainsFunc(backends, func(b *job.Backend) bool { return b.Worker })
		p.onlyOthers = !p.workers
	})
	if gate != nil && !sub.DryRun {
		return intake.SubmissionOutcome{}, gate
	}
	noop, err := s.prepare(ctx, p)
	if refusal, refused := refuse.As(err); refused && sub.FitTable && refusal.Code == refuse.CodeIndexMissing {
		return intake.SubmissionOutcome{Kind: intake.SubmissionSkipped, Detail: refusal.Message}, nil
	}
	if refusal, refused := refuse.As(err); refused {
		refusal.Step = refusal.For(hint.TableArgs(sub.Table, sub.Catalog)...)
	}
	if err != nil {
		return intake.SubmissionOutcome{}, err
	}
	if p.skip.Code != "" {
		return intake.SubmissionOutcome{Kind: intake.SubmissionSkipped, Detail: p.skip.Line(), Reclaim: s.planReclaim(ctx, p)}, nil
	}
	if noop != "" {
		return intake.SubmissionOutcome{Kind: intake.SubmissionNoop, Detail: noop}, nil
	}
	if refusal := p.takeMandate(); refusal != nil {
		return intake.SubmissionOutcome{}, refusal
	}
	p.spec.Asked = p.spec.Destructive() && p.isAsked()
	p.detail = cmp.Or(p.detail, keptLonger(sub, p.spec))
	limits := s.limits(p)
	if sub.DryRun {
		out := p.dryRun(append(limits, gate), s.now())
		out.Estimate = s.estimate(ctx, p)
		out.Reclaim = s.planReclaim(ctx, p)
		return out, nil
	}
	for _, refusal := range limits {
		if refusal != nil {
			return intake.SubmissionOutcome{}, refusal
		}
	}
	var random [16]byte
	_, _ = rand.Read(random[:]) // never fails
	p.spec.UUID = job.UUID(random)
	s.Filters.Keep(p.spec.UUID, sub.Where)
	admit := p.admit(hash, s.now())
	answer, err := s.journal.Propose(ctx, admit)
	if err != nil {
		return intake.SubmissionOutcome{}, err
	}
	kind := intake.SubmissionAdmitted
	if answer.Existing {
		kind = intake.SubmissionExisting
	}
	return intake.SubmissionOutcome{Kind: kind, Job: answer.Job, Detail: p.detail, Notices: p.notices}, nil
}

// Known answers a repeated request id without looking at anything else. So a retry is answered even if the gate has
// closed or the dataset has changed. The outcome has no job if the id is new.
func Known(state State, sub intake.Submission) (out intake.SubmissionOutcome, _ error) {
	if sub.RequestID == "" {
		return out, nil
	}
	id, ok, err := state.Request(sub.Actor, sub.RequestID)
	var rec *job.Record // stays nil if it is removed between the two reads
	if ok {
		rec, err = state.Job(id)
	}
	switch {
	case err != nil || rec == nil:
		return out, err
	case rec.RequestHash != intake.RequestHash(sub):
		return out, transition.RequestConflict(rec)
	}
	return intake.SubmissionOutcome{Kind: intake.SubmissionExisting, Job: rec, Detail: keptLonger(sub, rec.Spec)}, nil
}

// request is a submission, with the job that it repeats if it is a retry.
type request struct {
	sub     intake.Submission
	retries *job.Record
}

// plan is a submission on its way to becoming an Admit.
type plan struct {
	request
	settings      settings.Settings
	workers       bool // there are some, or the job waits for the first; they build more than every backend does
	onlyOthers    bool // backends are registered, and none is a worker
	deletionPause job.DeletionPause
	target        job.Target
	given         job.Target // the table as the caller has spelled it, if that is another locator
	aside         string     // why rules leave the table alone
	protection    *rule.Rule // that binds the caller; nil: none does
	spec          job.Spec
	snapshot      job.Snapshot
	column        indextype.Column // of a build
	choices       []indextype.Type // that a worker can build if it has the choice
	detail        string           // what the caller may not expect
	notices       reason.Notices   // what applications will notice

	skip   reason.Reason  // why a request with FitTable leaves the table out
	engine readers.Engine // that writes the table, if one is known to

	// For its mandate.
	rules       job.Rulebook // before any check
	found       tables.Found
	autoCleanup bool
}

// prepare makes the checks between the gate and the limits. A non-empty noop
// says why there is nothing to do.
func (s *Service) prepare(ctx context.Context, p *plan) (noop string, err error) {
	find := func(p *plan) error { return s.findTable(ctx, p) }
	fit := func(p *plan) error { return s.fitTable(ctx, p) }
	for _, step := range []func(*plan) error{checkAccess, checkRequest, s.takeUndone, checkGoal, checkQueries, find, fit, s.keepProtections, s.checkLocal} {
		if err := step(p); err != nil || p.skip.Code != "" {
			return "", err
		}
	}
	if err := s.takeCopy(ctx, p); err != nil {
		return "", err
	}
	return s.takeSnapshot(ctx, p)
}

// limits makes the checks that only delay a job: a hold on deletions, fence and quotas.
func (s *Service) limits(p *plan) []*refuse.Refusal {
	var out []*refuse.Refusal
	s.state.Read(func(l *job.Live) {
		out = append(out, p.deletionPause.Check(p.sub.Actor, p.spec), transition.CheckFence(l, p.target), transition.CheckQuotas(l, p.sub.Actor, p.target))
		for _, other := range p.otherSpellings(l) {
			other.IndexName, other.IndexKey = p.target.IndexName, p.target.IndexKey
			out = append(out, transition.CheckFence(l, other))
		}
	})
	return out
}

func (p *plan) admit(hash job.Hash, now time.Time) job.Admit {
	a := job.Admit{
		Header:    job.Header{At: times.Millis(now.UnixMilli()), Actor: p.sub.Actor},
		RequestID: p.sub.RequestID,
		Target:    p.target,
		Spec:      p.spec,
		Snapshot:  p.snapshot,
	}
	if a.RequestID != "" {
		a.RequestHash = hash
	}
	return a
}

func (p *plan) dryRun(refusals []*refuse.Refusal, now time.Time) intake.SubmissionOutcome {
	at := times.Millis(now.UnixMilli())
	out := intake.SubmissionOutcome{Kind: intake.SubmissionDryRun, Detail: p.detail, Notices: p.notices, Job: &job.Record{
		Creator: p.sub.Actor, RequestID: p.sub.RequestID, CreatedAt: at, UpdatedAt: at,
		Target: p.target, Spec: p.spec, Snapshot: p.snapshot,
		State: job.StatePending, Refresh: job.Refresh{State: job.RefreshNotRequired},
		LateRefresh: job.Refresh{State: job.RefreshNotRequired},
	}}
	for _, r := range refusals {
		if r != nil {
			out.Advice = append(out.Advice, intake.Advice{Code: r.Code, Message: r.Error()})
		}
	}
	return out
}
