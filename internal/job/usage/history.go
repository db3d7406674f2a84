package usage

import (
	"cmp"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/times"
)

const (
	// maxPeriods bounds a history. With the longest step, it reaches back as far as a table's timeline.
	maxPeriods = 90
	// lastFrom is in the year 10889, and keeps the end of a history from overflowing.
	lastFrom times.Millis = 1 << 48
)

// steps are the lengths that a period can have. Each divides the next, so periods merge without being split.
var steps = []time.Duration{
	5 * time.Second, 10 * time.Second, 30 * time.Second, time.Minute, 5 * time.Minute, 10 * time.Minute, 30 * time.Minute,
	time.Hour, 2 * time.Hour, 6 * time.Hour, 12 * time.Hour, times.Day,
}

// History counts calls in periods of equal length. The periods begin at multiples of that length since 1970, so the histories of
// several instances add up in any order. They get longer as the history grows.
type History struct {
	From   times.Millis   `cbor:"1,keyasint,omitzero" json:"from" doc:"when the first period begins"`
	Step   times.Duration `cbor:"2,keyasint,omitzero" json:"step" doc:"the length of a period: 5s, 10s, 30s, 1m, 5m, 10m, 30m, 1h, 2h, 6h, 12h or 24h"`
	Series []Series       `cbor:"3,keyasint,omitzero" json:"series"`
}

// Series counts the calls of one kind that used an index, or those that scanned.
type Series struct {
	Kind    Kind    `cbor:"1,keyasint" json:"kind" enum:"search,text,lookup,count,upsert,delete"`
	Indexed bool    `cbor:"2,keyasint,omitzero" json:"indexed"`
	Counts  []int64 `cbor:"3,keyasint,omitzero" json:"counts" doc:"for each of up to 90 periods; the later ones are left out if they had no such call"`
}

// HistoryAt returns the history of some calls at one time. It is empty if that time is 0.
func HistoryAt(at times.Millis, kind Kind, indexed bool, count int64) History {
	return History{}.Plus(History{From: at, Step: times.Duration(steps[0]), Series: []Series{{kind, indexed, []int64{count}}}})
}

// IsZero reports whether it has no calls.
func (h History) IsZero() bool { return h.From == 0 && h.Step == 0 && len(h.Series) == 0 }

// At returns when a period begins.
func (h History) At(period int) times.Millis {
	return h.From + times.Millis(period)*millis(time.Duration(h.Step))
}

// Periods returns how many it has.
func (h History) Periods() (n int) {
	for _, s := range h.Series {
		n = max(n, len(s.Counts))
	}
	return n
}

// Counts returns those of a series, or nil.
func (h History) Counts(kind Kind, indexed bool) []int64 {
	if i := h.find(kind, indexed); i >= 0 {
		return h.Series[i].Counts
	}
	return nil
}

func (h History) find(kind Kind, indexed bool) int {
	return slices.IndexFunc(h.Series, func(s Series) bool { return s.Kind == kind && s.Indexed == indexed })
}

// cell is one count of a history.
type cell struct {
	at      times.Millis
	step    time.Duration
	kind    Kind
	indexed bool
	count   int64
}

func (h History) cells() (list []cell) {
	for _, s := range h.Series {
		for period, count := range s.Counts {
			if count > 0 && h.At(period) > 0 {
				list = append(list, cell{h.At(period), time.Duration(h.Step), s.Kind, s.Indexed, count})
			}
		}
	}
	return list
}

// Plus returns the sum of two histories, with the shortest step that fits. It drops the days that are 90 or more before the last.
func (h History) Plus(more History) History {
	cells := slices.Concat(h.cells(), more.cells())
	if len(cells) == 0 {
		return History{}
	}
	slices.SortFunc(cells, func(a, b cell) int { return cmp.Compare(a.at, b.at) })
	last := cells[len(cells)-1].at
	cells = slices.DeleteFunc(cells, func(c cell) bool { return periodsApart(c.at, last, times.Day) >= maxPeriods })
	first := cells[0].at
	coarsest := slices.MaxFunc(cells, func(a, b cell) int { return cmp.Compare(a.step, b.step) }).step
	step := times.Day
	if i := slices.IndexFunc(steps, func(s time.Duration) bool { return s >= coarsest && periodsApart(first, last, s) < maxPeriods }); i >= 0 {
		step = steps[i]
	}
	sum := History{From: first - first%millis(step), Step: times.Duration(step)}
	for _, c := range cells {
		i := sum.find(c.kind, c.indexed)
		if i < 0 {
			i = len(sum.Series)
			sum.Series = append(sum.Series, Series{Kind: c.kind, Indexed: c.indexed})
		}
		sum.Series[i].Counts = addAt(sum.Series[i].Counts, periodsApart(first, c.at, step), c.count)
	}
	slices.SortFunc(sum.Series, func(a, b Series) int { return cmp.Compare(a.rank(), b.rank()) })
	return sum
}

// addAt adds to the count of a period in place, and extends the counts up to it.
func addAt(counts []int64, period int, count int64) []int64 {
	for len(counts) <= period {
		counts = append(counts, 0)
	}
	counts[period] = min(counts[period]+count, maxCount)
	return counts
}

func (s Series) rank() int {
	rank := 2 * slices.Index(Kinds, s.Kind)
	if s.Indexed {
		rank++
	}
	return rank
}

func periodsApart(from, until times.Millis, step time.Duration) int {
	return int(until/millis(step) - from/millis(step))
}

func millis(d time.Duration) times.Millis { return times.Millis(d.Milliseconds()) }

// Spread returns the history of some calls that were spread over time like those of this one.
func (h History) Spread(kind Kind, indexed bool, count int64) History {
	cells := h.cells()
	var total float64
	for _, c := range cells {
		total += float64(c.count)
	}
	spread := Series{kind, indexed, make([]int64, h.Periods())}
	var passed, given int64
	for _, c := range cells {
		passed += c.count
		due := int64(float64(count)*float64(passed)/total + 0.5) // rounding the running sum keeps the total
		spread.Counts[periodsApart(h.From, c.at, c.step)] += due - given
		given = due
	}
	return History{}.Plus(History{From: h.From, Step: h.Step, Series: []Series{spread}})
}

func (h History) invalid() bool {
	if h.IsZero() {
		return false
	}
	badCount := func(count int64) bool { return count < 0 || count > maxCount }
	badSeries := func(s Series) bool { return !slices.Contains(Kinds, s.Kind) || slices.ContainsFunc(s.Counts, badCount) }
	return h.From < 0 || h.From > lastFrom || !slices.Contains(steps, time.Duration(h.Step)) || h.Periods() > maxPeriods ||
		len(h.Series) > 2*len(Kinds) || slices.ContainsFunc(h.Series, badSeries)
}
