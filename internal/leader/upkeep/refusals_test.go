package upkeep

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// However a worker leaves a compaction undone, each run and each view says so with its words, also after a failover.
func TestRefusedWorkStaysVisible(t *testing.T) {
	for _, c := range []struct {
		outcome job.WorkerOutcome
		after   time.Duration
		want    report.Condition
	}{
		{job.OutcomeRefused, 5 * time.Minute, report.Attention},
		{job.OutcomeFailed, day, report.Attention},
		{job.OutcomeNothingToDo, 5 * time.Minute, report.Degraded},
		{job.OutcomeConflict, day, report.Degraded},
	} {
		play(t, func(w *world) {
			for range 60 {
				w.write("t", 10)
			}
			w.said = c.outcome
			w.outcome = func(*job.Record) (job.ResultCode, job.Work) { return c.outcome.Code(), job.Work{} }
			w.keep(rule.Rule{Tables: "lake/t", Never: []string{"CLEANUP"}})
			w.wait(c.after)
			for range 5 {
				if v := w.show("t"); v.Condition != c.want || !strings.Contains(v.Trouble(), "told") {
					t.Fatalf("%s: the table is %s: %s", c.outcome, v.Condition, v.Trouble())
				}
				w.expectAgreement()
				w.restart()
				w.wait(time.Minute)
				_, b := w.catchUp("s3://lake", nil)
				if len(b.Report.Refused) != 1 || len(b.Report.Attention) == 1 != (c.want == report.Attention) {
					t.Fatalf("%s: a run leaves %+v", c.outcome, b.Report)
				}
			}
			if jobs := w.jobs(); c.outcome == job.OutcomeNothingToDo && jobs["compact t"] != 1 {
				t.Errorf("the jobs were %v", jobs)
			}
			w.locked(func() { w.outcome = nil })
			w.wait(time.Minute)
			if _, b := w.catchUp("s3://lake", nil); c.outcome == job.OutcomeRefused && len(b.Report.Refused) > 0 {
				t.Errorf("with the cause gone, a run leaves %+v", b.Report)
			}
		})
	}
}

// A task that a setting has kept out starts when the setting changes. One that a worker has refused goes on waiting.
func TestANewSettingEndsTheRefusalsOfAdmission(t *testing.T) {
	play(t, func(w *world) {
		admit := w.submit
		w.submit = func(ctx context.Context, s intake.Submission) (intake.SubmissionOutcome, error) {
			var allowed bool
			w.Read(func(l *job.Live) { allowed = l.Settings().LocalDatasetsAllowed })
			if !allowed && strings.Contains(s.Table, "local") {
				return intake.SubmissionOutcome{}, &refuse.Refusal{Code: refuse.CodeLocalDataset, Message: "the setting is false"}
			}
			return admit(ctx, s)
		}
		w.restart()
		for range 60 {
			w.write("local", 10)
			w.write("other", 10)
		}
		w.said = job.OutcomeRefused
		w.outcome = func(*job.Record) (job.ResultCode, job.Work) { return job.OutcomeRefused.Code(), job.Work{} }
		w.keep(rule.Rule{Tables: "lake/*", Never: []string{"CLEANUP"}})
		w.wait(5 * time.Minute)
		if v := w.show("local"); !strings.Contains(v.Trouble(), "the setting is false") {
			t.Fatalf("the table is %s: %s", v.Condition, v.Trouble())
		}
		w.locked(func() { w.outcome = nil })
		w.must(job.ChangeSettings{Header: w.head("ops"), Values: []settings.Value{{Name: "local_datasets.allowed", Value: "true"}}})
		w.wait(time.Minute)
		if jobs, v := w.jobs(), w.show("local"); jobs["compact local"] != 1 || jobs["compact other"] != 1 || v.Trouble() != "" {
			t.Errorf("the jobs were %v, and the table has the trouble %q", jobs, v.Trouble())
		}
	})
}

// A job that succeeds with other indexes does not hide the one that it has refused.
func TestASkippedIndexIsRefused(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.index(lance.Index{Name: "a", Covers: roaring.BitmapOf(0)})
		w.index(lance.Index{Name: "b", Covers: roaring.BitmapOf(0)})
		w.write("t", 1000)
		w.message = "text is not read; skipped a: wrong"
		w.skipped = []job.SkippedIndex{{Index: "b", Code: reason.ReaderTooOld, Detail: "too old; upgrade"}}
		w.keep(rule.Rule{Tables: "lake/t"})
		w.wait(5 * time.Minute)
		w.write("t", 1000)
		if got := w.refusals("t"); len(got) != 1 || !strings.HasSuffix(got[0].Detail, "in b: job 1 skipped it: too old; upgrade") {
			t.Errorf("refused are %q", got)
		}
		if why := w.show("t").Why(); why.Code != reason.ReaderTooOld {
			t.Errorf("the reason is %+v", why)
		}
	})
}

func (w *world) refusals(table string) (list []reason.Reason) {
	for _, f := range w.show(table).Findings {
		if f.Refused {
			list = append(list, f.Reason)
		}
	}
	return list
}
