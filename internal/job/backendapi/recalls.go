package backendapi

// Recalls tells a worker which recall a table's vector indexes must keep through an optimize or a compaction.
type Recalls struct {
	Indexes map[string]KnownRecall `json:"indexes,omitempty"`
	// NeverRebuild says that the rule forbids a rebuild, also where an optimize would harm the index.
	NeverRebuild bool `json:"never_rebuild,omitzero"`
}

// KnownRecall is that of one index.
type KnownRecall struct {
	Target float64 `json:"target,omitzero"`
	// Measured begins with the oldest. The worker leaves out those from before the index was last trained.
	Measured []PastRecall `json:"measured,omitempty"`
	// Unsplit says that its partitions must not be split. The index notes that too, but an old writer's optimize drops it.
	Unsplit bool `json:"unsplit,omitzero"`
}

// PastRecall was measured on a version of the table.
type PastRecall struct {
	Version int64   `json:"version"`
	Recall  float64 `json:"recall"`
}
