package api

import (
	"cmp"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/joblist"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/redaction"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// What the jobs that have ended say of their tables: failures, losses and unfinished erasures.

// recentJobs returns the newest ones that a query selects. A rule's routine successes would crowd out the rest, so they do not count
// toward the limit, and only the last one of each task is among them.
func (s *Server) recentJobs(q joblist.Query) (jobs []*job.Record, err error) {
	seen := map[task]bool{}
	q.Limit = joblist.MaxPageLimit
	q.Also = func(r *job.Record) bool {
		isRoutine := r.IsRoutineSuccess()
		if !isRoutine || !seen[taskOf(r)] {
			jobs = append(jobs, r)
		}
		seen[taskOf(r)] = seen[taskOf(r)] || isRoutine
		return !isRoutine
	}
	_, err = s.cfg.State.List(q)
	return jobs, err
}

// recentFailures returns those of the last day that no later job has made up for.
func (s *Server) recentFailures(jobs []*job.Record) []*FailedJob {
	since := times.MillisOf(s.cfg.Now().Add(-FailedWithin))
	return slices.DeleteFunc(unresolvedFailures(jobs, s.plannerStatus), func(f *FailedJob) bool {
		return f.Result.At < since || f.Spec.OfRule() && f.Result.Why == reason.TableBusy // that is among the delays
	})
}

// jobFindings returns what people's jobs have left undone in a table, and what its repairs have lost. Its tasks tell of the
// other jobs of its rule.
func (s *Server) jobFindings(table job.Target) (list report.Findings, _ error) {
	jobs, err := s.recentJobs(joblist.Query{Locator: table.Locator})
	for _, f := range s.recentFailures(jobs) {
		if !f.Spec.OfRule() {
			j := s.view(&f.Record)
			list = append(list, report.Finding{Severity: report.SeverityWarning, Reason: j.Why, SeenAt: j.Result.At, Job: j.ID})
		}
	}
	for _, f := range unfinishedErasures(jobs) {
		list = append(list, f.Finding)
	}
	for _, r := range lossyRepairs(jobs) {
		why := reason.DataLost.With(r.Report().Plan.Loss.Words()).Then(remedy.Run("for the details, run", r.ID.Command("show")))
		list = append(list, report.Finding{Severity: report.SeverityWarning, Reason: why, SeenAt: r.Result.At, Job: r.ID})
	}
	return list, err
}

// erasure follows the jobs of one table, the oldest first, to see whether a person's erasure has ended.
type erasure struct {
	last     *job.Record // its newest job; nil: nobody has asked for one
	finished bool
	// rewrittenAt is when the compaction began that the next cleanup completes, or 0. What was removed later is for the next erasure.
	rewrittenAt times.Millis
	// goesOn says that the command has compacted the table after the erasure. Its next cleanup then begins no new one.
	goesOn bool
}

func (e *erasure) follow(r *job.Record) {
	switch {
	case r.Spec.Mutation == mutation.Erase:
		isDone := r.Result != nil && r.Result.Figures.Get(redaction.FigureFinished) > 0
		*e = erasure{last: r, finished: isDone && holderIn(r).Code == ""}
	case e.last != nil && e.last.Spec.Mutation == mutation.Erase && !e.finished: // only another with its filter finishes it
	case r.Spec.OfRule():
		e.finished = e.finished || e.last != nil && hasErased(r, e.last.CreatedAt)
	case !r.Spec.Erase:
		e.goesOn = e.goesOn || e.finished && r.Spec.Mutation == mutation.Compact
	case r.Spec.Mutation == mutation.Compact:
		*e = erasure{last: r}
		if r.WentWell() {
			e.rewrittenAt = r.CreatedAt
		}
	case e.goesOn:
		e.goesOn = r.LeftFiles()
	case r.LeftFiles():
		*e = erasure{last: r, rewrittenAt: e.rewrittenAt}
	default:
		*e = erasure{last: r, finished: hasErased(r, cmp.Or(e.rewrittenAt, r.CreatedAt)) && holderIn(r).Code == ""}
	}
}

// hasErased reports whether a job proves that no file has a value which was removed before a time.
func hasErased(r *job.Record, before times.Millis) bool {
	if r.Spec.Mutation != mutation.Cleanup || !r.Spec.Erase || r.Result == nil || !r.WentWell() || r.LeftFiles() {
		return false
	}
	oldest := times.Millis(r.Result.Figures.Get(job.FigureUnerasedSince))
	return r.Result.Figures.Get(job.FigureErasureChecked) > 0 && (oldest == 0 || oldest > before)
}

// holderIn returns what a job that has ended says may still have removed values, or nothing.
func holderIn(r *job.Record) reason.Reason {
	for _, notice := range r.Result.Notices() {
		if notice.Code == reason.NotErased {
			return notice.Reason
		}
	}
	return reason.Reason{}
}

// unfinishedErasures returns the tables in which reclaim --erase has stopped short. The jobs are given the newest first.
func unfinishedErasures(jobs []*job.Record) (list []report.TableFinding) {
	erasures := map[job.TableKey]*erasure{}
	for _, r := range slices.Backward(jobs) {
		key := r.Target.TableKey()
		if erasures[key] == nil {
			erasures[key] = &erasure{}
		}
		erasures[key].follow(r)
	}
	for _, r := range jobs {
		if e := erasures[r.Target.TableKey()]; e.last == r && !e.finished && r.Result != nil {
			name := r.Target.DisplayName()
			found := report.Finding{Severity: report.SeverityWarning, Reason: whyNotErased(r).For(name), SeenAt: r.Result.At, Job: r.ID}
			list = append(list, report.TableFinding{Table: name, Locator: r.Target.Locator, Finding: found})
		}
	}
	return list
}

func whyNotErased(last *job.Record) reason.Reason {
	const unfinished = "an erasure is not finished, so removed values may still be in its files"
	if holder := holderIn(last); holder.Code != "" {
		holder.Detail = unfinished + ": " + holder.Text()
		return holder
	}
	if last.Spec.Mutation == mutation.Erase {
		return reason.NotErased.With("an erasure of rows is not finished, so some versions or files may still have them").
			Then(remedy.Do("unless the command still runs, repeat it with the same filter"))
	}
	again := remedy.Lancemaster("reclaim", remedy.Table, "--erase")
	return reason.NotErased.With(unfinished).Then(remedy.Run("unless the command still runs, repeat it with", again))
}

// lossyRepairs returns those among jobs, the newest first, that no later one has undone.
func lossyRepairs(ended []*job.Record) (repairs []*job.Record) {
	undone := map[job.ID]bool{}
	for _, r := range ended {
		switch {
		case undone[r.ID], r.Result == nil:
		case r.Spec.Mutation == mutation.Undo && r.WentWell():
			undone[r.Spec.Undoes.Job] = true
		case r.Report().HasLost() && len(repairs) < statusRows:
			repairs = append(repairs, r)
		}
	}
	return repairs
}

// newestAfter returns the newest later job on the same table that meets a condition, or 0. If the jobs cannot be read, there is none.
func (s *Server) newestAfter(r *job.Record, meets func(later *job.Record) bool) job.ID {
	q := joblist.Query{Locator: r.Target.Locator, Since: r.CreatedAt, Limit: 1}
	q.Also = func(later *job.Record) bool { return later.ID > r.ID && meets(later) }
	if page, _ := s.cfg.State.List(q); len(page.Jobs) > 0 {
		return page.Jobs[0].ID
	}
	return 0
}

// repeatedBy returns the newest job that has taken up the task of a failed one.
func (s *Server) repeatedBy(failed *job.Record) job.ID {
	return s.newestAfter(failed, func(later *job.Record) bool {
		return taskOf(later) == taskOf(failed) && later.Spec.Undoes.Job == failed.Spec.Undoes.Job
	})
}

// undoneBy returns a job that has undone another, or has rebuilt or dropped its index since. One that is still open counts, too.
func (s *Server) undoneBy(r *job.Record) job.ID {
	undone := map[job.ID]bool{}
	return s.newestAfter(r, func(later *job.Record) bool {
		if undone[later.ID] || later.State.Terminal() && later.State != job.StateCommitted {
			return false
		}
		if later.Spec.Mutation == mutation.Undo {
			undone[later.Spec.Undoes.Job] = true
			return undone[r.ID]
		}
		replaces := later.Spec.Mutation.Builds() || later.Spec.Mutation == mutation.Drop
		return replaces && later.Target.IndexKey == r.Target.IndexKey
	})
}

// plannerStatus is empty for a table without one. If it cannot be read, the jobs alone decide.
func (s *Server) plannerStatus(table job.TableKey) *job.PlannerStatus {
	record, _ := s.cfg.State.TableRecord(table)
	return record.PlannerStatus().Clone()
}

// task is what a job was for.
type task struct {
	table    job.TableKey
	index    string
	mutation mutation.Kind
	erasure  bool // the compaction that erases
	keyOnly  bool
}

func taskOf(r *job.Record) task {
	t := task{table: r.Target.TableKey(), index: r.Target.IndexName, mutation: r.Spec.Mutation, keyOnly: r.Spec.Integrity.KeyOnly}
	t.erasure = t.mutation == mutation.Compact && r.Spec.Erase
	if t.mutation.Builds() {
		t.mutation = mutation.Create
	}
	return t
}

// unresolvedFailures returns the failures among jobs, the newest first, after which the same task has not gone well.
// Only the newest of a rule's successes are kept, so the table's status has a say.
func unresolvedFailures(ended []*job.Record, statusOf func(job.TableKey) *job.PlannerStatus) (failed []*FailedJob) {
	mended, newest := map[task]bool{}, map[task]*FailedJob{}
	for _, r := range ended {
		t := taskOf(r)
		if r.Result == nil { // it is open
			continue
		}
		if r.WentWell() {
			mended[t] = true
			t.erasure = false // it takes the place of the last ordinary compaction
			mended[t] = true
			if t.mutation == mutation.Create || t.mutation == mutation.Drop { // no rows wait for the old index any more
				t.mutation = mutation.Optimize
				mended[t] = true
			}
			continue
		}
		if r.Result.Reason == job.ReasonCancelled || r.Cancelled != nil {
			continue
		}
		status := statusOf(t.table)
		backsOff := slices.ContainsFunc(status.Backoffs, func(b job.Backoff) bool {
			return b.TriedAt == r.CreatedAt && b.Mutation == r.Spec.Mutation && b.Index == t.index
		})
		onAll := t
		onAll.index = ""
		switch {
		case t.erasure && status.Erasure.RewrittenAt > r.Result.At, (mended[t] || mended[onAll]) && !backsOff:
		case newest[t] != nil:
			newest[t].Times++
		default:
			newest[t] = &FailedJob{JobOf(r), 1}
			failed = append(failed, newest[t])
		}
	}
	return failed
}
