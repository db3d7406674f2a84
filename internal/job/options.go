package job

import (
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/pin"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// EngineRay is what workers have that spread builds over a Ray cluster.
const EngineRay = "ray"

// Options say how a job is to be done. They pass as a whole from a task or a request to the job, and on to its retry.
// Their CBOR numbers are among those of [Spec], and their order is part of intake.RequestHash.
type Options struct {
	OlderThan    times.Duration       `cbor:"11,keyasint,omitzero" json:"older_than,omitzero" doc:"CLEANUP: remove versions older than this; default: 168h"`
	FreshHandles bool                 `cbor:"19,keyasint,omitzero" json:"fresh_handles,omitzero" level:"3" doc:"CLEANUP: no application has an old version open, so the last one that it wrote may go, too; default: what the table's rule says"`
	OldestReader readers.LanceVersion `cbor:"13,keyasint,omitzero" json:"oldest_reader,omitzero" level:"2" doc:"the oldest library that uses the table, as lancedb-0.30.0, node-0.26.2 or lance-3.0; default: its oldest recent writer, or what its rule says; missing in a job: a current one"`

	Reclaim   bool           `cbor:"22,keyasint,omitzero" json:"reclaim,omitzero" level:"4" doc:"free space at once. CLEANUP: older_than defaults to 0, and a dry run says what holds the table's space; COMPACT: it may use the disk's reserve; FIND and ERASE: such a cleanup follows, so leave out the versions that it removes"`
	OrphanAge times.Duration `cbor:"23,keyasint,omitzero" json:"orphan_age,omitzero" level:"4" doc:"CLEANUP: remove the files that no version names, once none of them was written for so long; default: each after 7 days"`
	Erase     bool           `cbor:"26,keyasint,omitzero" json:"erase,omitzero" level:"5" doc:"COMPACT: rewrite just the fragments and indexes that may have deleted or overwritten values; CLEANUP: remove predicates and our own copies of such values, and name what still has some"`

	Integrity integrity.Options `cbor:"20,keyasint,omitzero" json:"integrity,omitzero" level:"3" doc:"of VERIFY and REPAIR"`
	Routine   Routine           `cbor:"24,keyasint,omitzero" json:"routine,omitzero" level:"4" readOnly:"true" doc:"of a rule's OPTIMIZE, COMPACT or CHECK; no request may set it"`

	HeedRules bool `cbor:"27,keyasint,omitzero" json:"heed_rules,omitzero" level:"6" doc:"refuse or stop the job if never, keep_versions or hours of the table's rule stand against it"`

	Step CleanupStep `cbor:"29,keyasint,omitzero" json:"step,omitzero" level:"6" enum:"versions,files" doc:"CLEANUP of many tables: with versions it may leave the files, and then has the figure versions_retired; once all have ended, submit those again with files. They share one search for clones"`

	Pin pin.Request `cbor:"40,keyasint,omitzero" json:"pin,omitzero" level:"9" doc:"of PIN and UNPIN"`
}

// Routine is what a rule's plan tells a job, so that it does no more than pays.
type Routine struct {
	MergeFloor int64   `cbor:"1,keyasint,omitzero" json:"merge_floor,omitzero" doc:"segments and fragments below so many bytes are merged eagerly"`
	MergeOnly  bool    `cbor:"2,keyasint,omitzero" json:"merge_only,omitzero" doc:"it only merges what is small, and the table can do without it"`
	Target     float64 `cbor:"3,keyasint,omitzero" json:"target,omitzero" doc:"CHECK: it stops once it is certain on which side of this the recall is"`
	MergeRoom  int64   `cbor:"4,keyasint,omitzero" json:"merge_room,omitzero" doc:"the bytes that the space budget has left for merges; a COMPACT with it merges one group of larger fragments; an OPTIMIZE without a floor merges in tiers the indexes that fit it"`
	AllWorn    bool    `cbor:"5,keyasint,omitzero" json:"all_worn,omitzero" level:"6" doc:"COMPACT: the space budget has room for all fragments with many deleted rows"`
}
