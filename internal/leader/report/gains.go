package report

import (
	"cmp"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Gains are what jobs have achieved.
type Gains struct {
	Built     int64 `json:"indexes_built"`
	Rows      int64 `json:"rows_indexed" doc:"by builds, and new rows by optimize"`
	Fragments int64 `json:"fragments_compacted"`
	Freed     int64 `json:"bytes_freed"`

	Measured     int      `json:"indexes_measured" doc:"vector indexes whose recall is known"`
	Recall       *float64 `json:"recall,omitzero" doc:"their median"`
	LowestRecall *float64 `json:"lowest_recall,omitzero"`
	SpeedUp      float64  `json:"speed_up,omitzero" doc:"how many times faster a query is with an index than a scan; the median of those that were timed"`
}

// Tally adds up gains.
type Tally struct {
	sums   Gains
	newest map[[2]string]timing // by table and index
}

type timing struct {
	recall      *float64
	query, scan float64
}

// Add counts a job that has ended.
func (t *Tally) Add(r *job.Record) {
	if r.Result == nil {
		return
	}
	amount := r.Result.Work.Amount
	switch m := r.Spec.Mutation; {
	case m == mutation.Optimize:
		t.sums.Rows += amount
	case m == mutation.Compact:
		t.sums.Fragments += amount
	case m == mutation.Cleanup:
		t.sums.Freed += amount
	case r.State != job.StateCommitted:
		return
	case m.Builds():
		t.sums.Built++
		t.sums.Rows += r.Result.Figures.Get(job.FigureRows)
	}
	for _, m := range r.Result.Measurements {
		t.note(r.Target.Locator, m.Index, timing{m.Recall, m.QueryMillis, m.ScanMillis})
	}
}

// AddRecord counts what the journal keeps of a table's jobs since a time.
func (t *Tally) AddRecord(c *job.TableRecord, since times.Millis) {
	for _, d := range c.Days {
		if d.Day >= since {
			t.sums.Rows += d.Rows
			t.sums.Fragments += d.Fragments
			t.sums.Freed += d.Freed
		}
	}
	if c.Status == nil {
		return
	}
	for _, x := range c.Status.Indexes {
		for _, b := range x.Quality.Builds(since) {
			t.sums.Built++
			t.sums.Rows += b.Rows
		}
		if s := x.Quality.Newest(); s != nil && s.Version != 0 && (c.Status.GoneAt == 0 || s.At >= since) {
			t.note(c.Locator, x.Name, timing{s.Recall, s.QueryMillis, s.ScanMillis})
		}
	}
}

// Gains returns the totals.
func (t *Tally) Gains() Gains {
	g := t.sums
	var recalls, speedUps []float64
	for _, x := range t.newest {
		if x.recall != nil {
			recalls = append(recalls, *x.recall)
		}
		if x.query > 0 && x.scan > 0 {
			speedUps = append(speedUps, x.scan/x.query)
		}
	}
	g.Measured = len(recalls)
	g.SpeedUp = median(speedUps)
	if g.Measured > 0 {
		g.Recall = new(median(recalls))
		g.LowestRecall = new(slices.Min(recalls))
	}
	return g
}

func median(list []float64) float64 {
	if len(list) == 0 {
		return 0
	}
	slices.SortFunc(list, cmp.Compare)
	return (list[(len(list)-1)/2] + list[len(list)/2]) / 2
}

func (t *Tally) note(locator, index string, x timing) {
	if t.newest == nil {
		t.newest = map[[2]string]timing{}
	}
	t.newest[[2]string{locator, index}] = x
}
