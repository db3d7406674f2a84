package job

import (
	"fmt"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/redaction"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// ID identifies a job. It comes from a replicated counter, starts at 1 and is
// never reused.
type ID int64

// Command is a subcommand of "lancemaster job" for this job.
func (id ID) Command(verb string, flags ...string) remedy.Command {
	return remedy.Lancemaster("job", verb, fmt.Sprint(id)).With(flags...)
}

// Revision counts a job's transitions: 0 at admission, one more with each.
type Revision int64

// BackendID identifies a registered backend. It comes from a replicated counter,
// starts at 1 and is never reused.
type BackendID int64

// Hash is a SHA-256 sum.
type Hash [32]byte

// Bounds on a record.
const (
	MaxInvocationID = 256 // bytes
	MaxLateResults  = 4
	MaxEvidence     = 4 // proofs kept after the first
)

// Provider is the only provider of this contract: a dataset is a directory.
const Provider = "DIRECTORY"

// Record is everything that is stored about one job. A record is immutable once
// it is part of a Change; a transition works on a Clone.
type Record struct {
	ID          ID           `cbor:"1,keyasint" json:"job_id"`
	Creator     string       `cbor:"2,keyasint" json:"creator"`                      // the actor of the admission
	RequestID   string       `cbor:"3,keyasint,omitzero" json:"request_id,omitzero"` // empty when the caller gave none
	RequestHash Hash         `cbor:"4,keyasint,omitzero" json:"-"`                   // of the request's body as the caller sent it; zero without RequestID
	Revision    Revision     `cbor:"5,keyasint" json:"revision"`
	CreatedAt   times.Millis `cbor:"6,keyasint" json:"created_at"`
	UpdatedAt   times.Millis `cbor:"7,keyasint" json:"updated_at"`
	ResolvedAt  times.Millis `cbor:"8,keyasint,omitzero" json:"resolved_at,omitzero"` // when the fence was released
	ClosedAt    times.Millis `cbor:"9,keyasint,omitzero" json:"closed_at,omitzero"`   // when the job last stopped being open

	Target   Target   `cbor:"10,keyasint" json:"target"`
	Spec     Spec     `cbor:"11,keyasint" json:"intent"`
	Snapshot Snapshot `cbor:"12,keyasint" json:"snapshot"`
	Dispatch Dispatch `cbor:"13,keyasint,omitzero" json:"dispatch,omitzero"` // zero until RUNNING is entered

	State       State        `cbor:"14,keyasint" json:"state" doc:"after NOT_COMMITTED a build or a drop has changed no index; maintenance keeps the steps that it had committed"`
	Refresh     Refresh      `cbor:"15,keyasint" json:"refresh"`
	Result      *Result      `cbor:"16,keyasint,omitzero" json:"result,omitzero"` // nil until terminal
	LateResults []LateResult `cbor:"17,keyasint,omitzero" json:"late_results,omitzero"`
	// LateRefresh is the one best-effort refresh that a late NATIVE_OK of an
	// UNKNOWN job owes. It holds nothing. State is NOT_REQUIRED where none is owed.
	LateRefresh Refresh `cbor:"18,keyasint" json:"late_refresh"`

	QuarantinedAt times.Millis `cbor:"19,keyasint,omitzero" json:"quarantined_at,omitzero"`
	ForceRelease  *Release     `cbor:"20,keyasint,omitzero" json:"force_release,omitzero"`
	// Cancelled asks the worker of a RUNNING job to stop it.
	Cancelled   *Release `cbor:"22,keyasint,omitzero" json:"cancelled,omitzero"`
	SlotRelease *Release `cbor:"21,keyasint,omitzero" json:"slot_release,omitzero"`

	// Of jobs that our workers do; see attempt.go.
	Attempts []Attempt `cbor:"23,keyasint,omitzero" json:"attempts,omitzero" doc:"the ended ones"`
	InDoubt  bool      `cbor:"24,keyasint,omitzero" json:"in_doubt,omitzero" doc:"whether an ended attempt may still change the table"`
	Memory   int64     `cbor:"26,keyasint,omitzero" json:"memory_bytes,omitzero" doc:"that was too little for an attempt"`
	Settling string    `cbor:"25,keyasint,omitzero" json:"settling,omitzero" doc:"why the job ends, while a worker finds out how"`

	// Permitted says that an attempt has got a permit, or that a job with a mandate went to a backend that asks for none.
	Permitted bool `cbor:"27,keyasint,omitzero" json:"-" level:"6"`
	Stopped   bool `cbor:"28,keyasint,omitzero" json:"stopped_by_rule,omitzero" level:"6" doc:"it was cancelled because the rules no longer permit it, or a hold on its table does not"`
}

// Spec says what is to be done.
type Spec struct {
	Mutation         mutation.Kind  `cbor:"1,keyasint" json:"mutation"`
	IfNotExists      bool           `cbor:"2,keyasint,omitzero" json:"if_not_exists"`
	IfExists         bool           `cbor:"3,keyasint,omitzero" json:"if_exists"`
	IndexType        indextype.Type `cbor:"4,keyasint,omitzero" json:"index_type,omitzero"`                 // empty for DROP
	Column           string         `cbor:"5,keyasint,omitzero" json:"column,omitzero"`                     // the stored spelling; empty for DROP
	PropertiesJSON   string         `cbor:"6,keyasint,omitzero" json:"properties_json,omitzero" max:"4096"` // empty where the type takes none
	MaxNumPartitions int32          `cbor:"7,keyasint" json:"max_num_partitions"`                           // bounds in force at admission
	MaxNumSubVectors int32          `cbor:"8,keyasint" json:"max_num_sub_vectors"`
	ExecuteDeadline  times.Duration `cbor:"9,keyasint" json:"execute_deadline"`
	UUID             string         `cbor:"10,keyasint,omitzero" json:"uuid,omitzero" max:"64"` // random; by what derives from it a commit is recognized
	Engine           string         `cbor:"12,keyasint,omitzero" json:"engine,omitzero"`        // that the worker must have; empty: any

	Options

	KeepSince times.Millis   `cbor:"14,keyasint,omitzero" json:"keep_since,omitzero" level:"2" doc:"the job must not have the table's own automatic cleanup remove versions that were written since"`
	Origin    Origin         `cbor:"15,keyasint,omitzero" json:"origin,omitzero" level:"2" doc:"of a job that maintenance ordered, and of a retry"`
	Goal      indextype.Goal `cbor:"16,keyasint,omitzero" json:"goal,omitzero" level:"2"`
	// Queries are the caller's own vectors for a CHECK: little-endian float32, one after the other, in base64. The
	// result takes their place.
	Queries string `cbor:"17,keyasint,omitzero" json:"-" level:"2" max:"393216"`

	Extended bool `cbor:"18,keyasint,omitzero" json:"extended,omitzero" level:"2" doc:"the index has a type, column type or parameter that other backends do not build, or the compaction must spare an index"`

	Undoes Undone `cbor:"21,keyasint,omitzero" json:"undoes,omitzero" level:"3" doc:"UNDO: the job that it takes back"`

	MetricSource indextype.MetricSource `cbor:"25,keyasint,omitzero" json:"metric_source,omitzero" level:"5" enum:"request,rule,queries,index,application,unknown" doc:"of the build of a vector index: the evidence for its metric"`

	Mandate *Mandate `cbor:"28,keyasint,omitzero" json:"-" level:"6"`

	// Asked says that a command has asked for what the job deletes, so that it does not rest on the stored rules alone.
	Asked bool `cbor:"30,keyasint,omitzero" json:"-" level:"7"`
	// GuardsKeys is for the build or check of an index whose type nobody has named, in a table whose upserts may lose rows through one.
	// The worker then allows no BTREE or BITMAP on a column that can be their key.
	GuardsKeys bool `cbor:"31,keyasint,omitzero" json:"-" level:"7"`
}

// mergesNewRows reports whether a compaction takes only unindexed fragments, for which the space budget is not asked.
func (s *Spec) mergesNewRows() bool {
	return s.Mutation == mutation.Compact && s.Routine.MergeRoom > 0 && s.Routine.MergeFloor == 0
}

// Undone is what a worker needs to know of the job that an UNDO takes back.
type Undone struct {
	Job         ID            `cbor:"1,keyasint" json:"job_id"`
	Mutation    mutation.Kind `cbor:"2,keyasint,omitzero" json:"mutation"`
	UUID        string        `cbor:"3,keyasint,omitzero" json:"uuid,omitzero" max:"64"`
	Index       string        `cbor:"4,keyasint,omitzero" json:"index_name,omitzero"`
	Version     int64         `cbor:"5,keyasint,omitzero" json:"version,omitzero" doc:"that a build or a drop committed"`
	Transaction string        `cbor:"6,keyasint,omitzero" json:"transaction,omitzero" max:"64" doc:"that made this version"`
}

// Origin says why maintenance ordered a job, or which job it retries.
type Origin struct {
	Rule   string `cbor:"1,keyasint" json:"rule" doc:"its pattern"`
	Reason string `cbor:"2,keyasint" json:"reason"`
}

// MaxSchemaContract bounds a schema contract, in bytes. It describes one column, and the rest of the invocation must
// fit into the same frame.
const MaxSchemaContract = 64 << 10

// Snapshot is what admission knew of the dataset.
type Snapshot struct {
	DatasetVersion int64          `cbor:"1,keyasint" json:"dataset_version"`                                    // of CLEANUP: the first that it must keep
	SchemaContract string         `cbor:"2,keyasint,omitzero" json:"schema_contract_json,omitzero" max:"65536"` // empty for DROP
	Source         SnapshotSource `cbor:"3,keyasint" json:"source"`
	Transaction    string         `cbor:"4,keyasint,omitzero" json:"transaction,omitzero" max:"64"` // that made the version; empty: not known
}

// Nullable tells whether the column may hold nulls. A contract has one spelling.
func (s Snapshot) Nullable() bool { return strings.Contains(s.SchemaContract, `"nul":true`) }

// Dispatch is the newest send of a job. Its identity (revision, invocation, backend, epoch) never changes. A job that was
// sent to a plain backend has no other.
type Dispatch struct {
	BackendID    BackendID    `cbor:"1,keyasint" json:"backend_id"`
	ProcessEpoch int64        `cbor:"2,keyasint" json:"process_epoch"` // the backend process the send is for: its start, UTC milliseconds
	Revision     Revision     `cbor:"3,keyasint" json:"dispatch_revision"`
	InvocationID string       `cbor:"4,keyasint" json:"invocation_id"`
	SecretHash   Hash         `cbor:"5,keyasint" json:"-"`           // of the 32 ASCII bytes of the secret as sent
	StartedAt    times.Millis `cbor:"6,keyasint" json:"started_at"`  // when RUNNING was journaled
	DeadlineAt   times.Millis `cbor:"7,keyasint" json:"deadline_at"` // told to the backend
	SlotHeld     bool         `cbor:"8,keyasint,omitzero" json:"slot_held"`
	Proof        Proof        `cbor:"9,keyasint,omitzero" json:"proof,omitzero"` // the proof that released the slot, or NONE; never overwritten
	ProofAt      times.Millis `cbor:"10,keyasint,omitzero" json:"proof_at,omitzero"`
	Evidence     []Evidence   `cbor:"11,keyasint,omitzero" json:"evidence,omitzero"` // later proofs, oldest first, no duplicates
	Settles      bool         `cbor:"12,keyasint,omitzero" json:"-"`                 // it was sent to one of our workers
	Settle       bool         `cbor:"13,keyasint,omitzero" json:"settle,omitzero"`   // it builds nothing, see Record.Settling
	EndedAt      times.Millis `cbor:"14,keyasint,omitzero" json:"ended_at,omitzero"` // and another one follows
	// AsksForPermits is noted for the jobs that holds are about.
	AsksForPermits bool `cbor:"15,keyasint,omitzero" json:"-" level:"7"`
}

// Dispatched reports whether RUNNING was ever entered.
func (d *Dispatch) Dispatched() bool { return d.Revision > 0 }

// Identity names the newest dispatch.
func (r *Record) Identity() Identity {
	d := r.Dispatch
	return Identity{Job: r.ID, Revision: d.Revision, InvocationID: d.InvocationID, ProcessEpoch: d.ProcessEpoch}
}

// Evidence is a termination proof that arrived when no slot was held any more.
type Evidence struct {
	Proof Proof        `cbor:"1,keyasint" json:"proof"`
	At    times.Millis `cbor:"2,keyasint" json:"at"`
}

// Refresh is the metadata refresh of a job.
type Refresh struct {
	State       RefreshState `cbor:"1,keyasint" json:"state"`
	Attempt     int64        `cbor:"2,keyasint,omitzero" json:"attempt,omitzero"`     // counts the attempts begun
	StartedAt   times.Millis `cbor:"3,keyasint,omitzero" json:"started_at,omitzero"`  // of the newest attempt
	FinishedAt  times.Millis `cbor:"4,keyasint,omitzero" json:"finished_at,omitzero"` // when DONE was reached
	Evidence    string       `cbor:"5,keyasint,omitzero" json:"evidence,omitzero"`    // what DONE rests on
	LastFailure *Failure     `cbor:"6,keyasint,omitzero" json:"last_failure,omitzero"`
}

// Failure is the newest failed attempt of a refresh.
type Failure struct {
	At      times.Millis `cbor:"1,keyasint" json:"at"`
	Message string       `cbor:"2,keyasint" json:"message"` // sanitized
}

// Result is the outcome of a job's invocation.
type Result struct {
	Code             ResultCode   `cbor:"1,keyasint,omitzero" json:"code,omitzero"` // zero where the job was never invoked
	Reason           Reason       `cbor:"2,keyasint" json:"reason"`
	Message          string       `cbor:"3,keyasint,omitzero" json:"message,omitzero"`           // sanitized
	MetadataAdvanced bool         `cbor:"4,keyasint,omitzero" json:"external_metadata_advanced"` // external_metadata_advanced
	At               times.Millis `cbor:"5,keyasint" json:"at"`
	Commit           Commit       `cbor:"6,keyasint,omitzero" json:"commit,omitzero"`
	Work             Work         `cbor:"7,keyasint,omitzero" json:"work,omitzero"`

	Outcome WorkerOutcome `cbor:"8,keyasint,omitzero" json:"outcome,omitzero" level:"2" doc:"what happened, as a lancemaster worker says it; the code follows from it"`
	Figures Figures       `cbor:"9,keyasint,omitzero" json:"figures,omitzero" level:"2" doc:"what the job has measured"`

	Measurements []Measurement `cbor:"10,keyasint,omitzero" json:"measurements,omitzero" level:"2" doc:"of the index that was built, also if it was not committed, or of those that were checked"`

	Integrity *integrity.Report `cbor:"11,keyasint,omitzero" json:"integrity,omitzero" level:"3" doc:"of VERIFY and REPAIR"`

	Why     reason.Code    `cbor:"12,keyasint,omitzero" json:"-" level:"4"` // see Record.Why
	Skipped []SkippedIndex `cbor:"13,keyasint,omitzero" json:"skipped,omitzero" level:"4" doc:"OPTIMIZE: the indexes that it has left alone"`

	Parts *reason.Parts `cbor:"14,keyasint,omitzero" json:"-" level:"5"` // of Message; nil: it has only text
	// Remarks are read with Notices.
	Remarks reason.Remarks `cbor:"15,keyasint,omitzero" json:"notices,omitzero" level:"5" doc:"what the message says besides the work: why some or all was left undone, and skipped indexes"`

	Losses []redaction.RowLoss `cbor:"16,keyasint,omitzero" json:"losses,omitzero" level:"9" doc:"FIND: the matching rows of each branch, tag and pin; ERASE: those that have lost some"`
}

// Report returns what a VERIFY or a REPAIR has found, or nil.
func (r *Record) Report() *integrity.Report {
	if r.Result == nil {
		return nil
	}
	return r.Result.Integrity
}

// LeftDamage reports whether a VERIFY has found damage, or a REPAIR has left some. A repair can meet an obstacle that its
// plan did not foresee.
func (r *Record) LeftDamage() bool {
	report := r.Report()
	return report.Damaged() || report != nil && r.Result.Outcome == OutcomeDamaged
}

// LateResult is an authenticated report that came after the job was UNKNOWN.
type LateResult struct {
	Code             ResultCode   `cbor:"1,keyasint" json:"code"`
	Message          string       `cbor:"2,keyasint,omitzero" json:"message,omitzero"`
	MetadataAdvanced bool         `cbor:"3,keyasint,omitzero" json:"external_metadata_advanced"`
	At               times.Millis `cbor:"4,keyasint" json:"at"`
}

// Release records an operator's decision.
type Release struct {
	Actor   string       `cbor:"1,keyasint" json:"actor"`
	At      times.Millis `cbor:"2,keyasint" json:"at"`
	Note    string       `cbor:"3,keyasint,omitzero" json:"note,omitzero"`
	Warning string       `cbor:"4,keyasint,omitzero" json:"warning,omitzero"`
}

// HoldsFence reports whether the job holds the fence on its index name and, with
// it, its units of the unresolved quotas. The two are one predicate on purpose.
func (r *Record) HoldsFence() bool {
	switch r.State {
	case StateCommitted, StateNotCommitted:
		return r.Refresh.State != RefreshNotRequired && r.Refresh.State != RefreshDone
	case StateUnknown:
		return r.ForceRelease == nil && !r.Dispatch.Settles
	default:
		return true
	}
}

// HoldsSlot reports whether the job holds a possible-live slot on its backend.
func (r *Record) HoldsSlot() bool { return r.Dispatch.SlotHeld }

// Open reports whether the job holds anything.
func (r *Record) Open() bool { return r.HoldsFence() || r.HoldsSlot() }

// Orphaned reports whether a job of another backend is RUNNING, though the process that it was for is proven gone. Only
// its deadline is left to wait for, which makes it UNKNOWN.
func (r *Record) Orphaned() bool {
	return r.State == StateRunning && !r.Dispatch.Settles && r.Dispatch.Proof == ProofProcessEpochGone
}

// Resolved reports whether the job's fence is released.
func (r *Record) Resolved() bool { return !r.HoldsFence() }

// OwesLateRefresh reports whether a late NATIVE_OK still waits for its refresh.
func (r *Record) OwesLateRefresh() bool {
	return r.LateRefresh.State == RefreshRequired || r.LateRefresh.State == RefreshRunning
}

// Clone returns a copy that shares nothing that a transition may write to.
func (r *Record) Clone() *Record {
	c := *r
	c.Dispatch.Evidence = append([]Evidence(nil), r.Dispatch.Evidence...)
	c.LateResults = append([]LateResult(nil), r.LateResults...)
	c.Attempts = append([]Attempt(nil), r.Attempts...)
	c.Refresh.LastFailure = clone(r.Refresh.LastFailure)
	c.LateRefresh.LastFailure = clone(r.LateRefresh.LastFailure)
	c.Result = clone(r.Result)
	c.ForceRelease = clone(r.ForceRelease)
	c.SlotRelease = clone(r.SlotRelease)
	c.Cancelled = clone(r.Cancelled)
	return &c
}

func clone[T any](p *T) *T {
	if p == nil {
		return nil
	}
	v := *p
	return &v
}

// EventKind names the transition that an Event records.
type EventKind string

// The kinds of events. They are stored by name and never change.
const (
	EventAdmitted       EventKind = "ADMITTED"
	EventRunning        EventKind = "MARK_RUNNING"
	EventCompleted      EventKind = "COMPLETED"
	EventTermination    EventKind = "TERMINATION_RECORDED"
	EventRefreshRunning EventKind = "REFRESH_RUNNING"
	EventRefreshDone    EventKind = "REFRESH_DONE"
	EventRefreshFailed  EventKind = "REFRESH_FAILED"
	EventRefreshReset   EventKind = "REFRESH_RESET"
	EventCancelled      EventKind = "CANCELLED"
	EventRejected       EventKind = "REJECTED"
	EventForceReleased  EventKind = "FORCE_RELEASED"
	EventSlotReleased   EventKind = "SLOT_RELEASED"
	EventLateResult     EventKind = "LATE_RESULT"
	EventQuarantined    EventKind = "QUARANTINED"
	EventLeaderChanged  EventKind = "LEADER_CHANGED"
	EventMoved          EventKind = "MOVED"
	EventPermitted      EventKind = "PERMITTED"
)

// Event is one applied transition of one job. Index and Term are the position of
// its command in the Raft log; Index is the cursor of a watch.
type Event struct {
	Job         ID           `cbor:"1,keyasint" json:"job_id"`
	Revision    Revision     `cbor:"2,keyasint" json:"revision"`
	Index       uint64       `cbor:"3,keyasint" json:"raft_index"`
	Term        uint64       `cbor:"4,keyasint" json:"raft_term"`
	At          times.Millis `cbor:"5,keyasint" json:"at"`
	Actor       string       `cbor:"6,keyasint" json:"actor"`
	Kind        EventKind    `cbor:"7,keyasint" json:"kind"`
	From        State        `cbor:"8,keyasint,omitzero" json:"from_state,omitzero"` // zero at admission
	To          State        `cbor:"9,keyasint" json:"to_state"`
	FromRefresh RefreshState `cbor:"10,keyasint,omitzero" json:"from_refresh,omitzero"`
	ToRefresh   RefreshState `cbor:"11,keyasint" json:"to_refresh"`
	Reason      string       `cbor:"12,keyasint,omitzero" json:"reason,omitzero"` // one line for people: the code, proof or cause, sanitized

	Backend BackendID `cbor:"13,keyasint,omitzero" json:"backend_id,omitzero" level:"5" doc:"MARK_RUNNING: where the job was sent"`
	Note    string    `cbor:"14,keyasint,omitzero" json:"note,omitzero" level:"5" doc:"CANCELLED: the first line of the note"`
}

// History keeps the first events of a job and the newest: what lies between is
// dropped as new events arrive.
const (
	HistoryFirst = 16
	HistoryLast  = 112
)
