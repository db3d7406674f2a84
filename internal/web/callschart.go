package web

import (
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

const (
	// laneHeight is that of the plot of one kind of call, in pixels.
	laneHeight = 92
	// leastPeriods keeps the first bars of a history from filling the chart.
	leastPeriods = 12
)

// callsChart shows how many calls used an index and how many scanned. It has a lane for each kind, over one time axis.
type callsChart struct {
	chart // what the lanes share
	Lanes []lane
}

// lane is the part of a callsChart for one kind of call.
type lane struct {
	chart
	Periods []period // those that had calls
}

type period struct {
	From             times.Millis
	Scanned, Indexed int64
}

// CallsChart is nil if no call is known with its time.
func (t *table) CallsChart() *callsChart {
	h := t.Observed.Value().History
	if h.IsZero() {
		return nil
	}
	from := seconds(h.From)
	to := seconds(h.At(max(h.Periods(), leastPeriods)))
	step := time.Duration(h.Step)
	c := &callsChart{chart: chart{
		Summary: fmt.Sprintf("calls per %s, as the application has logged them", periodName(step)),
		X:       "time", Y: "calls", From: from - margin*(to-from), To: to + margin*(to-from), Bars: step.Seconds(), Height: laneHeight, Above: true,
	}}
	var jobs []job.Mark
	if t.Timeline != nil {
		jobs = slices.DeleteFunc(slices.Clone(t.Timeline.Marks), func(m job.Mark) bool { return seconds(m.At) < c.From || seconds(m.At) > c.To })
	}
	c.Marks = t.callMarks(jobs, "")
	for _, kind := range usage.Kinds {
		if l := laneOf(c.chart, h, kind); len(l.Periods) > 0 {
			l.Marks = t.callMarks(jobs, kind)
			c.Lanes = append(c.Lanes, l)
		}
	}
	c.Lanes[len(c.Lanes)-1].Above = false
	return c
}

func laneOf(shared chart, h usage.History, kind usage.Kind) lane {
	l := lane{chart: shared}
	l.Title = text.CallsName(kind)
	l.Series = []series{{Label: "used an index", Color: "indexed", Points: []point{}}, {Label: "scanned", Color: "scanned", Points: []point{}}}
	var sums [2]int64
	for i := range h.Periods() {
		p := period{h.At(i), countAt(h.Counts(kind, false), i), countAt(h.Counts(kind, true), i)}
		if p.Scanned+p.Indexed == 0 {
			continue
		}
		l.Periods = append(l.Periods, p)
		for s, n := range []int64{p.Indexed, p.Scanned} {
			sums[s] += n
			if n > 0 {
				l.Series[s].Points = append(l.Series[s].Points, point{seconds(p.From) + l.Bars/2, float64(n), "from " + moment(p.From), text.Grouped(n)})
			}
		}
	}
	l.Summary = fmt.Sprintf("%s scanned, %s used an index", text.Grouped(sums[1]), text.Grouped(sums[0]))
	return l
}

func countAt(counts []int64, period int) int64 {
	if period < len(counts) {
		return counts[period]
	}
	return 0
}

// callMarks marks some jobs, and labels those that have built an index for calls of a kind.
func (t *table) callMarks(jobs []job.Mark, kind usage.Kind) (marks []mark) {
	for _, j := range jobs {
		m := markOf(j)
		if x, found := t.builtBy(j); found {
			m.Text += " " + x.Name
			if t.serves(x, kind) {
				m.Label = x.Name + " built"
			}
		}
		marks = append(marks, m)
	}
	return marks
}

// builtBy returns the index that a job has built, if the table still has one of that name.
func (t *table) builtBy(j job.Mark) (_ health.IndexHealth, found bool) {
	for _, x := range t.Health.Indexes {
		measured := slices.ContainsFunc(t.QualityOf(x.Name).History, func(s job.Sample) bool { return s.Built && s.Job == j.Job })
		st := t.Status.Clone().Index(x.Name)
		if measured || st != nil && st.TrainedAt == j.At && j.Mutation.Builds() {
			return x, true
		}
	}
	return health.IndexHealth{}, false
}

func (t *table) serves(x health.IndexHealth, kind usage.Kind) bool {
	return len(x.Columns) > 0 && slices.ContainsFunc(t.Observed.Calls, func(c usage.Call) bool {
		return c.Kind == kind && usage.Index{Column: x.Columns[0], Type: x.Type}.Serves(c)
	})
}

// periodName is the length of a period as it follows "per".
func periodName(step time.Duration) string {
	unit, name := time.Second, "second"
	switch {
	case step >= times.Day:
		unit, name = times.Day, "day"
	case step >= time.Hour:
		unit, name = time.Hour, "hour"
	case step >= time.Minute:
		unit, name = time.Minute, "minute"
	}
	if step == unit {
		return name
	}
	return safetext.Counted(int64(step/unit), name)
}
