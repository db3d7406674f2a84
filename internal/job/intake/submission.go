// Package intake has a request for a job as its caller makes it, before admission turns it into a command.
package intake

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/estimate"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/redaction"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/value"
)

// Submission is a request to change an index or to keep a table healthy, as its caller made it. CREATE and REPLACE need a
// table and a column, DROP a table and an index, and the others only a table.
type Submission struct {
	Actor   string       `json:"-"` // who asks; becomes the job's creator
	Access  authz.Access `json:"-"`
	Origin  job.Origin   `json:"-"`
	Mandate job.Mandate  `json:"-"` // of a rule's job: the whole rule of its plan, and AnyHour
	Asked   bool         `json:"-"` // of a rule's job; see job.Spec.Asked

	MetricSource    indextype.MetricSource `json:"-"` // of a rule's build
	RequestID       string                 `json:"request_id,omitempty" doc:"makes it safe to send the request again: the same id gives the same job"`
	Table           string                 `json:"table" doc:"CATALOG/NAME, an address such as s3://bucket/items.lance, or an absolute path; for UNDO it may be empty"`
	Column          string                 `json:"column,omitempty" doc:"the column to index; a nested one as in meta.source"`
	IndexName       string                 `json:"index_name,omitempty" doc:"default: COLUMN_idx; DROP needs it; OPTIMIZE: default: each index of the table"`
	Mutation        mutation.Kind          `json:"mutation,omitzero" doc:"CREATE (the default), REPLACE or DROP an index; OPTIMIZE: index new rows; COMPACT: rewrite small fragments; CLEANUP: remove old versions; CHECK: query indexes and compare with a scan; VERIFY: look for damaged files; REPAIR them; UNDO a job; PIN a version, or UNPIN it; FIND the rows that match a filter in all versions, or ERASE them"`
	IfNotExists     bool                   `json:"if_not_exists,omitempty" doc:"CREATE: do nothing if the index is there"`
	IfExists        bool                   `json:"if_exists,omitempty" doc:"DROP: do nothing if the index is not there"`
	IndexType       string                 `json:"index_type,omitempty" doc:"default: follows from the column"`
	Properties      map[string]string      `json:"properties,omitempty" doc:"parameters of the index type; what is left out follows from the table"`
	Recall          float64                `json:"recall,omitempty" doc:"of a vector index: the least recall@10 of a query without options; default: 0.95 if no type or parameter is named"`
	MaxSize         int64                  `json:"max_size,omitempty" doc:"the most bytes that the index may have; a vector index is compressed only if its full vectors exceed that"`
	MaxShare        float64                `json:"max_share,omitzero" doc:"in place of max_size: a share of the column, above 0 and at most 1; max_size also takes it, as 25%"`
	Filters         []string               `json:"filters,omitzero" doc:"of a vector index: up to 4 columns by which queries filter; the recall must hold under such filters, too. REPLACE and CHECK: default: those of the index; an empty list: none"`
	Queries         [][]float32            `json:"queries,omitempty" doc:"CHECK: up to 200 vectors to measure recall with, 73,728 numbers in all; default: a sample of the table's own"`
	Engine          string                 `json:"engine,omitempty" enum:"ray" doc:"CREATE and REPLACE: ray: only a worker that spreads builds over a Ray cluster; default: any worker"`
	ExecuteDeadline times.Duration         `json:"execute_deadline,omitzero" doc:"how long the job may run, such as 90m; default: the setting dispatch.execute_deadline"`
	DryRun          bool                   `json:"dry_run,omitempty" doc:"check the request and show the job, but start nothing"`
	FitTable        bool                   `json:"fit_table,omitempty" doc:"OPTIMIZE, COMPACT, CLEANUP and CHECK, asked of many tables: skip one that is damaged or lacks the index. With heed_rules, also skip one whose rule stands against the job, and keep versions for as long as the rule does"`

	job.Options

	Undo job.ID `json:"undo,omitempty" doc:"UNDO: the build, drop or repair to take back"`

	Where redaction.Filter `json:"where,omitempty" doc:"FIND and ERASE: a filter in Lance's SQL. It stays in the leader's memory, so the job fails if the leader changes before it is sent"`

	// For tables that the master cannot read, or that no catalog's root is above.
	Catalog         string `json:"catalog,omitempty" doc:"the catalog of an address, if no catalog's root is above it"`
	Database        string `json:"database,omitempty" doc:"the database's name for the catalog's refresher; default: from the table"`
	Name            string `json:"name,omitempty" doc:"the table's name for the catalog's refresher; default: from the table"`
	DatasetVersion  int64  `json:"dataset_version,omitempty" doc:"the version you looked at, if the master cannot read the table"`
	SchemaContract  string `json:"schema_contract,omitempty" doc:"the column at that version, see docs/backends/schema-contract.md"`
	StoredIndexName string `json:"stored_index_name,omitempty" doc:"REPLACE and DROP: the index's name in its stored spelling"`
}

// SubmissionOutcome says what became of a submission.
type SubmissionOutcome struct {
	Kind     SubmissionKind     `json:"outcome" doc:"admitted, existing, noop, skipped or dry_run"`
	Job      *job.Record        `json:"job,omitempty" doc:"the job; of a dry run as it would be, with id 0"`
	Detail   string             `json:"detail,omitempty" doc:"why there is nothing to do"`
	Notices  reason.Notices     `json:"notices,omitempty" doc:"what applications will notice of the job"`
	Advice   []Advice           `json:"advice,omitempty" doc:"what would refuse the job now, found by a dry run"`
	Estimate *estimate.Estimate `json:"estimate,omitempty" doc:"of a dry run of a build"`
	Reclaim  *ReclaimPlan       `json:"reclaim,omitempty"`
}

// ReclaimPlan says what stands against each kind of work that frees a table's space.
type ReclaimPlan struct {
	Name         string         `json:"name"`
	Locator      string         `json:"locator"`
	Engine       readers.Engine `json:"engine,omitzero" doc:"the query engine that writes the table, if one is known to"`
	NoCleanup    reason.Reason  `json:"no_cleanup,omitzero" doc:"why the table is skipped: RULE_FORBIDS, or its damage"`
	NoCompaction reason.Reason  `json:"no_compaction,omitzero" doc:"why no compaction would free space: RULE_FORBIDS, or its refusal"`
	NoErasure    reason.Reason  `json:"no_erasure,omitzero" doc:"why the rule forbids to rewrite the table for an erasure"`

	ErasureHolders reason.Reason `json:"erasure_holders,omitzero" doc:"with erase: the tags, pins, branches and clones that may keep removed values"`
}

// SubmissionKind is the kind of a SubmissionOutcome.
type SubmissionKind string

// The kinds of outcomes; a refusal is an error instead.
const (
	SubmissionAdmitted SubmissionKind = "admitted"
	SubmissionExisting SubmissionKind = "existing" // the request id was used before
	SubmissionNoop     SubmissionKind = "noop"     // there is nothing to do
	SubmissionSkipped  SubmissionKind = "skipped"  // see Submission.FitTable
	SubmissionDryRun   SubmissionKind = "dry_run"
)

// Advice is a refusal that a dry run foresees.
type Advice struct {
	Code    refuse.Code `json:"code" doc:"the refusal's code"`
	Message string      `json:"message" doc:"what stands in the way, and what to do"`
}

// Respell brings the index type and the properties of a request into spellings that indextype.Choose reads.
func (s *Submission) Respell() error {
	s.IndexType = indextype.Spell(s.IndexType)
	s.Engine, _ = value.Word(s.Engine, job.EngineRay)
	if len(s.Properties) == 0 {
		return nil
	}
	spelled := make(map[string]string, len(s.Properties))
	for _, given := range slices.Sorted(maps.Keys(s.Properties)) {
		key, text, err := indextype.SpellProperty(given, s.Properties[given])
		if err != nil {
			return err
		}
		if _, twice := spelled[key]; twice {
			return fmt.Errorf("property %q is given more than once", key)
		}
		spelled[key] = text
	}
	s.Properties = spelled
	return nil
}

// RequestHash identifies the body of a request: all but the caller, the request id and whether it is a dry run. Old
// hashes are compared with new ones. So a new field must be left out of the JSON when it is not given.
func RequestHash(s Submission) job.Hash {
	s.RequestID, s.DryRun = "", false
	s.FitTable = false // the commands of earlier releases did that themselves
	s.Routine = job.Routine{}
	s.Where = ""                    // its hash would let anybody test a guess
	if s.Step == job.StepVersions { // a command may be repeated with --wait
		s.Step = ""
	}
	body, _ := json.Marshal(s) // texts and numbers always encode
	return sha256.Sum256(body)
}
