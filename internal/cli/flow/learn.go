package flow

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/learn"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// keyTime bounds the wait for the keys of upserts, as a cluster may have no free worker.
const keyTime = 5 * time.Minute

// LearnOptions say what to learn from, and whether to save it.
type LearnOptions struct {
	Folder  string
	Log     *planlog.Reader
	Edit    rule.Edit // that the flags make
	Wrapped bool      // the command has run the application itself
	Yes     bool
	// Seen is called once the rules are known. Agree, if set, is then asked whether to save them.
	Seen  func(*LearnResult) error
	Agree func(context.Context) bool
}

// LearnResult is what a learn has seen and made of it.
type LearnResult struct {
	Folder    string         `json:"folder"`
	Log       planlog.Stats  `json:"log"`
	Tables    []*learn.Table `json:"tables"`
	Elsewhere []string       `json:"other_tables,omitzero"` // that the log names, and the folder does not have
	Rules     []rule.Rule    `json:"rules"`                 // of those tables, as they are to be
	Changed   bool           `json:"changed"`               // they differ from the present ones
	Saved     bool           `json:"saved"`
	Plan      report.Plan    `json:"plan,omitzero"`
	Warnings  []string       `json:"warnings,omitzero"`
	Notices   reason.Notices `json:"notices,omitzero"`

	Forbidden []job.ForbiddenJob `json:"forbidden_jobs,omitzero"` // by the saved rules

	FirstRule bool        `json:"-"` // a table had none so far
	HowToLog  remedy.Step `json:"-"`
}

type learner struct {
	*Session
	LearnOptions
	tables []*watchedTable
	level  int32 // the cluster's feature level
	result LearnResult
}

// Learn makes the rules that follow from a log and from the history of a folder's tables.
func Learn(ctx context.Context, s *Session, o LearnOptions) (_ *LearnResult, err error) {
	if s.Remote.Named() { // only that one needs access to the store
		s.Folder, err = s.ParseFolder(o.Folder)
	} else {
		err = s.Enter(ctx, o.Folder)
	}
	if err != nil {
		return nil, err
	}
	s.Need = local.PreviewJournal
	if o.Yes || o.Agree != nil {
		s.Need = local.NewJournal
	}
	l := &learner{Session: s, LearnOptions: o}
	l.result = LearnResult{Folder: s.Folder.String(), Log: o.Log.Stats(), Tables: []*learn.Table{}, Rules: []rule.Rule{}, HowToLog: l.howToLog()}
	if err := s.Run(ctx, s.FindMaster, l.work); err != nil {
		return nil, err
	}
	if len(l.result.Tables) == 0 {
		return &l.result, l.nothingSeen()
	}
	return &l.result, nil
}

func (l *learner) warn(table string, why reason.Reason) {
	warning := why.As(reason.Warning).About(table)
	l.result.Notices = append(l.result.Notices, warning)
	l.result.Warnings = append(l.result.Warnings, warning.Line())
}

func (l *learner) work(ctx context.Context) (err error) {
	if l.level, err = l.Master.FeatureLevel(ctx); err != nil {
		return err
	}
	if err := l.readTables(ctx); err != nil {
		return err
	}
	if slices.ContainsFunc(l.tables, (*watchedTable).lacksKey) {
		// Whoever has stopped a service may not wait for a worker, and the queries cannot be read again.
		if l.Yes && l.Wrapped {
			if err := l.save(ctx); err != nil {
				return err
			}
		}
		l.findKeys(ctx)
	}
	if err := l.preview(ctx); err != nil {
		return err
	}
	if err := l.Seen(&l.result); err != nil || !l.result.Changed {
		return err
	}
	l.result.Saved = l.Yes || l.Agree != nil && l.Agree(ctx)
	if !l.result.Saved {
		return ctx.Err()
	}
	return l.save(ctx)
}

// edits give each table that has something to keep a rule of its own, as a copy of its present one.
func (l *learner) edits() (list []rule.Edit) {
	for _, t := range l.tables {
		if t.seen == nil {
			continue
		}
		current := cmp.Or(t.rule, &rule.Rule{})
		e := l.Edit
		e.Tables = rule.OnlyTable(t.seen.Name)
		e.CopyOf = current.Tables
		e.NeverMode = rule.NeverAdd
		e.Learned = t.seen.Uses(current.Learned)
		for i, use := range e.Learned {
			e.Learned[i] = job.WithinLevel(use, max(l.level, rule.LearnedLevel))
		}
		if !e.Vectors.IsZero() {
			aimAt(&e, t.seen.Searched(), current)
		}
		if len(e.Learned) > 0 {
			list = append(list, e)
		}
	}
	return list
}

// aimAt has the flags for vector indexes apply to the searched columns. A table without searches is left out.
func aimAt(e *rule.Edit, searched []string, current *rule.Rule) {
	if len(searched) == 0 {
		e.Vectors = rule.IndexGoal{}
		return
	}
	if e.Columns == nil {
		for _, x := range current.Indexes {
			e.Columns = append(e.Columns, x.Word())
		}
	}
	var asked rule.Rule
	asked.AskFor(e.Columns)
	for _, column := range searched {
		if !slices.ContainsFunc(asked.Indexes, func(x rule.Index) bool { return rule.Use{Column: column}.IsOf(x.Column) }) {
			e.Columns = append(slices.Clip(e.Columns), rule.Index{Column: column}.Word())
		}
	}
}

// preview finds the rules that follow, and what they would do about each call.
func (l *learner) preview(ctx context.Context) error {
	if edits := l.edits(); len(edits) > 0 {
		edited, err := l.Master.EditRules(ctx, api.EditRulesBody{Rules: edits, CatchUp: true}, true)
		if err != nil {
			return err
		}
		l.result.Rules = edited.Rules
		l.result.Plan = edited.Plan
	}
	l.adapt(&l.result.Plan)
	l.result.FirstRule = slices.ContainsFunc(l.tables, func(t *watchedTable) bool { return t.seen != nil && t.rule == nil })
	for _, t := range l.tables {
		if t.seen == nil || len(t.seen.Calls) == 0 {
			continue
		}
		var tasks []planner.Chore
		for _, w := range l.result.Plan.Work {
			if w.Locator == t.content.Locator {
				tasks = append(tasks, w.Chore)
			}
		}
		r := rule.Find(l.result.Rules, rule.OnlyTable(t.seen.Name))
		t.seen.Explain(r, tasks)
		l.result.Tables = append(l.result.Tables, t.seen)
		if r != nil && !rule.Same(r, t.rule) {
			l.result.Changed = true
		}
	}
	return nil
}

func (l *learner) save(ctx context.Context) error {
	edits := l.edits()
	if len(edits) == 0 {
		return nil
	}
	edited, err := l.Master.EditRules(ctx, api.EditRulesBody{Rules: edits, Plan: api.PlanNone}, false)
	l.result.Forbidden = edited.Forbidden
	return err
}

// nothingSeen is the failure of a learn that has no call to show.
func (l *learner) nothingSeen() error {
	failure := exit.With(exit.Failed, "nothing was learned of the tables in %s", l.result.Folder)
	switch {
	case len(l.result.Warnings) > 0:
		return failure.Next("see the warnings")
	case l.result.Log.Plans == 0:
		return failure.Next(l.result.HowToLog.Words(), l.result.HowToLog.Command...)
	case len(l.result.Elsewhere) > 0:
		return failure.Next("name the folder of the tables that the application uses")
	}
	return failure.Next("let the application search its tables while it is watched")
}

// howToLog says how to get a log with plans.
func (l *learner) howToLog() remedy.Step {
	setting := planlog.Variable + "=" + planlog.Setting
	if l.Wrapped {
		return remedy.Do("let it search; the process that uses LanceDB must inherit its stderr and " + setting + "; very old clients log no plans")
	}
	action := "start the application with " + setting + " (for pylance, " + planlog.PylanceVariable + "), and pipe its stderr here, as with 2>&1; or run"
	return remedy.Run(action, l.Command("learn").With("--", "COMMAND"))
}
