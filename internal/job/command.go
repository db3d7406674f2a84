package job

import (
	"errors"

	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/redaction"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

// Header is what every command carries: the time and the caller's name, as the leader saw them. Applying reads no other
// clock.
type Header struct {
	At    times.Millis `cbor:"1,keyasint"`
	Actor string       `cbor:"2,keyasint"`
	// Checked marks a command that was converted from an earlier format, whose rules for names and catalogs it has
	// passed. Today's are stricter and do not apply to it, nor does the feature level. No proposer sets it.
	Checked bool `cbor:"63,keyasint,omitzero" json:"-" level:"2"`
}

// Head returns the header; it makes every command a Command.
func (h Header) Head() Header { return h }

// Command is one entry of the journal. The concrete types are those of this
// file; each has one transition.
type Command interface {
	Head() Header
	// Name is the command's name in logs, metrics and the journal's listing.
	Name() string
}

// ErrNotAppended wraps a failure to propose a command that certainly never
// reached the journal. Any error that is neither a Refusal nor this is
// ambiguous: the command may be applied, now or later.
var ErrNotAppended = errors.New("the command was not appended to the journal")

// ActorSystem is the actor of what the master does of its own accord.
const ActorSystem = "system"

// Form makes an empty state a cluster's: it is the first command of a journal
// and brings every setting's default with it.
type Form struct {
	Header
	ClusterID int32            `cbor:"3,keyasint"`
	Level     int32            `cbor:"4,keyasint"`
	Settings  []settings.Value `cbor:"5,keyasint"` // every setting of the level, sorted by name
	// Members are the founders, sorted by node id, at least one. Set NodeID, InstanceID and Address of each; the
	// transition sets the rest.
	Members []Member `cbor:"6,keyasint"`
}

// Admit makes a job PENDING and takes its fence and quotas. The actor is the
// creator.
type Admit struct {
	Header
	RequestID   string   `cbor:"3,keyasint,omitzero"`
	RequestHash Hash     `cbor:"4,keyasint,omitzero"`
	Target      Target   `cbor:"5,keyasint"`
	Spec        Spec     `cbor:"6,keyasint"`
	Snapshot    Snapshot `cbor:"7,keyasint"`
}

// MarkRunning is the permission to send, journaled before any byte leaves.
type MarkRunning struct {
	Header
	Job          ID           `cbor:"3,keyasint"`
	Expected     Revision     `cbor:"4,keyasint"`
	Backend      BackendID    `cbor:"5,keyasint"`
	ProcessEpoch int64        `cbor:"6,keyasint"`
	InvocationID string       `cbor:"7,keyasint" max:"256"`
	SecretHash   Hash         `cbor:"8,keyasint"`
	DeadlineAt   times.Millis `cbor:"9,keyasint"`
	Slots        int32        `cbor:"10,keyasint,omitzero"` // that a worker announced; 0: dispatch.max_inflight_per_backend counts

	AsksForPermits bool `cbor:"11,keyasint,omitzero" level:"6"`
}

// Permit lets an attempt commit and delete.
type Permit struct {
	Header `level:"6"`
	Identity
}

// Identity names one dispatch of one job; a command that concludes it must match
// what MarkRunning stored.
type Identity struct {
	Job          ID       `cbor:"3,keyasint"`
	Revision     Revision `cbor:"4,keyasint"` // the dispatch revision
	InvocationID string   `cbor:"5,keyasint" max:"256"`
	ProcessEpoch int64    `cbor:"6,keyasint"`
}

// Complete classifies the outcome of a RUNNING job.
type Complete struct {
	Header
	Identity
	Code             ResultCode `cbor:"7,keyasint"`
	Message          string     `cbor:"8,keyasint,omitzero"`
	MetadataAdvanced bool       `cbor:"9,keyasint,omitzero"`
	Proof            Proof      `cbor:"10,keyasint"` // NONE where the report brought none
	// NotEnqueued says that the master knows that nothing was sent or nothing was
	// accepted; it goes with a PRE_INVOCATION code only.
	NotEnqueued bool `cbor:"11,keyasint,omitzero"`
	// Of jobs that our workers do: whether another attempt may succeed, and what proves that this one did.
	MayRetry bool `cbor:"12,keyasint,omitzero"`
	// HandedBack: the worker stopped or met a hold, and the attempt does not count.
	HandedBack bool   `cbor:"15,keyasint,omitzero"`
	Commit     Commit `cbor:"13,keyasint,omitzero"`
	Memory     int64  `cbor:"14,keyasint,omitzero"` // that was too little, in bytes
	Work       Work   `cbor:"16,keyasint,omitzero"` // of upkeep

	Outcome WorkerOutcome `cbor:"17,keyasint,omitzero" level:"2"`
	Figures Figures       `cbor:"18,keyasint,omitzero" level:"2"`

	Measurements []Measurement `cbor:"19,keyasint,omitzero" level:"2"`

	Integrity *integrity.Report `cbor:"20,keyasint,omitzero" level:"3"`

	Why     reason.Code    `cbor:"21,keyasint,omitzero" level:"4"` // empty where the outcome says all
	Skipped []SkippedIndex `cbor:"22,keyasint,omitzero" level:"4"`

	Parts   *reason.Parts  `cbor:"23,keyasint,omitzero" level:"5"` // of Message; nil: it has only text
	Remarks reason.Remarks `cbor:"24,keyasint,omitzero" level:"5"`

	Losses []redaction.RowLoss `cbor:"25,keyasint,omitzero" level:"9"`
}

// RecordTermination keeps a proof that the worker is gone and releases the slot.
type RecordTermination struct {
	Header
	Identity
	Backend BackendID `cbor:"7,keyasint"`
	Proof   Proof     `cbor:"8,keyasint"`
}

// RefreshStart begins an attempt at the refresh a job owes.
type RefreshStart struct {
	Header
	Job      ID       `cbor:"3,keyasint"`
	Expected Revision `cbor:"4,keyasint"`
}

// RefreshFinish ends an attempt: with evidence, or with a failure.
type RefreshFinish struct {
	Header
	Job      ID     `cbor:"3,keyasint"`
	Attempt  int64  `cbor:"4,keyasint"`
	Failed   bool   `cbor:"5,keyasint,omitzero"`
	Evidence string `cbor:"6,keyasint,omitzero"` // when it did not fail
	Message  string `cbor:"7,keyasint,omitzero"` // sanitized; when it failed
}

// Cancel ends a PENDING job, and asks a worker to stop a RUNNING one.
type Cancel struct {
	Header
	Job      ID       `cbor:"3,keyasint"`
	Expected Revision `cbor:"4,keyasint"`
	Note     string   `cbor:"5,keyasint,omitzero"` // why; may be empty

	Forbidden bool `cbor:"6,keyasint,omitzero" level:"6"` // by the rules; see Record.Stopped
}

// RejectBeforeDispatch ends a PENDING job that turned out to be impossible to
// send.
type RejectBeforeDispatch struct {
	Header
	Job      ID       `cbor:"3,keyasint"`
	Expected Revision `cbor:"4,keyasint"`
	Message  string   `cbor:"5,keyasint"`
}

// ForceRelease releases the fence and slot of an UNKNOWN job.
type ForceRelease struct {
	Header
	Job      ID       `cbor:"3,keyasint"`
	Expected Revision `cbor:"4,keyasint"`
	Note     string   `cbor:"5,keyasint"`
	Warning  string   `cbor:"6,keyasint,omitzero"`
}

// ReleaseSlot releases the slot of a terminal job whose worker an operator knows
// to be gone.
type ReleaseSlot struct {
	Header
	Job      ID       `cbor:"3,keyasint"`
	Expected Revision `cbor:"4,keyasint"`
	Note     string   `cbor:"5,keyasint"`
}

// RecordLateResult keeps an authenticated report for an UNKNOWN job, and the
// proof that came with it.
type RecordLateResult struct {
	Header
	Identity
	Code             ResultCode `cbor:"7,keyasint"`
	Message          string     `cbor:"8,keyasint,omitzero"`
	MetadataAdvanced bool       `cbor:"9,keyasint,omitzero"`
	Proof            Proof      `cbor:"10,keyasint"`
}

// Quarantine follows a restore or a recovery: what was under way is UNKNOWN,
// the gate closes and dispatch pauses.
type Quarantine struct {
	Header
	Incarnation int64  `cbor:"3,keyasint"` // must be the present one plus one
	Cause       string `cbor:"4,keyasint"`
	// Members are the survivors, as in Form. They replace all members, and each is registered anew.
	Members []Member `cbor:"5,keyasint"`
}

// Reopen ends a quarantine by an operator's word. Gate and dispatch stay as
// Quarantine left them; settings open them again.
type Reopen struct {
	Header
	Note string `cbor:"3,keyasint"`
	// MastersStopped: every master of an older incarnation is stopped for good.
	MastersStopped bool `cbor:"4,keyasint"`
	// BackendsRestarted: every backend was restarted at least MaxSendWindow after the
	// last of those masters had stopped.
	BackendsRestarted bool `cbor:"5,keyasint"`
}

// TermStart begins a leader's term.
type TermStart struct {
	Header
	later
	Term uint64 `cbor:"3,keyasint"`
}

// RemoveResolved removes jobs that are not open and were closed before a time.
type RemoveResolved struct {
	Header
	Before times.Millis `cbor:"3,keyasint"`
	Limit  int32        `cbor:"4,keyasint"` // 1..MaxRemoveBatch
}

// MaxRemoveBatch bounds one RemoveResolved.
const MaxRemoveBatch = 1000

// PutCatalog creates or changes a catalog. Expected is 0 to create, else the
// catalog's present revision.
type PutCatalog struct {
	Header
	Expected int64           `cbor:"3,keyasint"`
	Catalog  catalog.Catalog `cbor:"4,keyasint"` // Revision and times are set by the transition
	// Moved says that the same tables are below the new root, so rules, open jobs and the catalogs inside follow them.
	// Nothing but the root changes.
	Moved bool `cbor:"5,keyasint,omitzero" level:"2"`
}

// RemoveCatalog removes a catalog that no open job uses.
type RemoveCatalog struct {
	Header
	Catalog string `cbor:"3,keyasint"`
}

// AddBackend registers a backend process's address.
type AddBackend struct {
	Header
	Address    Address    `cbor:"3,keyasint"`
	Labels     []Label    `cbor:"4,keyasint,omitzero"`
	Worker     bool       `cbor:"5,keyasint,omitzero"` // see Backend
	Credential Credential `cbor:"6,keyasint,omitzero" level:"2"`
}

// SetBackendState drains or undrains a backend.
type SetBackendState struct {
	Header
	Backend BackendID    `cbor:"3,keyasint"`
	State   BackendState `cbor:"4,keyasint"`
	// Stopped notes that a worker stops on purpose. Its state then stays as it is.
	Stopped bool `cbor:"5,keyasint,omitzero" level:"4"`
}

// RemoveBackend forgets a backend that holds no slot.
type RemoveBackend struct {
	Header
	Backend BackendID `cbor:"3,keyasint"`
}

// PutMember registers a member, or changes its address.
type PutMember struct {
	Header
	NodeID     string `cbor:"3,keyasint"`
	InstanceID string `cbor:"4,keyasint"`
	Address    string `cbor:"5,keyasint"` // host:port, where other masters reach it
	// Replaces is the instance id registered so far, where another instance takes the
	// node's place; else empty.
	Replaces string `cbor:"6,keyasint,omitzero"`
}

// RemoveMember forgets a member.
type RemoveMember struct {
	Header
	NodeID string `cbor:"3,keyasint"`
}

// PutToken keeps a new access token.
type PutToken struct {
	Header
	Token string     `cbor:"3,keyasint"` // its name
	Role  authz.Role `cbor:"4,keyasint"`
	Hash  Hash       `cbor:"5,keyasint"` // of the token's text, which is never journaled

	Tables    rule.Scope   `cbor:"6,keyasint,omitzero" level:"4"`
	ExpiresAt times.Millis `cbor:"7,keyasint,omitzero" level:"4"`
}

// RemoveToken makes an access token worthless.
type RemoveToken struct {
	Header
	Token string `cbor:"3,keyasint"` // its name
}

// ChangeSettings changes settings together: all or none.
type ChangeSettings struct {
	Header
	Values []settings.Value `cbor:"3,keyasint"`          // sorted by name, no duplicates
	Reset  bool             `cbor:"4,keyasint,omitzero"` // the values are the defaults; for the record only
}

// ChangeRules changes the rules of upkeep together: all or none.
type ChangeRules struct {
	Header
	Put    []rule.Rule `cbor:"3,keyasint,omitzero"`
	Remove []string    `cbor:"4,keyasint,omitzero"` // the patterns of rules
	// Expected is when the rules to put were last changed, or 0 if they are new. Without it they may be as they will.
	Expected *times.Millis `cbor:"5,keyasint,omitzero"`

	ClosedHours []string `cbor:"6,keyasint,omitzero" level:"6"` // see Rulebook
	Forget      []string `cbor:"7,keyasint,omitzero" level:"6"` // the tables whose observations go
}

// Observe adds what applications were seen to do.
type Observe struct {
	Header  `level:"6"`
	Reports []usage.Report `cbor:"3,keyasint"`
	// Adopt are the tables among them that get an implied rule, if they have none and were not seen before.
	Adopt []string `cbor:"4,keyasint,omitzero"`
}

// NoteTable changes the facts or the status of a table.
type NoteTable struct {
	Header  `level:"2"`
	Store   string `cbor:"3,keyasint"`
	Locator string `cbor:"4,keyasint"`
	// SetWriters replaces the remembered writers with Writers.
	SetWriters bool     `cbor:"5,keyasint,omitzero"`
	Writers    []Writer `cbor:"6,keyasint,omitzero"`
	Retained   bool     `cbor:"7,keyasint,omitzero"` // see SafetyFacts.RetainedSince
	Gone       bool     `cbor:"8,keyasint,omitzero"` // it is not there any more
	// Creations replace the remembered ones, if there are any.
	Creations []Creation `cbor:"9,keyasint,omitzero"`
	// Status replaces the one whose revision is one less. If the table has another by now, the command is refused.
	Status *PlannerStatus `cbor:"10,keyasint,omitzero"`
	// Forget removes all but the writers.
	Forget bool `cbor:"11,keyasint,omitzero"`
	// Point is added to the timeline, if the table has a status.
	Point *Point `cbor:"12,keyasint,omitzero"`
	// SetAppBuilds replaces the remembered builds of the application with AppBuilds.
	SetAppBuilds bool       `cbor:"13,keyasint,omitzero" level:"3"`
	AppBuilds    []AppBuild `cbor:"14,keyasint,omitzero" level:"3"`
}

// UpdateInventory stores what the leader knows of some tables, and how far its polls and listings are. It is idempotent.
type UpdateInventory struct {
	Header  `level:"9"`
	Put     []inventory.Entry    `cbor:"3,keyasint,omitzero"`
	Remove  []string             `cbor:"4,keyasint,omitzero"` // locators
	Polled  []inventory.Progress `cbor:"5,keyasint,omitzero"`
	Cursors []inventory.Cursor   `cbor:"6,keyasint,omitzero"`
}

// Name is the journal's name of the command.
func (UpdateInventory) Name() string { return "UPDATE_INVENTORY" }

// Told says that the webhook has taken all events up to one.
type Told struct {
	Header
	Event uint64 `cbor:"3,keyasint"` // its Raft index
}

// RaiseLevel allows the commands and fields of a higher feature level.
type RaiseLevel struct {
	Header
	Level    int32            `cbor:"3,keyasint"`
	Defaults []settings.Value `cbor:"4,keyasint,omitzero"` // of settings the level brings, see LevelDefaults
}

// Name methods: the journal's names of the commands.
func (Form) Name() string                 { return "FORM" }
func (Admit) Name() string                { return "ADMIT" }
func (MarkRunning) Name() string          { return "MARK_RUNNING" }
func (Permit) Name() string               { return "PERMIT" }
func (Complete) Name() string             { return "COMPLETE" }
func (RecordTermination) Name() string    { return "RECORD_TERMINATION" }
func (RefreshStart) Name() string         { return "REFRESH_START" }
func (RefreshFinish) Name() string        { return "REFRESH_FINISH" }
func (Cancel) Name() string               { return "CANCEL" }
func (RejectBeforeDispatch) Name() string { return "REJECT_BEFORE_DISPATCH" }
func (ForceRelease) Name() string         { return "FORCE_RELEASE" }
func (ReleaseSlot) Name() string          { return "RELEASE_SLOT" }
func (RecordLateResult) Name() string     { return "RECORD_LATE_RESULT" }
func (Quarantine) Name() string           { return "QUARANTINE" }
func (TermStart) Name() string            { return "TERM_START" }
func (RemoveResolved) Name() string       { return "REMOVE_RESOLVED" }
func (PutCatalog) Name() string           { return "PUT_CATALOG" }
func (RemoveCatalog) Name() string        { return "REMOVE_CATALOG" }
func (AddBackend) Name() string           { return "ADD_BACKEND" }
func (SetBackendState) Name() string      { return "SET_BACKEND_STATE" }
func (RemoveBackend) Name() string        { return "REMOVE_BACKEND" }
func (ChangeSettings) Name() string       { return "CHANGE_SETTINGS" }
func (RaiseLevel) Name() string           { return "RAISE_LEVEL" }
func (Reopen) Name() string               { return "REOPEN" }
func (PutMember) Name() string            { return "PUT_MEMBER" }
func (RemoveMember) Name() string         { return "REMOVE_MEMBER" }
func (PutToken) Name() string             { return "PUT_TOKEN" }
func (RemoveToken) Name() string          { return "REMOVE_TOKEN" }
func (ChangeRules) Name() string          { return "CHANGE_RULES" }
func (NoteTable) Name() string            { return "NOTE_TABLE" }
func (Observe) Name() string              { return "OBSERVE" }
func (Told) Name() string                 { return "TOLD" }

// TakeHold begins a batch job's hold, or adds tables to it.
type TakeHold struct {
	Header `level:"7"`
	Hold   string       `cbor:"3,keyasint"`
	Holder string       `cbor:"4,keyasint"`
	Scopes []hold.Scope `cbor:"5,keyasint"`
}

// Name is the journal's name of the command.
func (TakeHold) Name() string { return "TAKE_LEASE" }

// EndHold ends a hold that was released, or has expired.
type EndHold struct {
	Header `level:"7"`
	Hold   string `cbor:"3,keyasint"`
}

// Name is the journal's name of the command.
func (EndHold) Name() string { return "END_LEASE" }
