package rule

// ScalarRows is from how many rows on a scalar index saves more than its maintenance costs.
const ScalarRows = 25_000

// VectorRows is from how many rows on a rule builds a vector index whose type it leaves open. A scan of fewer takes no longer than
// any query, and an exact index would double their size.
const VectorRows = 1_000
