package indextype

// MetricSource says on what evidence a vector index gets its metric.
type MetricSource string

// The sources, the strongest first. The journal stores them, so their spelling stays.
const (
	MetricOfRequest     MetricSource = "request"     // a person's build has named it
	MetricOfRule        MetricSource = "rule"        // the rule names it
	MetricOfQueries     MetricSource = "queries"     // they were observed to send it
	MetricOfIndex       MetricSource = "index"       // an index that somebody else has defined has it
	MetricOfApplication MetricSource = "application" // every release of the recognized application sends it
	MetricUnknown       MetricSource = "unknown"     // nothing shows which one the queries send
)

// Words names the source after a metric, as in "cosine, as the rule says".
func (s MetricSource) Words() string {
	return map[MetricSource]string{
		MetricOfRequest:     "as it was asked for",
		MetricOfRule:        "as the rule says",
		MetricOfQueries:     "as used by the observed queries",
		MetricOfIndex:       "like the table's own index",
		MetricOfApplication: "as used by the recognized application",
		MetricUnknown:       "since the metric of the queries is not known",
	}[s]
}

// IsSent reports whether the evidence is that the queries name the metric, so that none adopts it from the index. A logged l2
// may stand for none.
func (s MetricSource) IsSent(metric string) bool {
	return (s == MetricOfQueries || s == MetricOfApplication) && metric != "" && metric != "l2"
}
