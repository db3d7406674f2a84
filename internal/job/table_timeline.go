package job

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Bounds of a table's timeline.
const (
	maxPoints    = 48
	maxMarks     = 24
	TimelineSpan = 90 * times.Day
)

// Timeline is how a table has changed, for charts. Its lists have the oldest first, and are replaced, never changed.
type Timeline struct {
	Points []Point `cbor:"1,keyasint,omitzero" json:"points" doc:"at most 48 of the last 90 days; the older they are, the further apart"`
	Marks  []Mark  `cbor:"2,keyasint,omitzero" json:"jobs" doc:"the last 24 that have changed the table, measured it, or failed; before them the builds of its indexes, each as a create"`
}

// Point is how a table was at a time. A figure of -1 is not known.
type Point struct {
	At        times.Millis `cbor:"1,keyasint" json:"at"`
	Rows      int64        `cbor:"2,keyasint,omitzero" json:"rows"`
	Unindexed int64        `cbor:"3,keyasint,omitzero" json:"unindexed_rows" doc:"of the index that has the most"`
	Bytes     int64        `cbor:"4,keyasint,omitzero" json:"bytes" doc:"of the newest version"`
	Unused    int64        `cbor:"5,keyasint,omitzero" json:"unused_bytes" doc:"in files that the newest version does not need"`
}

// Mark is a job that has ended. The job itself may have been removed since.
type Mark struct {
	At       times.Millis  `cbor:"1,keyasint" json:"at"`
	Job      ID            `cbor:"2,keyasint" json:"job_id"`
	Mutation mutation.Kind `cbor:"3,keyasint" json:"mutation"`
	Failed   bool          `cbor:"4,keyasint,omitzero" json:"failed,omitzero"`
}

// Last returns the newest point, or the zero value.
func (t Timeline) Last() Point {
	if len(t.Points) == 0 {
		return Point{}
	}
	return t.Points[len(t.Points)-1]
}

// Like reports whether two points have the same figures.
func (p Point) Like(o Point) bool {
	p.At = o.At
	return p == o
}

// With adds a point. To make room, it drops the one whose neighbours are closest for their age.
func (t Timeline) With(p Point) Timeline {
	p.At = max(p.At, t.Last().At)
	expired := p.At - times.Millis(TimelineSpan.Milliseconds())
	points := append(slices.DeleteFunc(slices.Clone(t.Points), func(old Point) bool { return old.At < expired }), p)
	if len(points) > maxPoints {
		gap := func(i int) times.Millis {
			return 1000 * (points[i+1].At - points[i-1].At) / (p.At - points[i-1].At + 1)
		}
		closest := 1
		for i := 2; i < len(points)-1; i++ {
			if gap(i) < gap(closest) {
				closest = i
			}
		}
		points = slices.Delete(points, closest, closest+1)
	}
	t.Points = points
	return t
}

// after notes a job that has ended. Optimize is so frequent that its points follow from its result, at no cost to the log.
func (t Timeline) after(r *Record, status *PlannerStatus) Timeline {
	if p := t.Last(); p.At != 0 && r.Spec.Mutation == mutation.Optimize && r.State == StateCommitted {
		if more := r.Result.Work.Amount - p.Unindexed; more > 0 && p.Rows >= 0 {
			p.Rows += more
			p.Unindexed += more
		}
		p.At = r.Dispatch.StartedAt
		t = t.With(p)
		if !slices.ContainsFunc(status.Indexes, func(x IndexStatus) bool { return x.StaleSince != 0 }) {
			p.At = r.Result.At
			p.Unindexed = 0
			t = t.With(p)
		}
	}
	if r.Result != nil && (r.State == StateCommitted || !r.WentWell() && r.Cancelled == nil && r.Dispatch.Dispatched()) {
		mark := Mark{At: r.Result.At, Job: r.ID, Mutation: r.Spec.Mutation, Failed: !r.WentWell()}
		t.Marks = append(slices.Clone(t.Marks[max(len(t.Marks)-maxMarks+1, 0):]), mark)
	}
	return t
}
