package text

import (
	"fmt"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
)

// notableLoss is by how much filters must lower a recall for a summary to mention it.
const notableLoss = 0.02

// Brief is [Happened] with only the main figures of a build or a check.
func Brief(j api.Job) string {
	verb := map[mutation.Kind]string{mutation.Create: "built", mutation.Replace: "rebuilt", mutation.Check: "checked"}[j.Spec.Mutation]
	if verb == "" || !verified(j) || len(WrongIndexes(j)) > 0 {
		return Happened(j)
	}
	var indexes []string
	for _, m := range Measurements(j) {
		text := fmt.Sprintf("%s (%s)", m.Index, m.Type)
		if m.Recall != nil {
			text = fmt.Sprintf("%s, recall %s%s", m.Index, job.FormatRecall(*m.Recall), underFilters(*m.Recall, m.FilteredRecall))
		}
		if worst := m.WorstLimit(); worst != nil {
			text += fmt.Sprintf(", %s %s (the application's limit)", worst.Label(), job.FormatRecall(worst.Recall))
		}
		used := j.Spec.MetricSource != indextype.MetricUnknown
		if j.Spec.Mutation == mutation.Create && used && m.QueryMillis > 0 && m.ScanMillis > 0 { // a rebuild replaces no scan
			text += fmt.Sprintf(", query %s → %s", strings.TrimSuffix(Millis(m.ScanMillis), " ms"), Millis(m.QueryMillis))
		}
		indexes = append(indexes, text)
	}
	return verb + " " + strings.Join(indexes, ", and ")
}

func underFilters(recall float64, filtered *float64) string {
	if filtered == nil || *filtered > recall-notableLoss {
		return ""
	}
	return ", " + job.FormatRecall(*filtered) + " under the worst filter"
}
