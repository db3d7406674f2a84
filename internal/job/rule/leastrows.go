package rule

// ScalarRows is from how many rows on a scalar index saves more than its maintenance costs.
const ScalarRows = 25_000

// VectorRows is from how many rows on observed searches get a vector index. A scan of fewer takes no longer than any query.
const VectorRows = 1_000
