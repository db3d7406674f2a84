package release

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/transition"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
)

// State reads what has been applied on this node. Job also finds jobs that are not
// open; it returns nil for one that does not exist.
type State interface {
	Read(show func(*job.Live))
	Job(id job.ID) (*job.Record, error)
}

// Journal proposes commands. Its error is a *refuse.Refusal, wraps job.ErrNotAppended,
// or is ambiguous.
type Journal interface {
	Propose(ctx context.Context, c job.Command) (job.Answer, error)
}

// Refresher makes one attempt at refreshing a job's table, within a bound of its own
// and the context's. Its error carries no secret.
type Refresher func(ctx context.Context, catalog *catalog.Catalog, rec *job.Record) error

// Config is what a Service needs; all but the logger.
type Config struct {
	State   State
	Journal Journal
	Open    tables.Opener
	Refresh Refresher
	// Sending tells whether this process may still be writing the job's call. The
	// setting that bounds it may have been lowered since.
	Sending func(job.ID) bool
	Now     func() time.Time // the wall clock, with the monotonic one
	// WallOffset is how far the cluster's time is ahead of Now's; nil: not at all.
	WallOffset func() time.Duration
	// ClockAgrees reports whether the wall clock agrees with a majority of the masters. While it does not, times that
	// another master wrote are ignored.
	ClockAgrees func() bool
	Logger      *slog.Logger
}

const (
	// readTime bounds the reading of the manifest.
	readTime = 15 * time.Second
	// journalTime is what is kept of the request's time for the journal.
	journalTime = 5 * time.Second
)

// Service force releases jobs. It is safe for concurrent use.
type Service struct {
	cfg   Config
	times sendTimes
}

// New returns a Service.
func New(cfg Config) *Service {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	return &Service{cfg: cfg, times: sendTimes{byJob: make(map[job.ID]moment)}}
}

// TermBegan must be called when this process leads a new term and has applied all that was journaled before. several
// says that there are other masters, one of which may have led until then.
func (s *Service) TermBegan(several bool) { s.times.began(s.cfg.Now(), several) }

// Applied is told of each command that this process has journaled. It does not
// block.
func (s *Service) Applied(c job.Change) {
	if len(c.Jobs) == 0 {
		return
	}
	s.times.applied(c.Jobs, s.cfg.Now())
	s.cfg.State.Read(func(live *job.Live) {
		s.times.prune(func(id job.ID) bool {
			rec := live.Job(id)
			return rec != nil && rec.HoldsFence()
		})
	})
}

// ForceRelease releases what an UNKNOWN job holds. The caller has made sure that
// what State shows is current. expected is the revision that the operator saw, nil
// for any. The error is like the journal's; any but an ambiguous one says that
// nothing was released.
func (s *Service) ForceRelease(ctx context.Context, actor string, id job.ID, expected *job.Revision, note string) (*job.Record, error) {
	rec, err := s.cfg.State.Job(id)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", job.ErrNotAppended, err)
	case rec == nil:
		return nil, &refuse.Refusal{
			Code: refuse.CodeNotFound, Message: fmt.Sprintf("there is no job %d", id),
			Step: remedy.Run("a job that ended long ago may have been removed; list the jobs with", remedy.Lancemaster("job", "list")),
		}
	case rec.ForceRelease != nil:
		return rec, nil
	}
	if err := s.check(rec, expected, note); err != nil {
		return nil, err
	}
	if err := s.verify(ctx, rec); err != nil {
		return nil, err
	}
	head := job.Header{At: times.Millis(s.cfg.Now().Add(s.wallOffset()).UnixMilli()), Actor: actor}
	if rec.Orphaned() { // it ends as at its deadline, unless a report gets in first
		ended, err := s.cfg.Journal.Propose(ctx, job.Complete{
			Header: head, Identity: rec.Identity(), Code: job.CodeNoTrustedResult, Proof: job.ProofNone,
			Message: "its backend's process is gone without a report, and its deadline was not awaited",
		})
		if err != nil {
			return nil, err
		}
		rec = ended.Job
	}
	answer, err := s.cfg.Journal.Propose(ctx, job.ForceRelease{Header: head, Job: id, Expected: rec.Revision, Note: note, Warning: transition.ForceReleaseWarning})
	if err != nil {
		return nil, err
	}
	return answer.Job, nil
}

// check makes the checks that cost nothing.
func (s *Service) check(rec *job.Record, expected *job.Revision, note string) error {
	if refusal := transition.Releasable(rec); refusal != nil && !rec.Orphaned() {
		if rec.State == job.StateRunning && !rec.Dispatch.Settles {
			refusal.Step = remedy.Run("its backend may be at work; see what to do if it is not", rec.ID.Command("explain"))
		}
		return refusal
	}
	switch {
	case expected != nil && *expected != rec.Revision:
		return &refuse.Refusal{
			Code:    refuse.CodeRevisionMismatch,
			Message: fmt.Sprintf("job %d was not force released: it is at revision %d, not %d", rec.ID, rec.Revision, *expected),
			Step:    remedy.Do("look at what it is now, and ask again if it still is what you want"),
		}
	case strings.TrimSpace(note) == "":
		return invalidNote("is empty")
	case len(note) > safetext.MaxNote:
		return invalidNote(fmt.Sprintf("has %d bytes; at most %d are kept", len(note), safetext.MaxNote))
	}
	if wait := s.tooEarly(rec); wait > 0 {
		wait = wait.Truncate(time.Second) + time.Second
		return &refuse.Refusal{
			Code: refuse.CodeTooEarly,
			Message: fmt.Sprintf("job %d was not force released: the master that sent it may still have been writing; %s are left of the time that this can take",
				rec.ID, times.FormatDuration(wait)),
			Step: remedy.Do("ask again in " + times.FormatDuration(wait)),
		}
	}
	return nil
}

func invalidNote(why string) error {
	return &refuse.Refusal{
		Code: refuse.CodeInvalid, Message: "the note " + why,
		Step: remedy.Do("give a note of 1 to 1024 bytes: why the job's worker is known to be gone"),
	}
}

// Wait is how long a master may still write to a backend after a job became RUNNING or was quarantined.
func Wait(s settings.Settings) time.Duration { return settings.MaxSendWindow + s.RPCTimeout }

func (s *Service) wallOffset() time.Duration {
	if s.cfg.WallOffset == nil {
		return 0
	}
	return s.cfg.WallOffset()
}

// tooEarly returns how long the operator must still wait before releasing the job.
func (s *Service) tooEarly(rec *job.Record) time.Duration {
	var wait time.Duration
	s.cfg.State.Read(func(live *job.Live) { wait = Wait(live.Settings()) })
	left := max(wait-s.times.since(rec, s.cfg.Now(), s.wallOffset(), s.cfg.ClockAgrees()), 0)
	if s.cfg.Sending(rec.ID) {
		left = max(left, time.Second)
	}
	return left
}

// ReleasableIn returns how long it takes until the job can be force released, as far as this master knows. It is for
// explanations.
func (s *Service) ReleasableIn(rec *job.Record) time.Duration { return s.tooEarly(rec) }

// verify reads the dataset and refreshes the catalog, where they can be.
func (s *Service) verify(ctx context.Context, rec *job.Record) error {
	var catalog *catalog.Catalog
	s.cfg.State.Read(func(live *job.Live) { catalog = live.Catalog(rec.Target.Catalog) })
	if catalog == nil {
		s.cfg.Logger.Warn("a job is force released without reading its table: its catalog is gone",
			"job", rec.ID, "catalog", rec.Target.Catalog)
		return nil
	}
	ctx, cancel := withReserve(ctx)
	defer cancel()
	if uri.Scheme(rec.Target.Locator) == "file" {
		if err := s.read(ctx, rec); err != nil {
			return err
		}
	}
	began := s.cfg.Now()
	err := s.cfg.Refresh(ctx, catalog, rec)
	if err == nil {
		return nil
	}
	reason, next := safetext.SanitizeMessage(err.Error()), "see to it that the refresher works"
	if deadline, ok := ctx.Deadline(); ok && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		// The catalog may allow its refresher more than a request has.
		had := times.FormatDuration(max(deadline.Sub(began), 0).Round(time.Millisecond))
		reason = fmt.Sprintf("it was not done within the %s that a force release had for it, whatever the catalog allows", had)
		next = "see to it that the refresher is done in that time"
	}
	return &refuse.Refusal{
		Code:    refuse.CodeRefreshFailed,
		Message: fmt.Sprintf("job %d was not force released: the refresher of catalog %q failed: %s", rec.ID, catalog.Name, reason),
		Step:    remedy.Do(next + ", or change the catalog's refresher, and ask again"),
	}
}

// withReserve ends what comes before the journal a little before the request, so
// that the journal still has its time.
func withReserve(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, bounded := ctx.Deadline()
	if !bounded {
		return context.WithCancel(ctx)
	}
	return context.WithDeadline(ctx, deadline.Add(-journalTime))
}

// read reads the dataset's newest manifest. That there is none is an answer.
func (s *Service) read(ctx context.Context, rec *job.Record) error {
	ctx, cancel := context.WithTimeout(ctx, readTime)
	defer cancel()
	_, err := s.cfg.Open(ctx, rec.Target)
	code := lance.CodeOf(err)
	if err == nil || code == lance.DatasetMissing {
		return nil
	}
	refusal := &refuse.Refusal{
		Code:    refuse.CodeDatasetUnreadable,
		Message: fmt.Sprintf("job %d was not force released: its table cannot be read: %v", rec.ID, err),
		Step:    remedy.Do("make sure that the leader can read the table, or that it is verifiably gone, and ask again"),
	}
	switch {
	case code == lance.ManifestDamaged:
		refusal.Code = refuse.CodeDatasetDamaged
		refusal.Step = remedy.Do("repair or restore the table, or move it away, and ask again")
	case errors.Is(err, ctx.Err()) && ctx.Err() != nil:
		refusal.Message = fmt.Sprintf("job %d was not force released: its table could not be read in time", rec.ID)
	}
	return refusal
}
