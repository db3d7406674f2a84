package cli

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

const (
	// askEvery is the time between two questions for how far a run is.
	askEvery = 200 * time.Millisecond
	// haltPatience is how long a run waits for a worker to come online.
	haltPatience = time.Minute
	// reportTime bounds the last question, which is asked after the time limit.
	reportTime = 5 * time.Second
)

// runResult is what a run has done.
type runResult struct {
	Folder  string       `json:"folder"`
	Master  string       `json:"master,omitzero"` // the address of the one that did the work, if it is not the run's own
	Rules   []rule.Rule  `json:"rules"`
	Tables  int          `json:"tables"`
	Unruled int          `json:"tables_without_rule"`
	Jobs    []api.Job    `json:"jobs"` // that have ended, in that order
	Failed  int          `json:"failed_jobs"`
	Gains   report.Gains `json:"gains"`
	report.Remainder
	Finished bool      `json:"finished"`
	Left     int       `json:"tables_left"`
	Open     []api.Job `json:"open_jobs,omitzero"` // that were at work when the run was cut short
	Seconds  float64   `json:"seconds"`
	Advice   string    `json:"advice,omitzero"` // what only the application can do

	Unprotected   []unprotected `json:"unprotected,omitzero"`
	IndexWarnings []string      `json:"index_warnings,omitzero"` // of the workers that built or checked them
	Prose         []proseColumn `json:"full_text_columns,omitzero"`
	Next          []string      `json:"next,omitzero"` // runs that build the indexes that the tables would gain from
	Space         *deadSpace    `json:"space,omitzero"`
	Writes        *writeAdvice  `json:"scanning_writes,omitzero"`

	ask   report.CatchUp
	tally report.Tally
	known map[job.ID]bool
}

// catchUp has the master do what is pending, and shows each job as it ends.
func (r *runner) catchUp(ctx context.Context) error {
	r.result.ask, r.result.known = report.CatchUp{Folder: string(r.folder)}, map[job.ID]bool{}
	bars := r.newProgress()
	defer bars.clear()
	needsWorker, moving := r.own != nil, r.now()
	for {
		b, err := r.master.CatchUp(ctx, r.result.ask)
		if err != nil {
			return err
		}
		if len(b.EndedJobs) > 0 {
			bars.clear()
		}
		if err := r.take(b); err != nil || b.Done {
			return err
		}
		switch {
		case b.Work && b.Paused, b.Work && b.Halted != "" && r.now().Sub(moving) > haltPatience:
			return &statusError{status: exitFailed, message: "no work begins: " + b.Halted}
		case b.Work && needsWorker:
			if err := r.startWorker(ctx); err != nil {
				return err
			}
			needsWorker, moving = false, r.now()
		case !b.Work || b.Halted == "":
			moving = r.now()
		}
		if bars.bars && !r.quiet { // a log has a line for each job, which is enough
			bars.update(b.OpenJobs...)
		}
		select {
		case <-time.After(askEvery + time.Duration(b.Tables)*20*time.Microsecond): // each question goes through all tables
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// take notes an answer, and shows the jobs that have ended.
func (r *runner) take(b api.Backlog) error {
	res := &r.result
	res.ask.Since, res.ask.Seen, res.Tables, res.Left, res.Finished = b.Since, nil, b.Tables, b.Left, b.Done
	if b.Report != nil {
		res.Remainder = *b.Report
	}
	return r.tell(func(out *page) {
		for _, j := range b.EndedJobs {
			if res.ask.Seen = append(res.ask.Seen, j.ID); res.known[j.ID] {
				continue
			}
			res.known[j.ID], res.Jobs = true, append(res.Jobs, j)
			res.tally.Add(&j.Record)
			res.noteWarnings(j)
			r.jobText(out, j)
		}
	})
}

// blames reports whether a job makes the run fail. A compaction that lost against the application's own writes does not.
func blames(j api.Job) bool {
	return j.Failed() && !foundNoSafeType(j) && (j.Spec.Mutation != mutation.Compact || j.Result.Outcome != job.OutcomeConflict)
}

// foundNoSafeType reports whether a worker has refused every type of a new index. The run lists that with the refused work.
func foundNoSafeType(j api.Job) bool {
	return j.Failed() && j.Spec.Mutation == mutation.Create && j.Spec.Goal.Choose && j.Why.Code == reason.ReaderTooOld
}

// countFailed leaves out the jobs that met damage which a later one has repaired.
func countFailed(jobs []api.Job) (failed int) {
	repaired := map[string]bool{}
	for _, j := range slices.Backward(jobs) {
		table := j.Target.Locator
		repaired[table] = repaired[table] || j.Spec.Mutation == mutation.Repair && j.WentWell()
		if blames(j) && (!repaired[table] || j.Result.Outcome != job.OutcomeDamaged) {
			failed++
		}
	}
	return failed
}

// end prints the result, also of a run that was cut short, and makes it the exit status.
func (r *runner) end(ctx context.Context, cause error) error {
	if ctx.Err() != nil {
		cause = r.stopped(context.Cause(ctx))
	}
	r.findDeadSpace(ctx)
	r.result.Writes = r.findScanningWrites(ctx)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reportTime)
	defer cancel()
	res := &r.result
	res.ask.Last = true
	finished := res.Finished
	if b, err := r.master.CatchUp(ctx, res.ask); err == nil {
		cause = cmp.Or(cause, r.take(b))
		res.Open = slices.DeleteFunc(b.OpenJobs, func(j api.Job) bool { return finished || j.Progress == nil })
	}
	if res.Finished = finished; finished {
		res.Left = 0
	}
	r.countUnruled(ctx)
	r.advise()
	res.Failed = countFailed(res.Jobs)
	r.adviseByPath(res.Attention)
	res.Next, _ = r.nextRuns()
	res.Gains, res.Seconds = res.tally.Gains(), r.now().Sub(r.began).Round(time.Millisecond).Seconds()
	switch err := r.printResult(); {
	case err != nil, cause != nil:
		return cmp.Or(cause, err)
	case res.Failed > 0, len(res.Attention) > 0:
		return &statusError{status: exitNeedsCare}
	case res.Tables+res.Unruled+len(res.Jobs) == 0: // a repair may have set the only table aside
		return &statusError{status: exitFailed, message: "there is no Lance table at or below " + res.Folder, next: "check the folder"}
	}
	return nil
}

func (r *runner) printResult() error {
	r.shown = r.openNoticeLog()
	err := r.print(&r.result, r.resultText)
	if err == nil && r.result.Finished && r.output != "json" {
		_ = r.shown.save() // the next run then repeats its notices
	}
	return err
}

// adviseByPath applies [folderSession.byPath] to the errors of tables.
func (r *runner) adviseByPath(tables []report.UnreadTable) {
	for i, t := range tables {
		tables[i].Error = r.byPath(notice{message: t.Error}, t.Table, t.Locator).message
	}
}

// countUnruled lists the folder once more, unless a rule is about all of it.
func (r *runner) countUnruled(ctx context.Context) {
	name := r.name() + "/"
	if r.folder.isTable() || slices.ContainsFunc(r.result.Rules, func(rule rule.Rule) bool {
		above, all := strings.CutSuffix(rule.Tables, "**")
		return all && strings.HasPrefix(name, above)
	}) {
		return
	}
	if l, err := r.master.Tables(ctx, report.Query{Condition: report.NoRule, Search: name, Limit: 1}); err == nil {
		r.result.Unruled = len(l.Tables) + l.More
	}
}

// advise tells of open handles in the first run, and after each build: an application gains nothing until it refreshes.
func (r *runner) advise() {
	res := &r.result
	built := slices.ContainsFunc(res.Jobs, func(j api.Job) bool { return j.Spec.Mutation.Builds() && j.State == job.StateCommitted })
	if res.hasOldHandles() && (r.first || built) {
		res.Advice = text.OpenHandles
	}
}

// hasOldHandles reports whether an application may keep a table open without refreshing it.
func (res *runResult) hasOldHandles() bool {
	return res.Tables > res.Applications.FreshTables() && slices.ContainsFunc(res.Rules, func(rule rule.Rule) bool { return !rule.FreshHandles })
}
