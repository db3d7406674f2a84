package flow

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

const (
	// askEvery is the usual time between two questions for how far some work is.
	askEvery = 200 * time.Millisecond
	// workerPatience is how long a session waits for a worker to come online.
	workerPatience = time.Minute
	// reportTime bounds the last question, which is asked after the time limit.
	reportTime = 5 * time.Second
)

// RunOptions are the flags of run.
type RunOptions struct {
	Edit    rule.Edit // that the flags make
	Flagged bool      // one of them was given
	Tables  []string
	File    string
	Rules   []rule.Rule // of the file
	// EditRules sends the edits, and may ask a person first.
	EditRules func(ctx context.Context, c *client.Client, body api.EditRulesBody, dryRun bool) (api.EditedRules, error)
}

// RunObserver is notified of what a run does.
type RunObserver interface {
	Applied(rules []rule.Rule, follows PlanResult) error
	Finished(api.Job) error
	// Wants reports whether some advice, which costs reads, would be shown.
	Wants(reason.Code) bool
}

// RunResult is what a run has done.
type RunResult struct {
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

	Forbidden []job.ForbiddenJob `json:"forbidden_jobs,omitzero"` // by the run's own change of rules

	Unprotected   []Unprotected `json:"unprotected,omitzero"`
	IndexWarnings []string      `json:"index_warnings,omitzero"` // of the workers that built or checked them
	Prose         []ProseColumn `json:"full_text_columns,omitzero"`
	Next          []string      `json:"next,omitzero"` // runs that build the indexes that the tables would gain from
	Space         *DeadSpace    `json:"space,omitzero"`
	Writes        *WriteAdvice  `json:"scanning_writes,omitzero"`

	Notices reason.Notices `json:"notices,omitzero"` // those of the remainder, and the advice
}

type runner struct {
	*Session
	RunOptions
	observer RunObserver

	edits     []rule.Edit  // that the flags and the file ask for
	asked     []rule.Asked // what they say of deletions
	allTables string       // the pattern of the folder
	first     bool         // no rule was about the folder before
	ask       report.CatchUp
	ended     map[job.ID]bool
	result    RunResult
}

// Run applies the rules that the options ask for, and does what the tables of the session's folder need now.
func Run(ctx context.Context, s *Session, o RunOptions, observer RunObserver) (result *RunResult, _ error) {
	if !s.Remote.Named() && s.Folder.IsEmptyTable() {
		return nil, s.Folder.NoTables() // a journal in it would make it a database
	}
	s.Need = local.NewJournal
	s.Resumes = "the next run goes on from here"
	r := &runner{Session: s, RunOptions: o, observer: observer, ended: map[job.ID]bool{}}
	began := s.Now()
	err := s.Run(ctx, s.FindMaster, func(ctx context.Context) error {
		r.result = RunResult{Folder: s.Folder.String(), Master: s.Address, Jobs: []api.Job{}}
		if err := r.applyEdits(ctx); err != nil {
			return err
		}
		if s.Own != nil {
			if err := s.Own.CancelReclaims(ctx); err != nil {
				return err
			}
		}
		result = &r.result
		err := r.catchUp(ctx)
		err = cmp.Or(err, r.complete(ctx))
		result.Seconds = s.secondsSince(began)
		return err
	})
	switch {
	case err != nil:
		return result, err
	case result.Failed > 0, len(result.Attention) > 0:
		return result, exit.Silently(exit.NeedsAttention)
	case result.Tables+result.Unruled+len(result.Jobs) == 0: // a repair may have set the only table aside
		return result, s.Folder.NoTables()
	}
	return result, nil
}

// catchUp has the master do what is pending.
func (r *runner) catchUp(ctx context.Context) error {
	r.ask = report.CatchUp{Folder: string(r.Folder), Asked: r.asked}
	defer r.Open()
	began := r.Now()
	moving := began
	for {
		r.TakeInbox(ctx) // it may contradict a build
		b, err := r.Master.CatchUp(ctx, r.ask)
		if err != nil {
			return err
		}
		if err := r.record(b); err != nil || b.Done {
			return err
		}
		if b.Work && (b.Paused || b.Halted != "" && r.Now().Sub(moving) > workerPatience) {
			why := b.HaltedWhy
			why.Detail = "no work begins: " + why.Text()
			return &exit.Error{Status: exit.Failed, Why: why}
		}
		var started bool
		if b.Work {
			if started, err = r.StartWorker(ctx); err != nil {
				return err
			}
		}
		if started || !b.Work || b.Halted == "" {
			moving = r.Now()
		}
		r.Open(b.OpenJobs...)
		if err := sleep(ctx, pauseAfter(b, r.Now().Sub(began))); err != nil {
			return err
		}
	}
}

// pauseAfter keeps the cost of the questions small: each goes through all tables, and its answer has all open jobs.
// It grows with the run's age, so a short run does not spend its time waiting, and a long one asks about as often as workers
// tell their progress.
func pauseAfter(b api.Backlog, age time.Duration) time.Duration {
	const perTable, perJob, mostJobs = 20 * time.Microsecond, 25 * time.Millisecond, 32
	const soonest, latest = 10 * time.Millisecond, 800 * time.Millisecond
	byAge := max(min(soonest+age/10, askEvery), min(age/30, latest))
	return byAge + time.Duration(b.Tables)*perTable + time.Duration(min(len(b.OpenJobs), mostJobs))*perJob
}

// record notes an answer, and reports the jobs that have ended.
func (r *runner) record(b api.Backlog) error {
	r.ask.Since = b.Since
	r.ask.Seen = nil
	r.result.Tables = b.Tables
	r.result.Left = b.Left
	r.result.Finished = b.Done
	if b.Report != nil {
		r.result.Remainder = *b.Report
	}
	for _, j := range b.EndedJobs {
		r.ask.Seen = append(r.ask.Seen, j.ID)
		if r.ended[j.ID] {
			continue
		}
		r.ended[j.ID] = true
		j.Why = r.whyOf(j)
		r.result.Jobs = append(r.result.Jobs, j)
		if err := r.observer.Finished(j); err != nil {
			return err
		}
	}
	return nil
}

// complete adds what is left, and the advice, to the result. That is also done for a run that was cut short.
func (r *runner) complete(ctx context.Context) (err error) {
	res := &r.result
	finished := res.Finished
	if finished {
		res.Space = r.findDeadSpace(ctx)
		res.Writes = r.findScanningWrites(ctx)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reportTime)
	defer cancel()
	r.ask.Last = true
	if b, unanswered := r.Master.CatchUp(ctx, r.ask); unanswered == nil {
		err = r.record(b)
		res.Open = only(b.OpenJobs, func(j api.Job) bool { return !finished && j.Progress != nil })
	}
	res.Finished = finished
	if finished {
		res.Left = 0
	}
	res.Unruled = r.countUnruled(ctx)
	r.summarize()
	return err
}

// countUnruled lists the folder once more, unless a rule is about all of it.
func (r *runner) countUnruled(ctx context.Context) int {
	name := r.Name() + "/"
	if r.Folder.IsTable() || slices.ContainsFunc(r.result.Rules, func(rule rule.Rule) bool {
		above, all := strings.CutSuffix(rule.Tables, "**")
		return all && strings.HasPrefix(name, above)
	}) {
		return 0
	}
	list, _ := r.Master.Tables(ctx, report.Query{Condition: report.NoRule, Search: name, Limit: 1}) // it is only advice
	return len(list.Tables) + list.More
}

// FailsRun reports whether a job makes a run fail. A compaction that lost against the application's own writes does not, nor
// does any job that has given way to a writer or a hold.
func FailsRun(j api.Job) bool {
	mayLose := j.Spec.Mutation == mutation.Compact || j.Why.Code == reason.TableBusy
	return j.Failed() && !LeftAsItIs(j) && (!mayLose || j.Result.Outcome != job.OutcomeConflict)
}

// LeftAsItIs reports whether a worker has refused every type of a new index, or left an index as it is, for the sake of an
// older application or of the index's answers. The run lists that with the refused work.
func LeftAsItIs(j api.Job) bool {
	noSafeType := j.Spec.Mutation == mutation.Create && j.Spec.Goal.Choose && j.Why.Code == reason.ReaderTooOld
	return j.Failed() && (noSafeType || j.Why.Code == reason.ExposesBug || planner.FailedItsTest(j.Spec.Mutation, j.Why.Code))
}

// countFailed leaves out the jobs that met damage which a later one has repaired.
func countFailed(jobs []api.Job) (failed int) {
	repaired := map[string]bool{}
	for _, j := range slices.Backward(jobs) {
		table := j.Target.Locator
		repaired[table] = repaired[table] || j.Spec.Mutation == mutation.Repair && j.WentWell()
		if FailsRun(j) && (!repaired[table] || j.Result.Outcome != job.OutcomeDamaged) {
			failed++
		}
	}
	return failed
}

func changedTable(j api.Job) bool {
	idle := j.Result != nil && j.Result.Outcome == job.OutcomeNothingToDo
	return j.State == job.StateCommitted && !j.Spec.Mutation.Def().ReadOnly && !idle
}
