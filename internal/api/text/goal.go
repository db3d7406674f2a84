package text

import (
	"encoding/csv"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/estimate"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/value"
)

// ParseRecall reads a recall target. Nothing stands for none.
func ParseRecall(s string) (float64, error) {
	if s == "" {
		return 0, nil
	}
	recall, err := value.Share(s)
	if err != nil {
		return 0, err
	}
	if recall == 0 {
		return 0, fmt.Errorf("the recall is a share above 0 and at most 1, not %.40q; write it as 0.95", s)
	}
	if refusal := (indextype.Goal{Recall: recall}).CheckBounds(); refusal != nil {
		return 0, errors.New(refusal.Error())
	}
	return recall, nil
}

// ParseColumns reads columns with commas between them. As in CSV, a name with a comma is in double quotes. The list is never
// nil, so that an empty one counts as given.
func ParseColumns(s string) []string {
	r := csv.NewReader(strings.NewReader(s))
	r.FieldsPerRecord = -1
	r.LazyQuotes = true
	r.TrimLeadingSpace = true
	records, _ := r.ReadAll() // with these options any text is valid
	columns := []string{}
	for _, column := range slices.Concat(records...) {
		if column = strings.TrimSpace(column); column != "" {
			columns = append(columns, column)
		}
	}
	return columns
}

// FormatColumns writes columns so that ParseColumns reads them.
func FormatColumns(columns []string) string {
	fields := slices.Clone(columns)
	for i, column := range fields {
		if strings.ContainsAny(column, `,"`) {
			fields[i] = `"` + strings.ReplaceAll(column, `"`, `""`) + `"`
		}
	}
	return strings.Join(fields, ", ")
}

// bounds says what an index has to achieve.
func bounds(recall float64, size indextype.SizeBound, filters []string) (says []string) {
	if recall != 0 {
		says = append(says, fmt.Sprintf("recall at least %v", recall))
	}
	if len(filters) > 0 && recall != 0 {
		says = append(says, "also under "+indextype.FilterWords(filters))
	} else if len(filters) > 0 {
		says = append(says, "recall also under "+indextype.FilterWords(filters))
	}
	if !size.IsZero() {
		says = append(says, "size at most "+size.Words())
	}
	return says
}

// Estimate says what a build will take.
func Estimate(e estimate.Estimate, chosen bool) string {
	text := fmt.Sprintf("Rough estimate: %s of processor time, %s of memory, an index of %s",
		Span(time.Duration(e.Seconds)*time.Second), Bytes(roughly(e.Memory)), Bytes(roughly(e.Bytes)))
	if chosen {
		text += ", if the worker chooses " + string(e.Type)
	}
	if e.TooLarge && chosen {
		text += ", the smallest that it can build"
	}
	if e.OverBudget {
		text += ".\nThat is more than any worker's --job-memory; raise it, or set a higher num_partitions"
	}
	if e.TooLarge {
		return text + ".\nThat does not fit --max-size, and a larger index is not committed; raise the bound."
	}
	return text + "."
}

// roughly keeps two digits.
func roughly(n int64) int64 {
	if n < 100 {
		return n
	}
	return 10 * roughly((n+5)/10)
}
