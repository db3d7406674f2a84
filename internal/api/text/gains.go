package text

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// Gain is one figure of what was gained, as "1.2 GB" and "freed".
type Gain struct {
	Figure, Of string
	Poor       bool // it tells of a low recall
}

// MayGoUnused is said of an index for which nothing shows that the application sends its metric.
const MayGoUnused = "it may go unused, as the metric of your queries is not known"

// NoGain says why the speed-up of an index is not claimed as a gain, or nothing if it is.
func NoGain(x report.IndexGain) string {
	switch {
	case x.Unused:
		return "no observed call has used it"
	case x.MetricUnknown:
		return MayGoUnused
	}
	return ""
}

// shownIndexGains is how many indexes have a line of their own.
const shownIndexGains = 5

// Measures returns a line for each of the indexes that save the most time, and then the recalls. They hold whoever built them.
func Measures(g report.Gains) (list []Gain) {
	shown, more := BestIndexes(g)
	for _, x := range shown {
		gain := Gain{Figure: Millis(x.ScanMillis) + " → " + Millis(x.QueryMillis), Of: indexGain(x)}
		if doubt := NoGain(x); doubt != "" {
			gain = Gain{Figure: Millis(x.QueryMillis), Of: gain.Of + "; " + doubt}
		}
		list = append(list, gain)
	}
	if more == 1 {
		list = append(list, Gain{Figure: "1", Of: "more index, which saves less time"})
	} else if more > 1 {
		list = append(list, Gain{Figure: Grouped(int64(more)), Of: "more indexes, which save less time"})
	}
	return append(list, indexTotals(g)...)
}

// BestIndexes returns the few indexes that gain the most, and how many others there are.
func BestIndexes(g report.Gains) (shown []report.IndexGain, more int) {
	shown = g.Indexes[:min(len(g.Indexes), shownIndexGains)]
	return shown, len(g.Indexes) - len(shown) + g.MoreIndexes
}

func indexGain(x report.IndexGain) string {
	text := fmt.Sprintf("%s with %s of %s", timed(x.FetchesRows), x.Index, x.Table)
	if x.Metric != "" {
		text += ", for the metric " + x.Metric
	}
	if x.Bytes > 0 {
		text += "; the index takes " + Bytes(x.Bytes)
	}
	if x.ColdBytes > 0 {
		text += ", and a cold query reads " + Bytes(x.ColdBytes)
	}
	return text
}

// timed says what a query time is of.
func timed(fetchesRows bool) string {
	if fetchesRows {
		return "a query"
	}
	return "a search"
}

// Totals returns the figures of all indexes and jobs together that are not zero.
func Totals(g report.Gains) []Gain { return append(indexTotals(g), Work(g)...) }

// RecallRange sums up the recalls of all indexes in a few words, or is empty.
func RecallRange(g report.Gains) string {
	if g.Measured == 0 {
		return ""
	}
	text := job.FormatRecall(*g.Recall)
	if g.Measured > 1 {
		text = fmt.Sprintf("median %s, lowest %s", text, job.FormatRecall(*g.LowestRecall))
	}
	return text + underFilters(*cmp.Or(g.LowestRecall, g.Recall), g.LowestFilteredRecall)
}

func indexTotals(g report.Gains) (list []Gain) {
	if g.Measured == 1 {
		list = append(list, Gain{Figure: job.FormatRecall(*g.Recall), Of: "recall"})
	} else if g.Measured > 1 {
		list = append(list, Gain{Figure: job.FormatRecall(*g.Recall), Of: fmt.Sprintf("median recall of %d indexes; the lowest is %s", g.Measured, job.FormatRecall(*g.LowestRecall))})
	}
	if g.Measured > 0 {
		list[0].Poor = *cmp.Or(g.LowestRecall, g.Recall) < planner.PoorRecall
	}
	if lowest := g.LowestFilteredRecall; lowest != nil {
		list = append(list, Gain{Figure: job.FormatRecall(*lowest), Of: "recall under the worst filter", Poor: *lowest < planner.PoorRecall})
	}
	if g.IndexBytes > 0 && len(g.Indexes) > 1 {
		list = append(list, Gain{Figure: Bytes(g.IndexBytes), Of: "added by indexes"})
	}
	return list
}

// Work returns what jobs have changed.
func Work(g report.Gains) (list []Gain) {
	count := func(n int64, one, many string) {
		if n == 1 {
			list = append(list, Gain{Figure: "1", Of: one})
		} else if n > 1 {
			list = append(list, Gain{Figure: Grouped(n), Of: many})
		}
	}
	count(g.Built, "index built", "indexes built")
	count(g.Rows, "row indexed", "rows indexed")
	count(g.Fragments, "fragment compacted", "fragments compacted")
	if g.Added > 0 {
		list = append(list, Gain{Figure: Bytes(g.Added), Of: "added"})
	}
	if g.Freed > 0 {
		list = append(list, Gain{Figure: Bytes(g.Freed), Of: "freed"})
	}
	count(g.Requests, "request by jobs", "requests by jobs")
	return list
}

// Grouped is a number with commas between its thousands.
func Grouped(n int64) string {
	digits := strconv.FormatInt(n, 10)
	for at := len(digits) - 3; at > 0 && digits[at-1] != '-'; at -= 3 {
		digits = digits[:at] + "," + digits[at:]
	}
	return digits
}
