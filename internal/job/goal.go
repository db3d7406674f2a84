package job

// DefaultRecall is the target of a vector index whose request names no type.
const DefaultRecall = 0.95

// MaxQueries bounds the query vectors of a CHECK, in bytes of base64.
const MaxQueries = 512 << 10

// Goal is what a build has to achieve. Only our workers heed it.
type Goal struct {
	// Choose leaves the type and its parameters to the worker. Spec.IndexType and the properties, but for the metric, are
	// then only what another backend builds.
	Choose  bool    `cbor:"1,keyasint,omitzero" json:"choose,omitzero" doc:"the worker chooses the type and its parameters; the result says which"`
	Recall  float64 `cbor:"2,keyasint,omitzero" json:"recall,omitzero" doc:"the least recall@10 of a query without options; an index below it is not committed"`
	MaxSize int64   `cbor:"3,keyasint,omitzero" json:"max_size,omitzero" doc:"bytes; a larger index is not committed"`
	// NoWorse is set where nobody asked for the rebuild.
	NoWorse bool `cbor:"4,keyasint,omitzero" json:"no_worse,omitzero" doc:"an index with a lower recall than the old one is not committed"`
}

// Binding reports whether somebody has set a bound, which only a worker can keep. Choose alone aims at DefaultRecall on a
// worker, and lets other backends build what they always did.
func (g Goal) Binding() bool { return g.Recall != 0 || g.MaxSize != 0 }
