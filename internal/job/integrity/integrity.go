// Package integrity describes damage to a table and its repair: what a job is asked to do, and what its worker reports.
// The engine writes the report in its JSON form.
package integrity

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/reason"
)

// Bounds on a request and a report.
const (
	MaxFindings = 32
	MaxSteps    = 32
	MaxFiles    = 32 // in any list of files
	MaxNotes    = 8
	maxRemarks  = MaxNotes + 8 // with the obstacles
)

// Strategy says what a repair does about rows that it cannot get back.
type Strategy string

// The strategies. Without one, a repair takes that which loses least.
const (
	Rollback      Strategy = "rollback"       // to the newest whole version
	DropFragments Strategy = "drop-fragments" // keep the newest version, without its damaged fragments
)

// LateDeletes names some late deletes by whose compaction has overtaken them.
type LateDeletes string

// The two sets.
const (
	OwnLateDeletes LateDeletes = "own"
	AllLateDeletes LateDeletes = "all"
)

// Unapplied is the problem of a finding about a late delete, and DeleteRows the action that applies one.
const (
	Unapplied  = "unapplied"
	DeleteRows = "delete_rows"
)

// Stray is the problem of a finding about a file of another program, such as a conflict copy.
const Stray = "stray"

// Options are those of a VERIFY or a REPAIR. A VERIFY plans the repair that has the same options.
type Options struct {
	ReadShare float64  `cbor:"1,keyasint,omitzero" json:"read_share,omitzero" doc:"the share of the data and indexes to decode, up to 1; 0: check only the structure"`
	ReadBytes int64    `cbor:"2,keyasint,omitzero" json:"read_bytes,omitzero" doc:"decode about this many bytes at most, beginning at read_from"`
	ReadFrom  int64    `cbor:"3,keyasint,omitzero" json:"read_from,omitzero" doc:"the read_next of an earlier report"`
	Suspects  []string `cbor:"4,keyasint,omitzero" json:"suspects,omitzero" doc:"files that are decoded in any case, as findings name them"`
	Copy      string   `cbor:"5,keyasint,omitzero" json:"copy,omitzero" doc:"the URI of a copy of the table, from which damaged files are taken; a request may name a folder of tables"`
	Strategy  Strategy `cbor:"6,keyasint,omitzero" json:"strategy,omitzero" enum:"rollback,drop-fragments" doc:"default: the one that loses least"`
	Accept    string   `cbor:"7,keyasint,omitzero" json:"accept,omitzero" doc:"REPAIR: the id of the plan whose loss you accept; without it, only an automatic plan is carried out"`

	Key       []string `cbor:"8,keyasint,omitzero" level:"5" json:"key,omitzero" doc:"VERIFY: the columns of the table's key; default: the rule's, the primary key, or what upserts show"`
	CountKeys bool     `cbor:"9,keyasint,omitzero" level:"5" json:"count_keys,omitzero" doc:"VERIFY: count duplicate keys; implied unless key_only is set, or a rule has only the structure checked"`
	KeyOnly   bool     `cbor:"10,keyasint,omitzero" level:"5" json:"key_only,omitzero" doc:"VERIFY: find the key, and look for no damage"`

	LateDeletes LateDeletes `cbor:"11,keyasint,omitzero" level:"7" json:"late_deletes,omitzero" enum:"own,all" doc:"REPAIR: only apply the late deletes that are proven; own: after a compaction of ours"`
}

// Report is what a VERIFY found, or what a REPAIR found and did.
type Report struct {
	Version      int64     `cbor:"1,keyasint,omitzero" json:"version" doc:"the newest version with a whole manifest; 0: there is none"`
	Rows         int64     `cbor:"2,keyasint,omitzero" json:"rows" doc:"of that version"`
	Findings     []Finding `cbor:"3,keyasint,omitzero" json:"findings,omitzero" doc:"the damaged files, the worst first"`
	MoreFindings int64     `cbor:"4,keyasint,omitzero" json:"more_findings,omitzero" doc:"how many are not listed"`
	Plan         *Plan     `cbor:"5,keyasint,omitzero" json:"plan,omitzero" doc:"the repair; missing if nothing needs one"`
	Notes        []string  `cbor:"6,keyasint,omitzero" json:"notes,omitzero" doc:"what was not checked, or cannot be found"`
	ReadNext     int64     `cbor:"7,keyasint,omitzero" json:"read_next,omitzero" doc:"where the next check with read_bytes goes on; 0: this one reached the end"`
	Repaired     bool      `cbor:"8,keyasint,omitzero" json:"repaired,omitzero" doc:"the steps of the plan were carried out"`
	Record       string    `cbor:"9,keyasint,omitzero" json:"record,omitzero" doc:"the folder in the table with the repair's record, and all that it set aside; an absolute path if it set the whole table aside"`

	Key *Key `cbor:"10,keyasint,omitzero" level:"5" json:"key,omitzero" doc:"missing: none is known, or none was looked for"`
	// Remarks are stored in place of Notes. Read them with Notices.
	Remarks reason.Remarks `cbor:"11,keyasint,omitzero" level:"5" json:"notices,omitzero" doc:"the notes with their fields, and as failures the plan's obstacles; missing: only texts are known"`
}

// Scope says whom a damaged file affects.
type Scope string

// The scopes, the worst first.
const (
	Current  Scope = "current"  // users of the newest version of the table or of a branch; also any manifest, tag or branch
	History  Scope = "history"  // only readers of older versions
	Recorded Scope = "recorded" // the same, and a repair has recorded it as lost
)

// Finding is one damaged file.
type Finding struct {
	File         string `cbor:"1,keyasint" json:"file" doc:"its path in the table, or its URI if it is elsewhere"`
	Kind         string `cbor:"2,keyasint" json:"kind" doc:"manifest, data, blob, deletion, index, transaction, tag or branch"`
	Problem      string `cbor:"3,keyasint" json:"problem" doc:"missing, empty, truncated, zeroed or corrupt; unapplied for the transaction of a late delete; stray for a file of another program, such as a conflict copy"`
	Scope        Scope  `cbor:"4,keyasint" json:"scope" enum:"current,history,recorded" doc:"history: only older versions need it; recorded: and a repair has recorded that"`
	Detail       string `cbor:"5,keyasint,omitzero" json:"detail,omitzero"`
	Branch       string `cbor:"6,keyasint,omitzero" json:"branch,omitzero" doc:"missing: the main one"`
	Index        string `cbor:"7,keyasint,omitzero" json:"index,omitzero"`
	Fragment     *int64 `cbor:"8,keyasint,omitzero" json:"fragment,omitzero"`
	FirstRow     *int64 `cbor:"9,keyasint,omitzero" json:"first_row,omitzero" doc:"the offset of the fragment's first row in last_version"`
	Rows         int64  `cbor:"10,keyasint,omitzero" json:"rows,omitzero" doc:"that are affected in last_version"`
	FirstVersion int64  `cbor:"11,keyasint,omitzero" json:"first_version,omitzero" doc:"the oldest version that needs the file"`
	LastVersion  int64  `cbor:"12,keyasint,omitzero" json:"last_version,omitzero" doc:"the newest one"`
}

// Loss is what a repair costs. It includes the commits whose manifests are lost, as far as their transactions tell.
type Loss struct {
	RowsLost         int64 `cbor:"1,keyasint,omitzero" json:"rows_lost"`
	ReadableRowsLost int64 `cbor:"2,keyasint,omitzero" json:"readable_rows_lost" doc:"those of rows_lost that may still be read, at least in some columns"`
	RowsReturned     int64 `cbor:"3,keyasint,omitzero" json:"rows_returned" doc:"deleted or replaced rows that come back"`
	UnknownCommits   int64 `cbor:"4,keyasint,omitzero" json:"unknown_commits,omitzero" doc:"lost commits whose transactions cannot be read; their rows are not counted, so the other figures are lower bounds"`
}

// Plus returns the loss of two repairs.
func (l Loss) Plus(other Loss) Loss {
	l.RowsLost += other.RowsLost
	l.ReadableRowsLost += other.ReadableRowsLost
	l.RowsReturned += other.RowsReturned
	l.UnknownCommits += other.UnknownCommits
	return l
}

// Plan is a repair. It may have both steps and an obstacle: then the steps repair a part of the damage.
type Plan struct {
	ID            string        `cbor:"1,keyasint" json:"id" doc:"stands for the loss; a REPAIR takes it as accept"`
	Automatic     bool          `cbor:"2,keyasint,omitzero" json:"automatic" doc:"it has steps and loses only what a crash has destroyed, so a rule may carry it out"`
	Loss          Loss          `cbor:"3,keyasint,omitzero" json:"loss"`
	Strategy      Strategy      `cbor:"4,keyasint,omitzero" json:"strategy,omitzero" enum:"rollback,drop-fragments" doc:"missing: the plan needs none"`
	Steps         []Step        `cbor:"5,keyasint,omitzero" json:"steps,omitzero"`
	Alternatives  []Alternative `cbor:"6,keyasint,omitzero" json:"alternatives,omitzero"`
	Leftovers     []string      `cbor:"7,keyasint,omitzero" json:"leftovers,omitzero" doc:"data files of commits whose manifests are lost; no version has their rows"`
	MoreLeftovers int64         `cbor:"8,keyasint,omitzero" json:"more_leftovers,omitzero" doc:"how many are not listed"`
	Obstacle      string        `cbor:"9,keyasint,omitzero" json:"obstacle,omitzero" doc:"what the steps cannot repair, and what to do about it"`

	LateDeletes LateDeletes `cbor:"10,keyasint,omitzero" level:"7" json:"late_deletes,omitzero" enum:"own,all" doc:"the narrowest value of that option with which a REPAIR would delete rows"`
}

// Lossless is the ID of each plan that loses nothing: the start of the SHA-256 of an empty list of losses.
const Lossless = "e3b0c44298fc1c14"

// Lossy reports whether the plan loses rows or brings deleted ones back, or may do so.
func (p Plan) Lossy() bool { return p.Loss != Loss{} }

// Step is a part of a repair.
type Step struct {
	Action string `cbor:"1,keyasint" json:"action" doc:"set_aside, restore_file, recover_rows, rollback, drop_fragments, rebuild_index, drop_index, delete_rows or record"`
	Text   string `cbor:"2,keyasint" json:"text" doc:"in the imperative, with what it loses"`
}

// Alternative is the strategy that a plan did not take.
type Alternative struct {
	Strategy Strategy `cbor:"1,keyasint" json:"strategy" enum:"rollback,drop-fragments"`
	Text     string   `cbor:"2,keyasint" json:"text"`
	Loss     Loss     `cbor:"3,keyasint,omitzero" json:"loss"`
}

// Has reports whether a finding has one of the scopes.
func (r *Report) Has(scopes ...Scope) bool {
	return r != nil && slices.ContainsFunc(r.Findings, func(f Finding) bool { return slices.Contains(scopes, f.Scope) })
}

// Damaged reports whether the table has damage that is neither repaired nor recorded as lost.
func (r *Report) Damaged() bool {
	if r != nil && r.Repaired { // the findings are those from before the repair
		return r.Plan != nil && r.Plan.Obstacle != ""
	}
	return r.Has(Current, History)
}

// HasLost reports whether a repair was carried out at a loss.
func (r *Report) HasLost() bool { return r != nil && r.Repaired && r.Plan != nil && r.Plan.Lossy() }

// Repairable reports whether the plan has steps that were not carried out yet.
func (r *Report) Repairable() bool {
	return r != nil && !r.Repaired && r.Plan != nil && len(r.Plan.Steps) > 0
}

// Accepting returns the options of the REPAIR that carries out the plan of a report, which was made with these options.
// The damaged files are its suspects, so it need not decode the others again.
func (o Options) Accepting(r *Report) Options {
	repair := Options{Copy: o.Copy, Strategy: o.Strategy}
	for _, f := range r.Findings {
		repair.Suspects = append(repair.Suspects, f.File)
	}
	if r.Plan != nil {
		repair.Accept = r.Plan.ID
	}
	return repair
}
