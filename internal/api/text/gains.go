package text

import (
	"fmt"
	"strconv"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// Gain is one figure of what was gained, as "1.2 GB" and "freed".
type Gain struct{ Figure, Of string }

// Gains returns the figures that are not zero.
func Gains(g report.Gains) (list []Gain) {
	if g.SpeedUp >= 1.05 {
		list = append(list, Gain{SpeedUp(g.SpeedUp), "faster queries than a scan"})
	}
	if g.Measured == 1 {
		list = append(list, Gain{job.FormatRecall(*g.Recall), "recall"})
	} else if g.Measured > 1 {
		list = append(list, Gain{job.FormatRecall(*g.Recall), fmt.Sprintf("median recall of %d indexes; the lowest is %s", g.Measured, job.FormatRecall(*g.LowestRecall))})
	}
	count := func(n int64, one, many string) {
		if n == 1 {
			list = append(list, Gain{"1", one})
		} else if n > 1 {
			list = append(list, Gain{Grouped(n), many})
		}
	}
	count(g.Built, "index built", "indexes built")
	count(g.Rows, "row indexed", "rows indexed")
	count(g.Fragments, "fragment compacted", "fragments compacted")
	if g.Freed > 0 {
		list = append(list, Gain{Bytes(g.Freed), "freed"})
	}
	return list
}

// SpeedUp is a factor, as 2.5× or 48×.
func SpeedUp(factor float64) string {
	if factor < 9.95 {
		return fmt.Sprintf("%.1f×", factor)
	}
	return Grouped(int64(factor+0.5)) + "×"
}

// Grouped is a number with commas between its thousands.
func Grouped(n int64) string {
	digits := strconv.FormatInt(n, 10)
	for at := len(digits) - 3; at > 0 && digits[at-1] != '-'; at -= 3 {
		digits = digits[:at] + "," + digits[at:]
	}
	return digits
}
