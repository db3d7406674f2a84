package indextype

import "github.com/lancemaster/lancemaster/internal/job/predicate"

// Calls are what an application was seen to do with a column whose index nobody has named. A worker plays them with and without
// that index, and builds it only if one of them uses it and none gets worse.
type Calls struct {
	Operators []predicate.Operator `cbor:"1,keyasint,omitzero" json:"operators,omitzero" doc:"by which filters compare the column"`
	Key       []string             `cbor:"2,keyasint,omitzero" json:"key,omitzero" doc:"the columns by which upserts match rows"`
	Text      bool                 `cbor:"3,keyasint,omitzero" json:"text,omitzero" doc:"text searches scan the column"`
	Filters   []string             `cbor:"4,keyasint,omitzero" json:"filters,omitzero" doc:"the columns by which those prefilter"`

	Whole WholeUpserts `cbor:"5,keyasint,omitzero" json:"whole_upserts,omitzero" level:"7" doc:"that a log has shown to send all columns"`
	// Partial may have other keys than Key.
	Partial []PartialUpserts `cbor:"6,keyasint,omitzero" json:"partial_upserts,omitzero" level:"7" doc:"that it has shown to send only some"`

	SubstringLimit int64 `cbor:"7,keyasint,omitzero" json:"substring_limit,omitzero" level:"7" doc:"the smallest limit of the lookups by a substring; it ends a scan early"`
}

// PartialUpserts are those with one key.
type PartialUpserts struct {
	Key  []string `cbor:"1,keyasint" json:"key"`
	Last int64    `cbor:"2,keyasint,omitzero" json:"last_ms" doc:"since 1970"`
}

// WholeUpserts are a series of upserts, by the times of their plans. The application's clock also dates its commits, so a worker
// can find them in the table's history.
type WholeUpserts struct {
	First int64 `cbor:"1,keyasint,omitzero" json:"first_ms" doc:"since 1970"`
	Last  int64 `cbor:"2,keyasint,omitzero" json:"last_ms"`
	Count int64 `cbor:"3,keyasint,omitzero" json:"count"`
}

// MatchesKeys reports whether upserts find their rows through an index of this type, once each column of their key has one.
func (t Type) MatchesKeys() bool { return t == BTree || t == Bitmap }
