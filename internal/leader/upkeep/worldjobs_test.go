package upkeep

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/test/await"
)

// work does a job as a worker would.
func (w *world) work(id job.ID) {
	rec, _ := w.Job(id)
	pool := w.slots
	w.locked(func() {
		if w.short > 0 && rec != nil && rec.Short() {
			pool = w.shortSlots
		}
	})
	pool <- struct{}{}
	defer func() { <-pool }()
	if rec, _ = w.Job(id); rec == nil || rec.State != job.StatePending {
		return
	}
	answer := w.must(job.MarkRunning{
		Header: w.head(job.ActorSystem), Job: id, Expected: rec.Revision, Backend: 1, ProcessEpoch: 1, InvocationID: fmt.Sprint(id), SecretHash: job.Hash{1},
		DeadlineAt: times.MillisOf(time.Now().Add(time.Hour)), Slots: 10_000,
	})
	before, _ := w.Examine(w.t.Context(), rec.Target)
	var took time.Duration
	w.locked(func() { took = cmp.Or(w.slow[rec.Target.Table], w.took) })
	for end := time.After(took); ; {
		changed := w.AppliedChanged()
		if rec, _ = w.Job(id); rec.Cancelled != nil {
			break
		}
		select {
		case <-changed:
			continue
		case <-end:
		}
		break
	}
	code, done := job.CodeNativeOK, job.Work{}
	var outcome func(*job.Record) (job.ResultCode, job.Work)
	w.locked(func() { outcome = w.outcome })
	if outcome != nil {
		code, done = outcome(rec)
	}
	if rec.Cancelled != nil || before == nil {
		code = job.CodeResourceRejected
	}
	end := job.Complete{Header: w.head("backend:1"), Identity: answer.Job.Identity(), Code: code, Message: cmp.Or(w.message, "told"), Proof: job.ProofChildReaped, Work: done}
	end.Skipped = w.skipped
	var verified bool
	w.locked(func() { verified = w.verifier != nil && w.verifier.do(w, rec, &end) })
	if !verified {
		w.carryOut(rec, before, &end)
	}
	if w.eraser != nil {
		w.locked(func() { w.eraser.do(w, rec, &end) })
	}
	w.locked(func() {
		if w.amend != nil {
			w.amend(rec, &end)
		}
	})
	w.report(end)
}

// carryOut changes the table as a job does, and says so in its end.
func (w *world) carryOut(rec *job.Record, before *lance.Dataset, end *job.Complete) {
	code, done := end.Code, end.Work
	var said job.WorkerOutcome
	w.locked(func() {
		if said = w.said; w.engine != nil && code == job.CodeNativeOK {
			if rec, end.Measurements = w.engine.do(rec, before); rec == nil {
				code, end.Code, said = job.CodeResourceRejected, job.CodeResourceRejected, job.OutcomeRejected
			}
		}
	})
	if code == job.CodeNativeOK {
		end.Work.Amount = cmp.Or(w.change(rec, before), done.Amount)
	}
	w.locked(func() {
		if code == job.CodeNativeOK {
			end.Figures = figures(rec, before, done)
		} else {
			end.Outcome = said
		}
	})
}

// report ends a job, and refreshes its table.
func (w *world) report(end job.Complete) {
	id := end.Job
	var took time.Duration
	w.locked(func() { took = w.reporting })
	if took > 0 {
		await.Pass(took)
	}
	w.must(end)
	refreshed := true
	w.locked(func() { w.done, refreshed = append(w.done, w.state.Job(id)), !w.unrefreshed })
	for _, c := range []job.Command{job.RefreshStart{Header: w.head(job.ActorSystem), Job: id}, job.RefreshFinish{Header: w.head(job.ActorSystem), Job: id, Attempt: 1, Evidence: "none"}} {
		rec, _ := w.Job(id)
		if !rec.HoldsFence() || !refreshed {
			return
		}
		if start, ok := c.(job.RefreshStart); ok {
			start.Expected = rec.Revision
			c = start
		}
		w.must(c)
	}
}

// figures are those of a job that rewrites all that it touches.
func figures(rec *job.Record, before *lance.Dataset, done job.Work) job.Figures {
	if rec.Spec.Mutation == mutation.Check {
		return job.Figures{{Name: job.FigureBytesRead, Value: before.Rows * vectorBytes}}
	}
	var bytes int64
	for _, x := range before.Indexes {
		if rec.Spec.Mutation != mutation.Cleanup && (rec.Target.IndexName == "" || x.Name == rec.Target.IndexName) && x.Bytes != 0 {
			bytes += segmentBytes
		}
	}
	if rec.Spec.Mutation == mutation.Compact && done.Amount > 0 {
		for _, f := range before.Fragments {
			bytes += f.Bytes
		}
	}
	return job.Figures{{Name: job.FigureBytesReplaced, Value: bytes}, {Name: job.FigureBytesWritten, Value: bytes}, {Name: job.FigureRows, Value: before.Rows}}
}

// change is what a job does to its table. It covers what was there when it began. It returns the rows that were folded in.
func (w *world) change(rec *job.Record, before *lance.Dataset) (folded int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	d := w.tables[rec.Target.Locator]
	all := roaring.New()
	for _, f := range before.Fragments {
		all.Add(f.ID)
	}
	name := rec.Target.IndexName
	switch rec.Spec.Mutation {
	case mutation.Cleanup, mutation.Check, mutation.Unpin:
		return 0
	case mutation.Compact:
		var rows int64
		d.Fragments = slices.DeleteFunc(d.Fragments, func(f lance.Fragment) bool {
			if all.Contains(f.ID) {
				rows += f.Rows
			}
			return all.Contains(f.ID)
		})
		added := w.added[rec.Target.Locator]
		id := uint32(len(added))
		added[id] = time.Now()
		d.Fragments = append(d.Fragments, lance.Fragment{ID: id, Rows: rows, Bytes: rows})
		for i, x := range d.Indexes {
			covers := x.Covers.Clone()
			if roaring.AndNot(all, covers).IsEmpty() { // all that was compacted
				covers.Add(id)
			}
			d.Indexes[i].Covers = covers
		}
	default:
		if rec.Spec.Mutation.Builds() {
			d.Indexes = slices.DeleteFunc(d.Indexes, func(x lance.Index) bool { return x.Name == name })
			x := lance.Index{Name: name, Type: rec.Spec.IndexType, FieldIDs: []int32{0}, DatasetVersion: before.Version}
			if column, err := d.Column(rec.Spec.Column); err == nil {
				x.FieldIDs = []int32{column.ID}
			}
			if strings.HasPrefix(rec.Spec.Column, "vec") {
				x.FieldIDs, x.Metric = []int32{1}, lance.L2
			}
			if strings.HasPrefix(rec.Spec.Column, "vec") && w.engine != nil {
				x.Metric, x.TypeURL = metricOf(rec), "/lance.table.VectorIndexDetails"
			}
			d.Indexes = append(d.Indexes, x)
		}
		for i, x := range d.Indexes {
			if name == "" || x.Name == name {
				var rows int64
				for _, f := range before.Fragments {
					if x.Covers != nil && !x.Covers.Contains(f.ID) && x.Name != w.hollow {
						rows += f.Rows
					}
				}
				folded = max(folded, rows)
				d.Indexes[i].Covers, d.Indexes[i].CreatedAt, d.Indexes[i].UUID = all, time.Now(), fmt.Sprint(x.Name, d.Version)
				if x.Name == w.hollow {
					d.Indexes[i].Covers = roaring.New()
				}
			}
		}
	}
	w.commit(d)
	return folded
}
