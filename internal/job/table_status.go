package job

import (
	"cmp"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

// Bounds of a table's status.
const (
	MaxIndexStatuses = 128
	MaxAppManaged    = 4
	maxBackoffs      = 64
	maxCharges       = 32
	// maxTableSamples bounds the histories of all indexes together. It leaves each the two that confirm a slowdown.
	maxTableSamples = 2 * MaxIndexStatuses
	// LongestBackoff bounds the wait after failures.
	LongestBackoff = 24 * time.Hour
	// CheckBudget is how many bytes the checks of one table may read in a day, on average.
	CheckBudget = 100_000_000_000
)

// PlannerStatus is what maintenance knows of a table beyond its manifest. It changes when a job ends (After), and when the
// planner sees a transition, such as an index that has become stale. A value that is part of a Change is immutable.
type PlannerStatus struct {
	Revision   int64            `cbor:"1,keyasint" json:"-"`
	Indexes    []IndexStatus    `cbor:"2,keyasint,omitzero" json:"indexes,omitzero"`
	Backoffs   []Backoff        `cbor:"3,keyasint,omitzero" json:"backoffs,omitzero"`
	Compaction CompactionStatus `cbor:"4,keyasint,omitzero" json:"-"`
	// Charges are what maintenance wrote, the oldest first, and OptimizeBytes is what a usual optimize writes.
	Charges       []Charge `cbor:"5,keyasint,omitzero" json:"-"`
	OptimizeBytes int64    `cbor:"6,keyasint,omitzero" json:"-"`
	// CleanedBefore is the cutoff of the last successful cleanup: it removed the versions that were replaced before.
	CleanedBefore times.Millis `cbor:"7,keyasint,omitzero" json:"-"`
	// GoneAt is since when the table is missing, or under no rule. The status outlasts that, as it may be created again.
	GoneAt times.Millis `cbor:"8,keyasint,omitzero" json:"-"`
	// ReadsPaidAt is when CheckBudget has made up for what the checks of maintenance have read.
	ReadsPaidAt times.Millis `cbor:"9,keyasint,omitzero" json:"-"`

	Integrity IntegrityStatus `cbor:"10,keyasint,omitzero" json:"-" level:"3"`
	// Vetoes are what people have undone, the oldest first. The list is replaced, never changed.
	Vetoes []Veto `cbor:"11,keyasint,omitzero" json:"-" level:"3"`

	Seen LastSeen `cbor:"12,keyasint,omitzero" json:"-" level:"4"`

	Erasure ErasureStatus `cbor:"13,keyasint,omitzero" json:"-" level:"5"`

	// RetiredAt is since when the files of retired versions wait for the second job of a cleanup.
	RetiredAt times.Millis `cbor:"14,keyasint,omitzero" json:"-" level:"6"`

	// Stranded are the bytes that only tags, branches and clones need, as last read. When they drop, a cleanup has work.
	Stranded int64 `cbor:"20,keyasint,omitzero" json:"-" level:"9"`
}

// LastSeen is what a new leader reports of a table until it has read it. Its lists are replaced, never changed.
type LastSeen struct {
	Name       string        `cbor:"1,keyasint,omitzero"` // see Target.Name
	Troubles   []reason.Code `cbor:"2,keyasint,omitzero"` // for which it needs attention
	AppManaged []string      `cbor:"3,keyasint,omitzero"` // indexes that are left to the application, so their lag does not count
}

// Equal reports whether both say the same.
func (s LastSeen) Equal(o LastSeen) bool {
	return s.Name == o.Name && slices.Equal(s.Troubles, o.Troubles) && slices.Equal(s.AppManaged, o.AppManaged)
}

// IndexStatus is that of one index. It is kept while the index exists, or a rule asks for one on its column.
type IndexStatus struct {
	Name   string   `cbor:"1,keyasint" json:"name"`
	Column string   `cbor:"2,keyasint,omitzero" json:"column,omitzero"`
	Type   string   `cbor:"3,keyasint,omitzero" json:"type,omitzero" doc:"missing: not known"`
	Set    []string `cbor:"4,keyasint,omitzero" json:"set,omitzero" doc:"its parameters, as metric=cosine; it gets them again if the table is overwritten"`

	TrainedAt   times.Millis `cbor:"5,keyasint,omitzero" json:"trained_at,omitzero" doc:"when it was built, or first seen"`
	TrainedRows int64        `cbor:"6,keyasint,omitzero" json:"trained_rows" doc:"the rows that it had then"`
	AddedRows   int64        `cbor:"7,keyasint,omitzero" json:"added_rows" doc:"the rows that optimize has added since"`
	StaleSince  times.Millis `cbor:"8,keyasint,omitzero" json:"stale_since,omitzero" doc:"since when it has unindexed rows"`
	OptimizedAt times.Millis `cbor:"9,keyasint,omitzero" json:"optimized_at,omitzero"`

	CoveredRows      int64 `cbor:"10,keyasint,omitzero" json:"-"` // at the last transition
	OptimizedVersion int64 `cbor:"11,keyasint,omitzero" json:"-"` // of the table, at the last optimize
	Futile           int32 `cbor:"12,keyasint,omitzero" json:"-"` // optimizes since it was last seen to cover anything
	Rebuilt          bool  `cbor:"13,keyasint,omitzero" json:"-"` // by maintenance, and not yet seen to be right

	Quality Quality `cbor:"14,keyasint,omitzero" json:"-"`
}

// Unoptimizable is OptimizeRuins for this index.
func (x IndexStatus) Unoptimizable() bool {
	return indextype.OptimizeRuins(indextype.Type(x.Type), indextype.PairsToProperties(x.Set)[indextype.Metric])
}

// Bypassing returns the searches that still scan beside the index, which has been there since a time.
func (x IndexStatus) Bypassing(seen *usage.Table, since, now times.Millis) (_ usage.Searches, found bool) {
	metric := indextype.PairsToProperties(x.Set)[indextype.Metric]
	if seen == nil || since == 0 || x.CoversNothing() || metric == "" && indextype.Type(x.Type) != indextype.Inverted {
		return usage.Searches{}, false
	}
	return seen.Bypassing(x.Column, metric, since, now)
}

// CoversNothing reports whether the planner last saw the index without any of its table's rows.
func (x IndexStatus) CoversNothing() bool { return x.StaleSince != 0 && x.CoveredRows == 0 }

// Cause says why a task backs off.
type Cause string

// The causes are stored by name.
const (
	CauseFailed    Cause = "failed"
	CausePermanent Cause = "permanent" // it fails or is refused until a person acts
	CauseRejected  Cause = "rejected"  // the new index failed its verification, and would again on the same rows
	CauseCancelled Cause = "cancelled"
	CausePreempted Cause = "preempted" // by a person's job; all tasks of the table wait
)

// Backoff is a task that did not succeed, and when it is tried again.
type Backoff struct {
	Mutation mutation.Kind `cbor:"1,keyasint" json:"mutation"`
	Index    string        `cbor:"2,keyasint,omitzero" json:"index,omitzero"`
	Cause    Cause         `cbor:"3,keyasint" json:"cause" enum:"failed,permanent,rejected,cancelled,preempted"`
	Message  string        `cbor:"4,keyasint,omitzero" json:"message"`
	Failures int32         `cbor:"5,keyasint,omitzero" json:"failures" doc:"in a row"`
	TriedAt  times.Millis  `cbor:"6,keyasint" json:"tried_at"`
	RetryAt  times.Millis  `cbor:"7,keyasint" json:"retry_at" doc:"a rejected build waits until its rule or much of its table has changed"`
	// Rows and AddedRows are those of the table and of the index when a build was rejected.
	Rows      int64 `cbor:"8,keyasint,omitzero" json:"-"`
	AddedRows int64 `cbor:"9,keyasint,omitzero" json:"-"`
	// Outcome is that of the last job, if its worker has named one.
	Outcome WorkerOutcome `cbor:"10,keyasint,omitzero" json:"-" level:"3"`
	// OutOfMemory says that the last job exceeded a worker's memory.
	OutOfMemory bool `cbor:"11,keyasint,omitzero" json:"-" level:"3"`
	// Code is missing below level 4; see Why.
	Code reason.Code `cbor:"12,keyasint,omitzero" json:"code,omitzero" level:"4"`
	// Parts are those of Message. nil: it has only text.
	Parts *reason.Parts `cbor:"13,keyasint,omitzero" json:"-" level:"5"`
	// Erasure tells the compaction that erases from the ordinary one.
	Erasure bool `cbor:"14,keyasint,omitzero" json:"erasure,omitzero" level:"6" doc:"the task is the compaction that erases"`
}

// BackoffFor returns an empty backoff that names a task.
func BackoffFor(m mutation.Kind, index string, o Options, level int32) Backoff {
	return Backoff{Mutation: m, Index: index, Erasure: m == mutation.Compact && o.Erase && level >= BusyLevel}
}

// Declined reports whether the task's index has not earned its place in a trial of the application's calls.
func (b Backoff) Declined() bool { return b.Cause == CauseRejected && b.Code == reason.NotWorthwhile }

// Postponed reports whether the last job has left the table alone for the sake of another writer.
func (b Backoff) Postponed() bool { return b.Cause == CauseFailed && b.Code == reason.TableBusy }

// SameTask reports whether both are about one task.
func (b Backoff) SameTask(o Backoff) bool {
	return b.Mutation == o.Mutation && b.Index == o.Index && b.Erasure == o.Erasure
}

// CompactionStatus keeps a compaction from being repeated for fragments that the last one could not improve.
type CompactionStatus struct {
	NeededSince times.Millis `cbor:"1,keyasint,omitzero"`
	Left        Fragments    `cbor:"2,keyasint,omitzero"` // by the last one
	Settled     Fragments    `cbor:"3,keyasint,omitzero"` // left by one that found nothing to do
	// Ended is how the last one ended, until the planner has counted what it left.
	Ended State `cbor:"4,keyasint,omitzero"`
	// Why is the message of the last one that found nothing to do, unless Remark has its fields. Read them with Idle.
	Why    string         `cbor:"5,keyasint,omitzero" level:"3"`
	Remark *reason.Remark `cbor:"6,keyasint,omitzero" level:"5"`
	// Busy is why the last one has left fragments to other writers, in its worker's words. Empty: it has not.
	Busy string `cbor:"7,keyasint,omitzero" level:"6"`
	// Wasted are the bytes that lost commits have left behind, the last at WastedAt, less those that are known to be gone.
	Wasted   int64        `cbor:"8,keyasint,omitzero" level:"6"`
	WastedAt times.Millis `cbor:"9,keyasint,omitzero" level:"6"`
}

// Fragments counts those that a compaction is for.
type Fragments struct {
	Small       int32 `cbor:"1,keyasint,omitzero"`
	ManyDeleted int32 `cbor:"2,keyasint,omitzero"`
}

// Charge is what the jobs of a period wrote to a table, in bytes.
type Charge struct {
	First     times.Millis `cbor:"1,keyasint"` // when the first job began
	Last      times.Millis `cbor:"2,keyasint"` // when the last one ended
	Written   int64        `cbor:"3,keyasint,omitzero"`
	Replaced  int64        `cbor:"4,keyasint,omitzero"`
	Indexed   int64        `cbor:"5,keyasint,omitzero"` // the part of Written that is from optimize
	Fragments int64        `cbor:"6,keyasint,omitzero"` // that were compacted
}

// Plus adds a later charge.
func (c Charge) Plus(o Charge) Charge {
	return Charge{
		First: cmp.Or(c.First, o.First), Last: max(c.Last, o.Last), Written: c.Written + o.Written, Replaced: c.Replaced + o.Replaced,
		Indexed: c.Indexed + o.Indexed, Fragments: c.Fragments + o.Fragments,
	}
}

// Clone returns a copy that may be changed. That of nil is empty.
func (s *PlannerStatus) Clone() *PlannerStatus {
	if s == nil {
		return &PlannerStatus{}
	}
	c := *s
	c.Indexes = slices.Clone(s.Indexes)
	c.Backoffs = slices.Clone(s.Backoffs)
	c.Charges = slices.Clone(s.Charges)
	return &c
}

// Trimmed returns the status with the longest histories shortened, so that it fits a command however many indexes it has.
func (s *PlannerStatus) Trimmed() *PlannerStatus {
	if s == nil {
		return nil
	}
	s = s.Clone()
	for most := MaxSamples - 1; s.samples() > maxTableSamples; most-- {
		for i := range s.Indexes {
			q := &s.Indexes[i].Quality
			q.History = q.History[max(len(q.History)-most, 0):]
		}
	}
	return s
}

func (s *PlannerStatus) samples() (n int) {
	for _, x := range s.Indexes {
		n += len(x.Quality.History)
	}
	return n
}

// IsMeasured reports whether any index has a measurement. The status may be nil.
func (s *PlannerStatus) IsMeasured() bool {
	return s != nil && slices.ContainsFunc(s.Indexes, func(x IndexStatus) bool { return x.Quality.Newest() != nil })
}

// Rev returns the revision, which is 0 for nil.
func (s *PlannerStatus) Rev() int64 {
	if s == nil {
		return 0
	}
	return s.Revision
}

// Index returns the status of an index, or nil.
func (s *PlannerStatus) Index(name string) *IndexStatus {
	if i := slices.IndexFunc(s.Indexes, func(x IndexStatus) bool { return x.Name == name }); i >= 0 {
		return &s.Indexes[i]
	}
	return nil
}

// Backoff returns that of a task; the zero value if it has none.
func (s *PlannerStatus) Backoff(m mutation.Kind, index string) Backoff {
	return s.backoffOf(Backoff{Mutation: m, Index: index})
}

func (s *PlannerStatus) backoffOf(task Backoff) Backoff {
	if i := slices.IndexFunc(s.Backoffs, task.SameTask); i >= 0 {
		return s.Backoffs[i]
	}
	return Backoff{}
}

// BackOff counts one more failure of a task, which then waits twice as long as the last time.
func (s *PlannerStatus) BackOff(b Backoff, now times.Millis, interval time.Duration) {
	b.Failures = s.backoffOf(b).Failures
	wait := min(interval<<min(b.Failures, 10), LongestBackoff)
	if b.Cause == CausePreempted {
		wait = time.Minute
	} else {
		b.Failures++
	}
	b.RetryAt = now + times.Millis(wait.Milliseconds())
	b.Message = safetext.Cut(b.Message, safetext.MaxMessage)
	s.clearBackoff(b)
	s.Backoffs = append(s.Backoffs[max(len(s.Backoffs)-maxBackoffs+1, 0):], b)
}

func (s *PlannerStatus) clearBackoff(task Backoff) {
	s.Backoffs = slices.DeleteFunc(s.Backoffs, task.SameTask)
}

// Next makes an edited Clone the successor of the status that it was made from. Empty lists become nil, so that equal
// statuses have one encoding.
func (s *PlannerStatus) Next() *PlannerStatus {
	s.Revision++
	s.Indexes = nilIfEmpty(s.Indexes)
	s.Backoffs = nilIfEmpty(s.Backoffs)
	s.Charges = nilIfEmpty(s.Charges)
	s.Vetoes = nilIfEmpty(s.Vetoes)
	return s
}

func nilIfEmpty[T any](list []T) []T {
	if len(list) == 0 {
		return nil
	}
	return list
}
