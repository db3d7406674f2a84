package api

import (
	"time"

	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/estimate"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/explain"
)

// Job is a job's record with what it holds.
type Job struct {
	job.Record
	FenceHeld     bool         `json:"fence_held" doc:"whether the job locks its index or table"`
	SlotHeld      bool         `json:"slot_held" doc:"whether the job holds a slot on its worker"`
	IsOpen        bool         `json:"open" doc:"whether the job holds anything"`
	NextRefreshAt times.Millis `json:"next_refresh_at,omitzero" doc:"when a failed refresh is tried again"`
	// Progress is what the worker of a RUNNING job says.
	Progress *backendapi.Progress `json:"progress,omitempty"`

	Targets map[string]float64 `json:"targets,omitzero" doc:"of a CHECK: the recall targets that the measured indexes have now"`
	Damaged bool               `json:"damaged,omitzero" doc:"a VERIFY has found damage, or a REPAIR has left some; result.integrity has the report"`
	Why     reason.Reason      `json:"why,omitzero" doc:"why it has not done its work, or waits for another attempt or for a hold"`
	Summary string             `json:"summary,omitzero" doc:"beside result.notices: result.message without them"`

	Holds []string `json:"holds,omitzero" doc:"the ids of the holds that it waits for"`

	SupersededBy job.ID `json:"superseded_by,omitzero" doc:"a later job that has repeated this failed one; in an explanation, also one that has undone or replaced its work"`

	TableNow TableState `json:"table_now,omitzero" enum:"damaged,whole" doc:"of a job that failed or has a report on damage; missing: neither is known"`
}

// TableState is what is known of damage to a job's table.
type TableState string

// The states of a table.
const (
	TableDamaged TableState = "damaged"
	TableWhole   TableState = "whole" // a later verification or repair has proven it
)

// Jobs is one page of jobs, the newest first.
type Jobs struct {
	Jobs []Job  `json:"jobs"`
	Next string `json:"next_page_token,omitzero" doc:"give it as page_token to read on; missing on the last page"`
}

// Submitted is the answer to a submission.
type Submitted struct {
	Outcome  intake.SubmissionKind `json:"outcome" doc:"admitted, existing (the request id is known), noop (nothing to do), skipped (see fit_table) or dry_run"`
	Detail   string                `json:"detail,omitzero" doc:"why there is nothing to do, or what else will follow"`
	Warnings []string              `json:"warnings,omitzero" doc:"what applications will notice of the job, such as another metric in queries that name none"`
	Notices  reason.Notices        `json:"notices,omitzero" doc:"the warnings with their codes, and notes"`
	Job      *Job                  `json:"job,omitempty" doc:"the job; of a dry run as it would be, with id 0"`
	Advice   []intake.Advice       `json:"advice,omitempty" doc:"what would refuse the submission now, if it were no dry run"`
	Removes  *liveness.Expiry      `json:"removes,omitempty" doc:"of a dry run of CLEANUP: what it would remove; if that is not known, detail says why"`
	Space    *liveness.Space       `json:"space,omitempty" doc:"in place of removes, with reclaim: also what would stay, and why"`
	Reclaim  *intake.ReclaimPlan   `json:"reclaim,omitempty" doc:"of a dry run of CLEANUP with reclaim and fit_table: what protects the table"`
	Estimate *estimate.Estimate    `json:"estimate,omitempty" doc:"of a dry run of a build: what it will roughly take; missing if the master cannot read the table"`
}

// History is what happened to a job, oldest first.
type History struct {
	Events  []job.Event `json:"events"`
	Dropped int64       `json:"dropped" doc:"how many events between the first and the last are no longer kept"`
}

// Explanation is why a job is where it is.
type Explanation struct {
	Job     Job              `json:"job"`
	Reasons []explain.Reason `json:"reasons"`
}

// Verb is what an operator does to a job.
type Verb struct {
	Note     string        `json:"note,omitzero" doc:"why; it is kept"`
	Revision *job.Revision `json:"expected_revision,omitempty" doc:"refuse if the job has moved on from this revision"`
}

// Retry asks for a job's request to be submitted again.
type Retry struct {
	RequestID string `json:"request_id,omitzero" doc:"makes the call idempotent: the same id gives the same new job"`
}

// Catalog is a catalog with what uses it.
type Catalog struct {
	catalog.Catalog
	OpenJobs       int `json:"open_jobs"`
	UnresolvedJobs int `json:"unresolved_jobs"`
}

// Catalogs are all catalogs, by name.
type Catalogs struct {
	Catalogs []Catalog `json:"catalogs"`
}

// Backend is a backend as registered and as the leader's heartbeats see it.
type Backend struct {
	job.Backend
	SlotsHeld    int          `json:"slots_held"`
	Alive        bool         `json:"alive"`
	Refused      bool         `json:"refused,omitzero" doc:"it runs, and a credential is refused; last_error says which"`
	ProcessEpoch int64        `json:"process_epoch,omitzero" doc:"when its process started, in milliseconds since 1970"`
	LastOKAt     times.Millis `json:"last_ok_at,omitzero"`
	LastError    string       `json:"last_error,omitzero"`
	Version      string       `json:"version,omitzero"`
	// Info is what a worker says of itself.
	Info    *backendapi.WorkerInfo `json:"worker_info,omitempty"`
	Warning string                 `json:"warning,omitzero" doc:"why this leader would not hear what came of its jobs"`
}

// Backends are all backends, by id.
type Backends struct {
	Backends []Backend `json:"backends"`
}

// NewBackend is a backend to register.
type NewBackend struct {
	job.Address
	Labels map[string]string `json:"labels,omitzero"`
}

// Setting is one replicated setting.
type Setting struct {
	Name      string       `json:"name"`
	Value     string       `json:"value"`
	Default   string       `json:"default"`
	Type      string       `json:"type" doc:"bool, integer, duration, or the words allowed: a|b"`
	Help      string       `json:"help"`
	ChangedAt times.Millis `json:"changed_at,omitzero"`
	ChangedBy string       `json:"changed_by,omitzero"`
}

// Settings are all settings, by name.
type Settings struct {
	Settings []Setting `json:"settings"`
}

// SettingChange is one entry of the settings' history.
type SettingChange struct {
	Index uint64 `json:"raft_index"`
	job.SettingChange
}

// SettingsHistory has the newest change first.
type SettingsHistory struct {
	Changes []SettingChange `json:"changes"`
}

// Tokens are all access tokens, by name, without their texts.
type Tokens struct {
	Tokens []job.Token `json:"tokens"`
}

// NewToken is a token to create.
type NewToken struct {
	Name string     `json:"name" doc:"who will use it; the history names them so"`
	Role authz.Role `json:"role" doc:"read, maintain, submit, operate or admin: each may do what the ones before it may; notify: may only send change notices; worker: may only register itself; backup: may only download a snapshot"`

	Tables    string         `json:"tables,omitzero" doc:"limit it to the tables that fit this pattern, as a rule has one; not for operate, admin, worker and backup"`
	ExpiresIn times.Duration `json:"expires_in,omitzero" doc:"how long it is valid; default: until it is revoked"`
}

// CreatedToken has the text of a new token, which is shown this once.
type CreatedToken struct {
	job.Token
	Text string `json:"token"`
}

// Node is how one master sees itself.
type Node struct {
	NodeID          string          `json:"node_id"`
	InstanceID      string          `json:"instance_id"`
	Version         string          `json:"version"`
	StartedAt       times.Millis    `json:"started_at"`
	Ready           bool            `json:"ready" doc:"whether it leads and serves"`
	Standby         bool            `json:"standby" doc:"whether it follows a leader and keeps up"`
	NotReady        string          `json:"not_ready_reason,omitzero"`
	WaitingFor      string          `json:"waiting_for,omitzero" doc:"what a master without a cluster waits for"`
	LeaderID        string          `json:"leader_id,omitzero"`
	LeaderAddress   string          `json:"leader_address,omitzero" doc:"where the leader's API is"`
	RaftState       string          `json:"raft_state"`
	RaftTerm        uint64          `json:"raft_term"`
	AppliedIndex    uint64          `json:"applied_index"`
	CommitIndex     uint64          `json:"commit_index"`
	SnapshotIndex   uint64          `json:"last_snapshot_index"`
	LastContact     *times.Duration `json:"last_contact,omitempty" doc:"how long ago it heard from the leader; missing: never"`
	Voters          int             `json:"voters"`
	ClusterID       int32           `json:"cluster_id"`
	Incarnation     int64           `json:"incarnation"`
	Level           int32           `json:"feature_level"`
	MaxLevel        int32           `json:"max_feature_level" doc:"the highest that its build knows"`
	Quarantined     bool            `json:"quarantined"`
	QuarantineCause string          `json:"quarantine_cause,omitzero"`
	QuarantinedAt   times.Millis    `json:"quarantined_at,omitzero"`
	Address         string          `json:"address" doc:"where its API is"`
	ReportAddress   string          `json:"report_address"`
	RaftAddress     string          `json:"raft_address"`

	DeletionPause job.DeletionPause `json:"deletion_hold,omitzero" doc:"after a restore, until the rules are confirmed"`
}

// Cluster is the cluster as the master that answers sees it.
type Cluster struct {
	Node Node `json:"node" doc:"the master that answers"`
	members.Overview
}

// NewMember is a master that joins, or takes another's place.
type NewMember struct {
	NodeID  string `json:"node_id"`
	Address string `json:"address,omitzero" doc:"host:port of its Raft port; for a replacement, where that changes"`
	Replace bool   `json:"replace,omitzero" doc:"another disk takes the place of a member whose own is lost"`
}

// Transfer hands the leadership over.
type Transfer struct {
	NodeID string `json:"node_id,omitzero" doc:"the new leader; missing: the member whose log is the most complete"`
}

// Reopening is an operator's confirmation that a restored or recovered cluster may go back to work.
type Reopening struct {
	Note              string `json:"note"`
	MastersStopped    bool   `json:"masters_stopped" doc:"every master of the older incarnation is stopped"`
	BackendsRestarted bool   `json:"backends_restarted" doc:"after that, 10 s later at the earliest, every backend was restarted"`
}

// Leader is who leads the cluster, as far as the master that answers knows.
type Leader struct {
	NodeID  string `json:"node_id"`
	Self    bool   `json:"self" doc:"it is the master that answers"`
	Term    uint64 `json:"term"`
	Address string `json:"address" doc:"where its API is"`
}

func millis(t time.Time) times.Millis {
	if t.IsZero() {
		return 0
	}
	return times.Millis(t.UnixMilli())
}
