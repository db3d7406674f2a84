package integrity

// Bounds on a key.
const (
	MaxKeyColumns = 64 // as many as a rule can learn
	MaxCandidates = 8
)

// KeySource says how a key is known.
type KeySource string

// The sources, in the order in which they count.
const (
	KeyOfRule    KeySource = "rule"        // or of the request
	KeyOfSchema  KeySource = "primary_key" // Lance does not enforce it
	KeyOfUpserts KeySource = "upserts"     // the rows that recent ones have replaced show it
)

// Key names the columns by which upserts match rows. It holds none of their values.
type Key struct {
	Columns    []string   `cbor:"1,keyasint,omitzero" json:"columns,omitzero" doc:"missing: it is one of the candidates"`
	Source     KeySource  `cbor:"2,keyasint" json:"source" enum:"rule,primary_key,upserts"`
	Guessed    bool       `cbor:"3,keyasint,omitzero" json:"guessed,omitzero" doc:"the upserts do not prove it; enough for an index, but duplicates are not counted"`
	Candidates [][]string `cbor:"4,keyasint,omitzero" json:"candidates,omitzero" doc:"the keys that fit the upserts equally well, if there are several"`
	Duplicates *int64     `cbor:"5,keyasint,omitzero" json:"duplicates,omitzero" doc:"keys that stand in more than one row; missing: not counted"`
	ExtraRows  *int64     `cbor:"6,keyasint,omitzero" json:"extra_rows,omitzero" doc:"rows beyond the first of each key"`
}

// HasDuplicates reports whether some were counted. The key may be nil.
func (k *Key) HasDuplicates() bool { return k != nil && k.Duplicates != nil && *k.Duplicates > 0 }

func (k *Key) clip(name func(string) string) {
	names := func(columns []string) []string { return firstOf(columns, MaxKeyColumns, name) }
	k.Columns = names(k.Columns)
	k.Source = KeySource(name(string(k.Source)))
	k.Candidates = firstOf(k.Candidates, MaxCandidates, names)
}
