package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/learn"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// keyTime bounds the wait for the keys of upserts, as a cluster may have no free worker.
const keyTime = 5 * time.Minute

// learner is one learn.
type learner struct {
	*folderSession
	flags   rule.Edit
	yes     bool
	wrapped bool // it has run the application itself

	log    *planlog.Reader
	tables []*watchedTable
	result learnResult
}

// learnResult is what a learn has seen and made of it.
type learnResult struct {
	Folder    string         `json:"folder"`
	Log       planlog.Stats  `json:"log"`
	Tables    []*learn.Table `json:"tables"`
	Elsewhere []string       `json:"other_tables,omitzero"` // that the log names, and the folder does not have
	Rules     []rule.Rule    `json:"rules"`                 // of those tables, as they are to be
	Changed   bool           `json:"changed"`               // they differ from those in force
	Saved     bool           `json:"saved"`
	Plan      report.Plan    `json:"plan,omitzero"`
	Warnings  []string       `json:"warnings,omitzero"`
}

func (l *learner) warn(format string, args ...any) {
	l.result.Warnings = append(l.result.Warnings, fmt.Sprintf(format, args...))
}

// learnFrom makes the rules that follow from a log and from the history of the folder's tables.
func (l *learner) learnFrom(ctx context.Context, dir string, log *planlog.Reader) (err error) {
	if l.access.namesMaster() { // only that one needs access to the store
		l.folder, err = l.folderArg(dir)
	} else {
		err = l.enter(ctx, dir)
	}
	if err != nil {
		return err
	}
	l.log = log
	l.result = learnResult{Folder: l.folder.String(), Log: log.Stats(), Tables: []*learn.Table{}, Rules: []rule.Rule{}}
	l.needs = previewJournal
	if l.yes || l.interactive() {
		l.needs = newJournal
	}
	return l.run(ctx, l.findMaster, l.work)
}

func (l *learner) work(ctx context.Context) error {
	if err := l.readTables(ctx); err != nil {
		return err
	}
	if slices.ContainsFunc(l.tables, (*watchedTable).lacksKey) {
		// Whoever has stopped a service may not wait for a worker, and the queries cannot be read again.
		if l.yes && l.wrapped {
			if err := l.save(ctx); err != nil {
				return err
			}
		}
		l.findKeys(ctx)
	}
	if err := l.preview(ctx); err != nil {
		return err
	}
	if l.output != "json" {
		if err := l.tell(l.seenText); err != nil {
			return err
		}
	}
	if err := l.saveIfAgreed(ctx); err != nil {
		return err
	}
	if err := l.print(l.result, l.endText); err != nil {
		return err
	}
	if len(l.result.Tables) == 0 {
		return l.nothingSeen()
	}
	return nil
}

// edits give each table that has something to keep a rule of its own, as a copy of the one in force.
func (l *learner) edits() (list []rule.Edit) {
	for _, t := range l.tables {
		if t.seen == nil {
			continue
		}
		inForce := cmp.Or(t.rule, &rule.Rule{})
		e := l.flags
		e.Tables = rule.OnlyTable(t.seen.Name)
		e.CopyOf = inForce.Tables
		e.NeverMode = rule.NeverAdd
		e.Learned = t.seen.Uses(inForce.Learned)
		if !e.Vectors.IsZero() {
			aimAt(&e, t.seen.Searched(), inForce)
		}
		if len(e.Learned) > 0 {
			list = append(list, e)
		}
	}
	return list
}

// aimAt has the flags for vector indexes apply to the searched columns. A table without searches is left out.
func aimAt(e *rule.Edit, searched []string, inForce *rule.Rule) {
	if len(searched) == 0 {
		e.Vectors = rule.IndexGoal{}
		return
	}
	if e.Columns == nil {
		for _, x := range inForce.Indexes {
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
		edited, err := l.master.EditRules(ctx, api.EditRulesBody{Rules: edits, CatchUp: true}, true)
		if err != nil {
			return err
		}
		l.result.Rules = edited.Rules
		l.result.Plan = edited.Plan
	}
	if l.own != nil && l.result.Plan.HaltedWhy.Code == reason.NoWorker {
		l.result.Plan.Halted = "" // a run starts one
		l.result.Plan.HaltedWhy = reason.Reason{}
	}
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

func (l *learner) saveIfAgreed(ctx context.Context) error {
	if !l.result.Changed || !l.yes && !l.interactive() {
		return nil
	}
	if !l.yes {
		fmt.Fprint(l.Err, "\nSave this? Type yes or no: ")
		if reply, err := l.reply(ctx); err != nil || !slices.Contains([]string{"yes", "y"}, safetext.Lower(reply)) {
			return ctx.Err()
		}
	}
	err := l.save(ctx)
	l.result.Saved = err == nil
	return err
}

func (l *learner) save(ctx context.Context) error {
	edits := l.edits()
	if len(edits) == 0 {
		return nil
	}
	_, err := l.master.EditRules(ctx, api.EditRulesBody{Rules: edits, Plan: api.PlanNone}, false)
	return err
}

// nothingSeen is the failure of a learn that has no call to show.
func (l *learner) nothingSeen() error {
	next := "let the application search its tables while it is watched"
	switch {
	case len(l.result.Warnings) > 0:
		next = "see the warnings"
	case l.result.Log.Plans == 0:
		next = l.howToLog()
	case len(l.result.Elsewhere) > 0:
		next = "name the folder of the tables that the application uses"
	}
	return &statusError{status: exitFailed, message: "nothing was learned of the tables in " + l.result.Folder, next: next}
}

// howToLog says how to get a log with plans.
func (l *learner) howToLog() string {
	setting := planlog.Variable + "=" + planlog.Setting
	if l.wrapped {
		return "let it search; the process that uses LanceDB must inherit its stderr and " + setting + "; very old clients log no plans"
	}
	return "start the application with " + setting + " (for pylance, " + planlog.PylanceVariable + "), and pipe its stderr here, as with 2>&1; or run: " +
		l.learnCommand() + " -- COMMAND"
}
