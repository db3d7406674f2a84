package upkeep

import (
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

func (w *world) warned() (codes []reason.Code) {
	for _, f := range w.service.Overview().Summary("").Warnings {
		codes = append(codes, f.Code)
	}
	return codes
}

func (w *world) adopt() {
	seen := usage.Seen{Learned: []rule.Use{searches("cosine")}}
	w.must(job.Observe{Header: w.head("learn"), Reports: []usage.Report{{Seen: seen, Table: "lake/t", ID: "first"}}, Adopt: []string{"lake/t"}})
	w.wait(10 * time.Minute)
}

func TestARuleOfLearnOnlyAdds(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.fill(3)
		w.withColumns()
		w.adopt()

		w.wait(9 * day)

		if jobs := w.jobs(); jobs["cleanup t"]+jobs["compact t"] > 0 || len(w.warned()) > 0 {
			t.Errorf("after %v, the status warns of %v", jobs, w.warned())
		}
	})
}

func TestASmallTableRaisesNoAlarm(t *testing.T) {
	for rows, indexes := range map[int64]int{550: 0, 5000: 1} {
		play(t, func(w *world) {
			measuring(w)
			w.write("t", rows)
			w.withColumns()
			w.keep(rule.Rule{Tables: "lake/**"})
			w.scanned("t", "cosine")
			w.wait(time.Hour)

			w.scanned("t", "cosine")

			if v := w.show("t"); len(v.Health.Indexes) != indexes || v.Condition != report.Healthy || len(v.Findings) > 0 {
				t.Errorf("%d rows have %d indexes, and are %s with %+v", rows, len(v.Health.Indexes), v.Condition, v.Findings)
			}
		})
	}
}

func TestTheAlarmOfScansHasTheLastOneAndEndsWithItsInstance(t *testing.T) {
	play(t, func(w *world) {
		w.withLearnedIndex("cosine")
		w.scanned("t", "cosine")
		w.wait(15 * time.Minute)
		now := times.MillisOf(time.Now())
		scans := usage.Searches{Column: "vector", Metric: "cosine", FirstAt: now, LastAt: now, ScannedAt: now}
		last := usage.Report{Seen: usage.Seen{Searches: []usage.Searches{scans}}, Table: "lake/t", ID: "last"}

		w.service.Reported(w.t.Context(), "s3://lake/t.lance", last, false)

		if f := w.worst().Findings[0]; f.Code != reason.SearchesScan || f.SeenAt != now || !strings.Contains(f.Detail, time.Now().UTC().Format("15:04")) {
			t.Errorf("at %v, the finding is %+v", time.Now(), f)
		}

		last.Searches[0].EndedAt = now
		w.must(job.Observe{Header: w.head("learn"), Reports: []usage.Report{last}})
		w.wait(time.Minute)
		w.expectHealthy()
	})
}
