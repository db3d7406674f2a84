package text

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
)

// ParseRecall reads a recall target. Nothing stands for none.
func ParseRecall(s string) (float64, error) {
	if s == "" {
		return 0, nil
	}
	recall, err := strconv.ParseFloat(s, 64)
	if err != nil || recall == 0 {
		return 0, fmt.Errorf("the recall is a share above 0 and at most 1, not %.40q; write it as 0.95", s)
	}
	if refusal := (job.Goal{Recall: recall}).CheckBounds(); refusal != nil {
		return 0, fmt.Errorf("%s; %s", refusal.Message, refusal.Next)
	}
	return recall, nil
}

type sizeUnit struct {
	name  string
	bytes int64
}

var (
	sizeUnits = []sizeUnit{
		{"TiB", 1 << 40}, {"TB", 1e12}, {"GiB", 1 << 30}, {"GB", 1e9}, {"MiB", 1 << 20}, {"MB", 1e6}, {"KiB", 1 << 10}, {"kB", 1e3}, {"B", 1},
	}
	sizeText = regexp.MustCompile(`^(\d*\.?\d+) ?([A-Za-z]+)$`)
)

// ParseSize reads a size bound, as 500MB or 2GiB. Nothing stands for none.
func ParseSize(s string) (int64, error) {
	if s == "" {
		return 0, nil
	}
	if parts := sizeText.FindStringSubmatch(s); parts != nil {
		n, _ := strconv.ParseFloat(parts[1], 64) // too many digits give infinity
		i := slices.IndexFunc(sizeUnits, func(u sizeUnit) bool { return strings.EqualFold(u.name, parts[2]) })
		if i >= 0 {
			if n = math.Round(n * float64(sizeUnits[i].bytes)); n >= 1 && n < math.MaxInt64 {
				return int64(n), nil
			}
		}
	}
	return 0, fmt.Errorf("%.40q is not a size like 500MB or 2GiB", s)
}

// Size is a size bound in its shortest exact spelling, which ParseSize reads.
func Size(n int64) (text string) {
	for _, u := range sizeUnits {
		if next := fmt.Sprintf("%d%s", n/u.bytes, u.name); n > 0 && n%u.bytes == 0 && (text == "" || len(next) < len(text)) {
			text = next
		}
	}
	return text
}

// bounds says what an index has to achieve.
func bounds(recall float64, maxSize int64) (says []string) {
	if recall != 0 {
		says = append(says, fmt.Sprintf("recall at least %v", recall))
	}
	if maxSize != 0 {
		says = append(says, "size at most "+Size(maxSize))
	}
	return says
}

// Estimate says what a build will take.
func Estimate(e job.Estimate, chosen bool) string {
	text := fmt.Sprintf("Rough estimate: %s of processor time, %s of memory, an index of %s",
		Span(time.Duration(e.Seconds)*time.Second), Bytes(roughly(e.Memory)), Bytes(roughly(e.Bytes)))
	if chosen {
		text += ", if the worker chooses " + string(e.Type)
	}
	if e.TooLarge && chosen {
		text += ", the smallest that it can build"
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
