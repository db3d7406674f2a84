package job

import (
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

// View is what a transition may read: the state before its command. Records and
// other values behind pointers belong to the state; a transition copies before
// it writes.
type View interface {
	// Cluster returns the cluster's own record; ClusterID is 0 before formation.
	Cluster() Cluster
	// Settings returns the settings in force.
	Settings() settings.Settings
	// Job returns the job with this id, open or not, or nil.
	Job(ID) *Record
	// Request returns the job that this creator admitted under this request id.
	Request(creator, requestID string) (ID, bool)
	// FenceOwner returns the job that holds this fence.
	FenceOwner(FenceKey) (ID, bool)
	// Unresolved counts the jobs that hold a fence: in all, of a catalog, of a table.
	Unresolved() int
	UnresolvedInCatalog(name string) int
	UnresolvedAtTable(TableKey) int
	// OpenInCatalog counts the open jobs of a catalog.
	OpenInCatalog(name string) int
	// OpenJobs lists the jobs that are open or owe a late refresh, ascending.
	OpenJobs() []ID
	// SlotsHeld counts the slots held on a backend.
	SlotsHeld(BackendID) int
	// Catalog returns a catalog by name, or nil. The empty name is
	// that of the tables in no catalog.
	Catalog(name string) *catalog.Catalog
	// Catalogs returns the catalogs, sorted by name.
	Catalogs() []*catalog.Catalog
	// Backend returns a backend by id, or nil.
	Backend(BackendID) *Backend
	// Backends returns the backends, by ascending id.
	Backends() []*Backend
	// BackendAt returns the backend that claims either port of an address.
	BackendAt(Address) (BackendID, bool)
	// Members returns the registered members, sorted by node id.
	Members() []*Member
	// Member returns a member by node id, or nil.
	Member(nodeID string) *Member
	// Tokens returns the access tokens, sorted by name.
	Tokens() []*Token
	// Token returns an access token by name, or nil.
	Token(name string) *Token
	// Rules returns the rules of upkeep, sorted by pattern.
	Rules() []*rule.Rule
	// Observed returns what was seen of the tables' applications.
	Observed() usage.Tables
	// TableRecord returns what the journal keeps of a table, or nil.
	TableRecord(TableKey) *TableRecord
	// InventoryEntry returns that of a table, and InventoryGroup a group; or nil.
	InventoryEntry(locator string) *inventory.Entry
	InventoryGroup(inventory.GroupID) *inventory.Group
	// Closed lists up to limit jobs that are not open and were closed before a
	// time, the one closed longest ago first.
	Closed(before times.Millis, limit int) []ID
}

// Position is where in the Raft log a command stands.
type Position struct{ Index, Term uint64 }

// Change is what a command does to the state. An empty Change is a success that
// writes nothing.
type Change struct {
	Jobs     []JobChange
	Cluster  *Cluster // the new value, nil when unchanged
	Settings []SettingChange
	Catalog  *CatalogChange
	Nested   []CatalogChange // catalogs that move along with Catalog
	Backend  *BackendChange
	Members  []MemberChange // sorted by node id
	Token    *TokenChange
	Rules    []RuleChange
	Observed []usage.Change
	Tables   []TableChange

	Inventory inventory.Change
	Answer    Answer
}

// JobChange replaces one job's record. A job stands at most once in a Change.
type JobChange struct {
	Old   *Record // nil at admission
	New   *Record // nil when removed
	Event *Event  // nil when removed
}

// CatalogChange replaces one catalog; New is nil when it is removed.
type CatalogChange struct {
	Name     string
	Old, New *catalog.Catalog
}

// BackendChange replaces one backend; New is nil when it is removed.
type BackendChange struct {
	ID       BackendID
	Old, New *Backend
}

// MemberChange replaces one member; New is nil when it is removed.
type MemberChange struct {
	NodeID   string
	Old, New *Member
}

// TokenChange replaces one access token; New is nil when it is removed.
type TokenChange struct {
	Name     string
	Old, New *Token
}

// RuleChange is one changed rule, kept as the rules' history. New is nil when it is removed.
type RuleChange struct {
	Tables string       `cbor:"1,keyasint" json:"tables"`
	Old    *rule.Rule   `cbor:"2,keyasint,omitzero" json:"old,omitempty"`
	New    *rule.Rule   `cbor:"3,keyasint,omitzero" json:"new,omitempty"`
	At     times.Millis `cbor:"4,keyasint" json:"at"`
	Actor  string       `cbor:"5,keyasint" json:"actor"`
}

// TableChange replaces the record of a table; New is nil when it is forgotten.
type TableChange struct {
	Table TableKey
	New   *TableRecord
}

// SettingChange is one changed setting, kept as the settings' history.
type SettingChange struct {
	Name  string       `cbor:"1,keyasint" json:"name"`
	Old   string       `cbor:"2,keyasint,omitzero" json:"old_value,omitzero"` // empty at formation
	New   string       `cbor:"3,keyasint" json:"new_value"`
	At    times.Millis `cbor:"4,keyasint" json:"at"`
	Actor string       `cbor:"5,keyasint" json:"actor"`
	Reset bool         `cbor:"6,keyasint,omitzero" json:"reset"`
}

// Answer is what the proposer of a command is told on success.
type Answer struct {
	Job *Record // the job's record after the command
	// Existing says that the command found its work done: a known request id, a
	// job already released. Nothing was written.
	Existing bool
	Backend  *Backend
	Catalog  *catalog.Catalog
	Member   *Member
	Token    *Token
	Count    int // jobs touched by TermStart, Quarantine, RemoveResolved; rules by ChangeRules

	Forbidden []ForbiddenJob // by ChangeRules
}

// Cluster is the cluster's own replicated record.
type Cluster struct {
	later
	ClusterID     int32        `cbor:"1,keyasint" json:"cluster_id"` // positive; 0 before formation
	FormedAt      times.Millis `cbor:"2,keyasint" json:"formed_at"`
	Incarnation   int64        `cbor:"3,keyasint" json:"incarnation"`   // 1 at formation, one more with each Quarantine
	Level         int32        `cbor:"4,keyasint" json:"feature_level"` // the feature level in force
	NextJob       ID           `cbor:"5,keyasint" json:"next_job_id"`
	NextBackend   BackendID    `cbor:"6,keyasint" json:"next_backend_id"`
	LastTerm      uint64       `cbor:"7,keyasint" json:"last_term"`                        // the newest term that began
	Quarantined   bool         `cbor:"8,keyasint,omitzero" json:"quarantined"`             // set by Quarantine until an operator reopens
	QuarantinedAt times.Millis `cbor:"9,keyasint,omitzero" json:"quarantined_at,omitzero"` // of the newest Quarantine, as are the cause and the reopening
	// QuarantineCause is what the quarantine follows.
	QuarantineCause string       `cbor:"10,keyasint,omitzero" json:"quarantine_cause,omitzero"`
	ReopenedAt      times.Millis `cbor:"11,keyasint,omitzero" json:"reopened_at,omitzero"` // 0 until reopened
	ReopenedBy      string       `cbor:"12,keyasint,omitzero" json:"reopened_by,omitzero"`
	ReopenNote      string       `cbor:"13,keyasint,omitzero" json:"reopen_note,omitzero"`
	// Told is the Raft index up to which the webhook was told what happened.
	Told uint64 `cbor:"14,keyasint,omitzero" json:"told,omitzero"`

	DeletionPause DeletionPause `cbor:"15,keyasint,omitzero" json:"deletion_hold,omitzero" level:"6"`
	// ConfirmedAt is when a person last confirmed the rules. That covers all that the journal had lost until then.
	ConfirmedAt times.Millis `cbor:"16,keyasint,omitzero" json:"-" level:"7"`
	// Terms are the newest ones with jobs, the oldest first. The list is replaced, never changed.
	Terms []Term `cbor:"17,keyasint,omitzero" json:"-" level:"7"`
	// Holds are the holds of batch jobs, and Strays the lost attempts that a new one must wait for. Both are replaced, never changed.
	Holds  hold.List `cbor:"18,keyasint,omitzero" json:"-" level:"7"`
	Strays []Stray   `cbor:"19,keyasint,omitzero" json:"-" level:"7"`
	// RetentionNeededSince is when the level was raised to rule.RetentionLevel, or 0 in a cluster that was formed at it.
	RetentionNeededSince times.Millis `cbor:"20,keyasint,omitzero" json:"-" level:"8"`
}

// Bounds on the registry of members.
const (
	MaxMembers    = 16
	MaxNodeID     = 64
	MaxInstanceID = 64
)

// Member is a registered master. Its node id names it for good; its instance id
// names the data directory with which it joined.
type Member struct {
	NodeID     string `cbor:"1,keyasint" json:"node_id"`
	InstanceID string `cbor:"2,keyasint" json:"instance_id"`
	Address    string `cbor:"3,keyasint" json:"address"` // host:port, where other masters reach it
	// RegisteredAt is the Raft index of the command that registered this instance. A
	// change of address leaves it, and the two below, as they are.
	RegisteredAt uint64       `cbor:"4,keyasint" json:"registered_at"`
	AddedAt      times.Millis `cbor:"5,keyasint" json:"added_at"`
	AddedBy      string       `cbor:"6,keyasint" json:"added_by"`
}

// MaxTokens bounds the access tokens of a cluster.
const MaxTokens = 256

// Token is an access token. Its text is known to its holder alone.
type Token struct {
	Name      string       `cbor:"1,keyasint" json:"name"`
	Role      authz.Role   `cbor:"2,keyasint" json:"role"`
	Hash      Hash         `cbor:"3,keyasint" json:"-"` // SHA-256 of the token's text
	CreatedAt times.Millis `cbor:"4,keyasint" json:"created_at"`
	CreatedBy string       `cbor:"5,keyasint" json:"created_by"`

	Tables    rule.Scope   `cbor:"6,keyasint,omitzero" json:"tables,omitzero" level:"4" doc:"the pattern of the tables to which it is limited"`
	ExpiresAt times.Millis `cbor:"7,keyasint,omitzero" json:"expires_at,omitzero" level:"4"`
}

// Expired reports whether a token is no longer valid.
func (t *Token) Expired(now times.Millis) bool { return t.ExpiresAt != 0 && t.ExpiresAt <= now }

// Address is where a backend listens.
type Address struct {
	Host          string `cbor:"1,keyasint" json:"host"`
	BePort        int32  `cbor:"2,keyasint" json:"be_port"`
	HeartbeatPort int32  `cbor:"3,keyasint" json:"heartbeat_port"`
}

// Bounds on a backend's labels.
const (
	MaxLabels     = 32
	MaxLabelKey   = 64
	MaxLabelValue = 256
)

// Label is one label of a backend.
type Label struct {
	Key   string `cbor:"1,keyasint" json:"key"`
	Value string `cbor:"2,keyasint" json:"value"`
}

// Backend is a registered backend. Its address never changes.
type Backend struct {
	ID        BackendID    `cbor:"1,keyasint" json:"backend_id"`
	Address   Address      `cbor:"2,keyasint" json:"address"`
	State     BackendState `cbor:"3,keyasint" json:"state"`
	Labels    []Label      `cbor:"4,keyasint,omitzero" json:"labels,omitzero"` // sorted by key, no duplicates
	CreatedAt times.Millis `cbor:"5,keyasint" json:"created_at"`
	UpdatedAt times.Millis `cbor:"6,keyasint" json:"updated_at"`
	UpdatedBy string       `cbor:"7,keyasint" json:"updated_by"`
	// Worker is one of our own. It registers itself, and is forgotten when it is silent for long. It can prove how a job
	// ended; see attempt.go.
	Worker bool `cbor:"8,keyasint,omitzero" json:"worker"`
	// Credential is what a worker registered with. Read it through Owner.
	Credential Credential `cbor:"9,keyasint,omitzero" json:"credential,omitzero" level:"2"`
	Stopped    bool       `cbor:"10,keyasint,omitzero" json:"stopped,omitzero" level:"4" doc:"the worker was stopped on purpose, and has not registered since"`
}
