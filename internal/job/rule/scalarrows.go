package rule

// ScalarRows is from how many rows on a scalar index saves more than its maintenance costs.
const ScalarRows = 25_000
