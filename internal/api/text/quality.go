package text

import (
	"fmt"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// IndexRecall is an index's current recall and its target, as "0.97 ± 0.01, target 0.95", or nothing.
func IndexRecall(q planner.IndexQuality) string {
	var parts []string
	if _, known := q.Recall(); known {
		parts = append(parts, sampleRecall(q.Current))
	} else if q.OwnQueries == nil && (q.Target != 0 || EarlierRecall(q) != "") {
		parts = append(parts, "not measured")
	}
	if q.OwnQueries != nil {
		parts = append(parts, sampleRecall(q.OwnQueries)+" with your queries")
	}
	if q.Target != 0 {
		parts = append(parts, fmt.Sprintf("target %g", q.Target))
	}
	return strings.Join(parts, ", ")
}

func sampleRecall(s *job.Sample) string { return fmt.Sprintf("%.2f ± %.2f", *s.Recall, s.RecallError) }

// EarlierRecall lists the recalls before the current one, the oldest first.
func EarlierRecall(q planner.IndexQuality) string {
	earlier := q.History
	if q.Current != nil {
		earlier = earlier[:len(earlier)-1]
	}
	var recalls []string
	for _, s := range earlier {
		if s.Recall != nil {
			recalls = append(recalls, fmt.Sprintf("%.2f", *s.Recall))
		}
	}
	return strings.Join(recalls, " ")
}

// QueryTime says how long a query took with an index and without it, or nothing.
func QueryTime(s *job.Sample) string {
	if s == nil || s.QueryMillis == 0 {
		return ""
	}
	return fmt.Sprintf("%s a query, %s without the index", Millis(s.QueryMillis), Millis(s.ScanMillis))
}
