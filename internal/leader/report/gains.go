package report

import (
	"cmp"
	"math"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

// Gains are what jobs have achieved.
type Gains struct {
	Pending bool `json:"pending,omitzero" doc:"a new leader of a large fleet is still adding them up"`

	Built     int64 `json:"indexes_built"`
	Rows      int64 `json:"rows_indexed" doc:"by builds, and new rows by optimize"`
	Fragments int64 `json:"fragments_compacted"`
	Freed     int64 `json:"bytes_freed"`
	Added     int64 `json:"bytes_added,omitzero" doc:"in the data and index files that jobs have written; less bytes_freed, that is about what the store has grown by"`
	Requests  int64 `json:"requests,omitzero" doc:"that workers have made to object stores; those of polls come on top"`

	Measured     int      `json:"indexes_measured" doc:"vector indexes whose recall is known"`
	Recall       *float64 `json:"recall,omitzero" doc:"their median"`
	LowestRecall *float64 `json:"lowest_recall,omitzero"`
	SpeedUp      float64  `json:"speed_up,omitzero" doc:"how many times faster our own query is with an index than a scan; the median of the vector indexes, or else of the others, without the unused ones"`

	LowestFilteredRecall *float64    `json:"lowest_filtered_recall,omitzero" doc:"of any index under any filter that was tried"`
	IndexBytes           int64       `json:"index_bytes,omitzero" doc:"the space that the measured indexes add"`
	Indexes              []IndexGain `json:"indexes,omitzero" doc:"the 20 that save our own query the most time, that one first, and the unused ones last"`
	MoreIndexes          int         `json:"more_indexes,omitzero" doc:"how many others were timed"`
}

// AddDay counts the totals that the journal has of one table and day.
func (g *Gains) AddDay(d job.MaintenanceDay) {
	g.Rows += d.Rows
	g.Fragments += d.Fragments
	g.Freed += d.Freed
	g.Added += d.Added
	g.Requests += d.Requests
}

// mostIndexGains bounds Gains.Indexes.
const mostIndexGains = 20

// IndexGain is what one index gives and costs, as last measured.
type IndexGain struct {
	Table   string `json:"table"`
	Locator string `json:"locator"`
	Index   string `json:"index"`
	Type    string `json:"type,omitzero"`
	Metric  string `json:"metric,omitzero" doc:"the gain holds for queries that send it, or name none"`
	// MetricUnknown is why the text claims no gain.
	MetricUnknown bool `json:"metric_unknown,omitzero" doc:"nothing shows that the application's queries do, so the index may go unused"`
	// Unused is why the index is left out of the speed-up.
	Unused bool `json:"unused,omitzero" doc:"calls of its table were observed, and none has used it, so its speed-up is no gain"`

	ScanMillis  float64 `json:"scan_ms" doc:"the median time of our own query without the index"`
	QueryMillis float64 `json:"query_ms" doc:"the same with it"`
	FetchesRows bool    `json:"fetches_rows,omitzero" doc:"the query has limit 10 and fetches all columns; otherwise the search alone was timed"`
	Bytes       int64   `json:"bytes" doc:"the size of the index"`
	ColdBytes   int64   `json:"cold_bytes,omitzero" doc:"what the first query of a freshly opened table reads"`

	Recall         *float64 `json:"recall,omitzero" doc:"missing: the index is exact"`
	FilteredRecall *float64 `json:"filtered_recall,omitzero" doc:"under the worst of the filters that were tried"`
}

func (x IndexGain) timed() bool { return x.QueryMillis > 0 && x.ScanMillis > 0 }

// saves returns the milliseconds that the index saves a query, or less than any other if no call uses it.
func (x IndexGain) saves() float64 {
	if x.Unused {
		return math.Inf(-1)
	}
	return x.ScanMillis - x.QueryMillis
}

func (x IndexGain) vector() bool { return x.Recall != nil || indextype.Type(x.Type).IsVector() }

// Tally adds up gains.
type Tally struct {
	sums   Gains
	newest map[indexKey]IndexGain
	built  map[string]int64 // the rows of each table's largest build, as its indexes share their rows
}

type indexKey struct{ locator, index string }

// Add counts a job that has ended.
func (t *Tally) Add(r *job.Record) {
	if r.Result == nil {
		return
	}
	t.sums.Added += r.Result.Added()
	t.sums.Freed += r.Erased()
	t.sums.Requests += r.Result.Requests()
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
	case m == mutation.Drop:
		t.Forget(r.Target.Locator, r.Target.IndexName)
	case m.Builds():
		t.addBuild(r.Target.Locator, r.Result.Figures.Get(job.FigureRows))
	}
	for _, m := range r.Result.Measurements {
		t.note(r.Target.DisplayName(), r.Target.Locator, m.Index, job.SampleOf(r, m))
		t.SetMetricSource(r.Target.Locator, m.Index, r.Spec.MetricSource)
	}
}

func (t *Tally) addBuild(locator string, rows int64) {
	if t.built == nil {
		t.built = map[string]int64{}
	}
	t.sums.Built++
	t.sums.Rows += max(rows-t.built[locator], 0)
	t.built[locator] = max(t.built[locator], rows)
}

// AddRecord counts what the journal keeps of a table's jobs since a time.
func (t *Tally) AddRecord(table string, c *job.TableRecord, since times.Millis) {
	for _, d := range c.Days {
		if d.Day >= since {
			t.sums.AddDay(d)
		}
	}
	if c.Status == nil {
		return
	}
	for _, x := range c.Status.Indexes {
		for _, b := range x.Quality.Builds(since) {
			t.addBuild(c.Locator, b.Rows)
		}
		if s := x.Quality.Newest(); s != nil && s.Version != 0 && !x.CoversNothing() && (c.Status.GoneAt == 0 || s.At >= since) {
			t.note(table, c.Locator, x.Name, *s)
			t.SetMetricSource(c.Locator, x.Name, x.Quality.MetricSource)
		}
	}
}

// SetMetricSource notes whether the queries are known to use the metric of an index that was measured.
func (t *Tally) SetMetricSource(locator, index string, source indextype.MetricSource) {
	if x, measured := t.newest[indexKey{locator, index}]; measured && source != "" {
		x.MetricUnknown = source == indextype.MetricUnknown
		t.newest[indexKey{locator, index}] = x
	}
}

// SetUse notes which measured indexes of a table its observed calls have left unused. seen may be nil.
func (t *Tally) SetUse(c *job.TableRecord, seen *usage.Table) {
	if seen == nil || c.Status == nil {
		return
	}
	for _, st := range c.Status.Indexes {
		if x, measured := t.newest[indexKey{c.Locator, st.Name}]; measured {
			x.Unused = seen.LeavesUnused(usage.Index{Column: st.Column, Type: indextype.Type(cmp.Or(st.Type, x.Type)), BuiltAt: st.TrainedAt})
			t.newest[indexKey{c.Locator, st.Name}] = x
		}
	}
}

// Forget takes the measurement of an index out, as it is gone or empty. What its jobs did still counts.
func (t *Tally) Forget(locator, index string) { delete(t.newest, indexKey{locator, index}) }

// Gains returns the totals.
func (t *Tally) Gains() Gains {
	g := t.sums
	var recalls, filtered []float64
	var timed []IndexGain
	for _, x := range t.newest {
		g.IndexBytes += x.Bytes
		if x.Recall != nil {
			recalls = append(recalls, *x.Recall)
		}
		if x.FilteredRecall != nil {
			filtered = append(filtered, *x.FilteredRecall)
		}
		if x.timed() {
			timed = append(timed, x)
		}
	}
	g.Measured = len(recalls)
	if g.Measured > 0 {
		g.Recall = new(median(recalls))
		g.LowestRecall = new(slices.Min(recalls))
	}
	if len(filtered) > 0 {
		g.LowestFilteredRecall = new(slices.Min(filtered))
	}
	g.SpeedUp = speedUp(timed)
	slices.SortFunc(timed, func(a, b IndexGain) int {
		return cmp.Or(cmp.Compare(b.saves(), a.saves()), cmp.Compare(a.Locator, b.Locator), cmp.Compare(a.Index, b.Index))
	})
	g.Indexes = slices.Clone(timed[:min(len(timed), mostIndexGains)])
	g.MoreIndexes = len(timed) - len(g.Indexes)
	return g
}

// speedUp leaves scalar indexes out where there are vector indexes: scans for them are fast anyway, so they would hide the gain.
func speedUp(timed []IndexGain) float64 {
	timed = slices.DeleteFunc(slices.Clone(timed), func(x IndexGain) bool { return x.Unused })
	anyVector := slices.ContainsFunc(timed, IndexGain.vector)
	var factors []float64
	for _, x := range timed {
		if x.vector() || !anyVector {
			factors = append(factors, x.ScanMillis/x.QueryMillis)
		}
	}
	return median(factors)
}

func median(list []float64) float64 {
	if len(list) == 0 {
		return 0
	}
	slices.SortFunc(list, cmp.Compare)
	return (list[(len(list)-1)/2] + list[len(list)/2]) / 2
}

func (t *Tally) note(table, locator, index string, s job.Sample) {
	if s.Rows == 0 || s.Unindexed >= s.Rows { // its queries scanned the table
		t.Forget(locator, index)
		return
	}
	if t.newest == nil {
		t.newest = map[indexKey]IndexGain{}
	}
	t.newest[indexKey{locator, index}] = IndexGain{
		Table: table, Locator: locator, Index: index, Type: s.Type, Metric: s.Metric,
		ScanMillis: s.ScanMillis, QueryMillis: s.QueryMillis, FetchesRows: s.FetchesRows, Bytes: s.Bytes, ColdBytes: s.ColdBytes,
		Recall: s.Recall, FilteredRecall: s.FilteredRecall,
	}
}
