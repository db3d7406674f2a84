package text

import (
	"fmt"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// IndexRecall is an index's current recall and its target, as "0.972 ± 0.006, filtered 0.951 ± 0.010, target 0.95", or nothing.
func IndexRecall(q planner.IndexQuality) string {
	var parts []string
	if _, known := q.Recall(); known {
		parts = append(parts, sampleRecall(q.Current))
		if s := q.Current; s.FilteredRecall != nil {
			parts = append(parts, "filtered "+withError(*s.FilteredRecall, s.FilteredRecallError))
		}
		if worst := q.Current.WorstLimit; worst != nil {
			parts = append(parts, worst.Label()+" "+withError(worst.Recall, worst.RecallError))
		}
	} else if q.OwnQueries == nil && (q.Target != 0 || EarlierRecall(q) != "") {
		parts = append(parts, "not measured")
	}
	if q.OwnQueries != nil {
		parts = append(parts, sampleRecall(q.OwnQueries)+" with your queries")
	}
	if q.Target != 0 {
		parts = append(parts, fmt.Sprintf("target %g", q.Target))
	}
	if len(q.Filters) > 0 {
		under := "also under "
		if q.Target != 0 {
			under = "which also applies under "
		}
		parts = append(parts, under+indextype.FilterWords(q.Filters))
	}
	if len(q.Limits) > 0 && q.Target != 0 {
		parts = append(parts, "also at "+indextype.LimitWords(q.Limits))
	}
	return strings.Join(parts, ", ")
}

func sampleRecall(s *job.Sample) string { return withError(*s.Recall, s.RecallError) }

func withError(recall, margin float64) string {
	return fmt.Sprintf("%s ± %.3f", job.FormatRecall(recall), margin)
}

// LowestRecall is that of a table's worst index, or nothing.
func LowestRecall(qualities []planner.IndexQuality) (shown string) {
	lowest := 1.0
	for _, q := range qualities {
		if recall, known := q.Recall(); known && recall <= lowest {
			lowest, shown = recall, job.FormatRecall(recall)
		}
	}
	return shown
}

// LowestFilteredRecall is that of a table's worst index under its worst filter, or nothing.
func LowestFilteredRecall(qualities []planner.IndexQuality) (shown string) {
	lowest := 1.0
	for _, q := range qualities {
		if s := q.Current; s != nil && s.FilteredRecall != nil && *s.FilteredRecall <= lowest {
			lowest = *s.FilteredRecall
			shown = job.FormatRecall(lowest)
		}
	}
	return shown
}

// EarlierRecall lists the recalls before the current one, the oldest first.
func EarlierRecall(q planner.IndexQuality) string {
	earlier := q.History
	if q.Current != nil {
		earlier = earlier[:len(earlier)-1]
	}
	var recalls []string
	for _, s := range earlier {
		if s.Recall != nil {
			recalls = append(recalls, job.FormatRecall(*s.Recall))
		}
	}
	return strings.Join(recalls, " ")
}

// QueryTime says how long a query took with an index and without it, or nothing.
func QueryTime(s *job.Sample) string {
	if s == nil || s.QueryMillis == 0 {
		return ""
	}
	text := fmt.Sprintf("%s per query, %s without the index", Millis(s.QueryMillis), Millis(s.ScanMillis))
	if s.ColdBytes > 0 {
		text += "; a cold query reads " + Bytes(s.ColdBytes)
	}
	return text
}
