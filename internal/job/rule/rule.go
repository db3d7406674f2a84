// Package rule describes how tables are to be maintained: the fields of a rule, which tables it counts for, and the
// protections that it gives them.
package rule

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

const (
	defaultLag = times.Duration(time.Hour)

	defaultVerify      = times.Duration(7 * times.Day)
	defaultVerifyBytes = 1_000_000_000
)

// Rule says how the tables under a pattern are to be. What it leaves out has a good default. Each field
// has a row in fields.go.
type Rule struct {
	Tables string `cbor:"1,keyasint" json:"tables" doc:"CATALOG/NAME; * stands for any text in a name, ** for any folders"`
	// Indexes are created where they are missing. Others that a table has are kept fresh, too.
	Indexes      []Index              `cbor:"2,keyasint,omitzero" json:"indexes,omitzero" doc:"that each table gets once it has enough rows"`
	Lag          times.Duration       `cbor:"3,keyasint,omitzero" json:"lag,omitzero" doc:"how long new rows may be missing from an index; default: 1h"`
	Rows         int64                `cbor:"4,keyasint,omitzero" json:"rows,omitzero" minimum:"0" doc:"how many unindexed rows an index may have; default: 5 % of the table"`
	RowsShare    float64              `cbor:"11,keyasint,omitzero" json:"rows_share,omitzero" level:"2" doc:"in place of rows: their share of the table, above 0 and at most 1; rows also takes it, as 5%"`
	KeepVersions times.Duration       `cbor:"5,keyasint,omitzero" json:"keep_versions,omitzero" doc:"compact the tables, and delete the versions that are older than this; forever only compacts; default: neither, unless there is erase_within"`
	Hours        string               `cbor:"6,keyasint,omitzero" json:"hours,omitzero" doc:"when work may begin, as 22:00-06:00 in UTC, or 22:00-06:00 Europe/Berlin; default: always"`
	Never        []string             `cbor:"7,keyasint,omitzero" json:"never,omitzero" doc:"what is not done by itself: OPTIMIZE, REPLACE, COMPACT, CLEANUP, CHECK or VERIFY"`
	OldestReader readers.LanceVersion `cbor:"10,keyasint,omitzero" json:"oldest_reader,omitzero" level:"2" doc:"the oldest library that reads the tables, as lancedb-0.30.0, node-0.26.2 or lance-3.0; older writers count, too"`
	FreshHandles bool                 `cbor:"12,keyasint,omitzero" json:"fresh_handles,omitzero" level:"3" doc:"applications refresh their open handles, so cleanup need not keep the last version that they wrote"`

	Verify      times.Duration `cbor:"13,keyasint,omitzero" json:"verify,omitzero" level:"3" doc:"how often each table is checked for damaged files; default: 7d"`
	VerifyBytes int64          `cbor:"14,keyasint,omitzero" json:"verify_bytes,omitzero" level:"3" minimum:"0" doc:"how many bytes each such verification decodes; the next one goes on from there; default: 1 GB"`
	Repair      bool           `cbor:"15,keyasint,omitzero" json:"repair,omitzero" level:"3" doc:"repair damage without asking, if that loses only what a crash has destroyed"`

	Learned []Use `cbor:"16,keyasint,omitzero" json:"learned,omitzero" level:"5" doc:"how the application uses its columns, as lancemaster learn has seen it; each gets the index that serves it, unless indexes says otherwise. For one table, a list that is left out stays, and an empty one forgets all"`

	EraseWithin times.Duration `cbor:"17,keyasint,omitzero" json:"erase_within,omitzero" level:"5" doc:"how soon deleted and overwritten values are gone from all files of a table; it needs fresh_handles; default: no deadline"`

	Unfiltered bool `cbor:"19,keyasint,omitzero" json:"unfiltered,omitzero" level:"7" doc:"no vector search has a prefilter, so an index may have partitions that read far fewer bytes, and that would fail one"`

	AcceptClientBugs bool `cbor:"20,keyasint,omitzero" json:"accept_client_bugs,omitzero" level:"8" doc:"index as asked, although certain calls of an older application could then lose rows or return wrong ones"`

	Implied string `cbor:"18,keyasint,omitzero" json:"implied,omitzero" level:"6" doc:"nobody has written it: it has what was learned of one table, and else follows the wider rule or the defaults. The value is a checksum, so one that you edit becomes the table's own"`

	UpdatedAt times.Millis `cbor:"8,keyasint,omitzero" json:"updated_at,omitzero"`
	UpdatedBy string       `cbor:"9,keyasint,omitzero" json:"updated_by,omitzero"`
}

// MaxLag is how long new rows may be missing from an index.
func (r *Rule) MaxLag() time.Duration { return time.Duration(cmp.Or(r.Lag, defaultLag)) }

// VerifyEvery is the time between two routine verifications of a table.
func (r *Rule) VerifyEvery() times.Duration { return cmp.Or(r.Verify, defaultVerify) }

// VerifyBudget is how many bytes a routine verification decodes.
func (r *Rule) VerifyBudget() int64 { return cmp.Or(r.VerifyBytes, defaultVerifyBytes) }

// Allows reports whether the rule lets a mutation happen by itself.
func (r *Rule) Allows(m mutation.Kind) bool {
	return !r.Forbids(m) && (r.HasRetention() || !NeedsRetention(m))
}

// Forbids reports whether the rule stands against a mutation that somebody asks for. To have no retention does not.
func (r *Rule) Forbids(m mutation.Kind) bool { return r.Ban(m) != "" }

// Ban says how the rule forbids a mutation, as the rest of a sentence about the rule, or nothing.
func (r *Rule) Ban(m mutation.Kind) string {
	switch {
	case slices.Contains(r.Never, m.String()):
		return "says never " + safetext.Lower(m.String())
	case m == mutation.Cleanup && r.KeepVersions == times.Forever:
		return "keeps versions forever"
	}
	return ""
}

// RowLimit is how many unindexed rows are too many in a table of some rows, or 0 if the rule does not say.
func (r *Rule) RowLimit(rows int64) int64 {
	if r.RowsShare == 0 {
		return r.Rows
	}
	const noise = 1e-6 // 7 % of 100 is a little more than 7 in binary
	return max(1, int64(math.Ceil(r.RowsShare*float64(rows)-noise)))
}

// Same reports whether two rules say the same.
func Same(a, b *Rule) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Tables == b.Tables && !slices.ContainsFunc(fields, func(f Field) bool { return !f.stored.equal(a, b) })
}

// Find returns the rule with a pattern, or nil.
func Find(rules []Rule, tables string) *Rule {
	for i := range rules {
		if rules[i].Tables == tables {
			return &rules[i]
		}
	}
	return nil
}
