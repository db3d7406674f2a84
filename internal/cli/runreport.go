package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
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
		if bars.bars { // a log has a line for each job, which is enough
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
			if blames(j) {
				fmt.Fprintf(out, "%s: job %d, %s, failed: %s\n", text.TableName(j.Target), j.ID, strings.ToLower(j.Spec.Mutation.String()), text.Happened(j))
			} else {
				fmt.Fprintf(out, "%s: %s (%s)\n", text.TableName(j.Target), text.Happened(j), text.Duration(text.Took(j, out.now)))
			}
			caveatsText(out, j)
			r.repairText(out, j)
		}
	})
}

// repairText says what a repair has cost, since nobody was asked, or what one would cost that is left to a person.
func (r *runner) repairText(out *page, j api.Job) {
	found := j.Report()
	if found.Repairable() && found.Plan.Lossy() {
		repairs := slices.ContainsFunc(r.result.Rules, func(rule rule.Rule) bool { return rule.Repair })
		if !repairs || !found.Plan.Automatic {
			out.item("loss of a repair: %s", text.Loss(found.Plan.Loss))
			out.item("backup: %s", text.BackupHint(found, j.Spec.Integrity))
		}
	}
	if found == nil || !found.Repaired {
		return
	}
	for _, line := range text.Integrity(found, j.Spec.Integrity) {
		if slices.Contains([]string{"loss", "backup", "left over", "record"}, line.Name) {
			out.item("%s: %s", line.Name, line.Value)
		}
	}
	out.item("to take it back: %s", r.undoCommand(j.ID))
}

// blames reports whether a job makes the run fail. A compaction that lost against the application's own writes does not.
func blames(j api.Job) bool {
	return j.Failed() && (j.Spec.Mutation != mutation.Compact || j.Result.Outcome != job.OutcomeConflict)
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
	switch err := r.print(res, r.resultText); {
	case err != nil, cause != nil:
		return cmp.Or(cause, err)
	case res.Failed > 0, len(res.Attention) > 0:
		return &statusError{status: exitNeedsCare}
	case res.Tables+res.Unruled+len(res.Jobs) == 0: // a repair may have set the only table aside
		return &statusError{status: exitFailed, message: "there is no Lance table at or below " + res.Folder, next: "check the folder"}
	}
	return nil
}

// adviseByPath rewrites the advice to repair a table. Once the run's own master has stopped, only its path finds the table.
func (r *runner) adviseByPath(tables []report.UnreadTable) {
	if r.own == nil {
		return
	}
	for i, t := range tables {
		tables[i].Error = strings.ReplaceAll(t.Error, job.RepairCommand(t.Table), job.RepairCommand(folder(t.Locator).String())+r.sameMaster())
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

func (r *runner) resultText(out *page) {
	res := &r.result
	for _, j := range res.Open {
		fmt.Fprintf(out, "%s: job %d is not finished: %s\n", text.TableName(j.Target), j.ID, text.Standing(j))
		if res.Master == "" && j.Progress.Stage != "build_parts" {
			out.item("this stage starts over; if the next run gets no further, raise --timeout")
		}
	}
	if len(res.Jobs)+len(res.Open) > 0 {
		fmt.Fprintln(out)
	}
	did := text.Counted(len(res.Jobs), "job")
	switch {
	case res.Failed > 0:
		did += fmt.Sprintf(", of which %d failed", res.Failed)
	case len(res.Jobs)+len(res.Later)+len(res.Attention) == 0 && res.Finished:
		did = "nothing was due"
	}
	deferred := slices.DeleteFunc(slices.Clone(res.Later), func(w report.PlannedJob) bool { return w.Refused })
	refused := slices.DeleteFunc(slices.Clone(res.Later), func(w report.PlannedJob) bool { return !w.Refused })
	if len(deferred) > 0 && res.Finished {
		did += ", some work deferred"
	}
	if len(res.Refused) > 0 {
		did += ", some work refused"
	}
	if !res.Finished {
		did += fmt.Sprintf(", %s not finished", text.Counted(res.Left, "table"))
	}
	fmt.Fprintf(out, "%s, %s, in %s.\n", text.Counted(res.Tables, "table"), did, text.Duration(r.now().Sub(r.began)))
	if gains := text.Gains(res.Gains); len(gains) > 0 {
		fmt.Fprintln(out, "\nGained")
		gainsText(out, gains)
	}
	lossesText(out, res.Jobs)
	metricsText(out, res.Jobs, res.Applications)
	undoneText(out, "Deferred", deferred)
	undoneText(out, "Refused", refused)
	res.Space.text(out)
	r.troubleText(out)
	r.indexAdviceText(out)
	if res.Advice != "" && slices.ContainsFunc(res.Jobs, changedTable) {
		fmt.Fprintln(out)
		for line := range strings.SplitSeq(res.Advice, "\n") {
			fmt.Fprintln(out, line)
		}
	}
}

// lossesText repeats what the repairs have cost, since a summary of gains alone would hide it.
func lossesText(out *page, jobs []api.Job) {
	heading := "\nLost in repairs\n"
	for _, j := range jobs {
		if found := j.Report(); found != nil && found.Repaired && found.Plan != nil && found.Plan.Lossy() {
			fmt.Fprint(out, heading)
			heading = ""
			out.item("%s: %s", text.TableName(j.Target), text.Loss(found.Plan.Loss))
		}
	}
}

// undoneText lists tasks that a run has not done, and why.
func undoneText(out *page, heading string, tasks []report.PlannedJob) {
	if len(tasks) == 0 {
		return
	}
	fmt.Fprintln(out, "\n"+heading)
	for _, w := range few(out, tasks) {
		var when string
		switch {
		case w.Refused:
		case w.Stuck || !w.At.Time().After(out.now):
			when = ", not now"
		default:
			when = ", in " + out.age(w.At)
		}
		out.item("%s: %s%s: %s", w.Table, w.Text, when, cmp.Or(w.Waits, w.Reason))
	}
	if more := len(tasks) - len(few(out, tasks)); more > 0 {
		out.item("and %d more; see them with -o wide", more)
	}
}

func changedTable(j api.Job) bool {
	idle := j.Result != nil && j.Result.Outcome == job.OutcomeNothingToDo
	return j.State == job.StateCommitted && !j.Spec.Mutation.Def().ReadOnly && !idle
}

// advise tells of open handles in the first run, and after each build: an application gains nothing until it refreshes.
func (r *runner) advise() {
	res := &r.result
	built := slices.ContainsFunc(res.Jobs, func(j api.Job) bool { return j.Spec.Mutation.Builds() && j.State == job.StateCommitted })
	refreshed := !slices.ContainsFunc(res.Rules, func(rule rule.Rule) bool { return !rule.FreshHandles })
	if res.Tables > res.Applications.FreshTables() && (r.first || built) && !refreshed {
		res.Advice = text.OpenHandles
	}
}

func (r *runner) troubleText(out *page) {
	res := &r.result
	if len(res.Attention) > 0 {
		fmt.Fprintln(out, "\nNeeds attention")
		for _, t := range res.Attention {
			out.item("%s: %s", t.Table, t.Error)
		}
	}
	if len(res.IndexWarnings)+len(res.Warnings)+len(res.Skipped)+res.Unruled > 0 {
		fmt.Fprintln(out)
	}
	shown := res.IndexWarnings
	if !out.wide {
		shown = shown[:min(len(shown), worstShown)]
	}
	gapsText(out, shown, nil)
	if more := len(res.IndexWarnings) - len(shown); more > 0 {
		fmt.Fprintf(out, "%d more warnings about indexes; see them with -o wide\n", more)
	}
	gapsText(out, res.Warnings, res.Skipped)
	if res.Unruled > 0 {
		fmt.Fprintf(out, "Left alone, as no rule matches them: %s. To maintain all, add: --tables '**'\n", text.Counted(res.Unruled, "table"))
	}
	if r.own != nil && res.Failed+len(res.Attention) > 0 {
		fmt.Fprintf(out, "\nOther commands and the pages need a master: lancemaster up %s\n", safetext.Quoted(folder(r.catalog.Root).String()))
	}
}
