package flow

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/inbox"
	"github.com/lancemaster/lancemaster/internal/cli/learn"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

const (
	// lastWords is how long the end of an application may be delayed for what is not needed to save its calls.
	lastWords = 700 * time.Millisecond
	// lastRound bounds the end once the tables are known, should a master or a store hang in the middle of it.
	lastRound = 20 * time.Second

	mostWarnings = 100
)

// LearnOptions say what to learn from, and whether to save it.
type LearnOptions struct {
	Folder  string
	Log     *planlog.Reader
	Edit    rule.Edit // that the flags make
	Flagged bool      // one of them was given
	Wrapped bool      // the command has run the application itself
	Yes     bool
	// Seen is called once the rules are known. Agree, if set, then puts questions to a person.
	Seen  func(*LearnResult) error
	Agree func(ctx context.Context, question string) bool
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

	Unruled   []string           `json:"tables_without_rule,omitzero"` // and so without indexes
	Forbidden []job.ForbiddenJob `json:"forbidden_jobs,omitzero"`      // by the saved rules

	OfService bool        `json:"-"` // it was all saved while the application ran
	HowToLog  remedy.Step `json:"-"`
}

// BuildsNothing reports whether it is known that no index follows from the rules, as while the tables are small.
func (r *LearnResult) BuildsNothing() bool {
	p := &r.Plan
	isKnown := p.Tables > 0 && p.More == 0 && p.Sample == nil && len(p.Failed) == 0
	return isKnown && !slices.ContainsFunc(p.Work, func(w report.PlannedJob) bool { return w.Mutation.Builds() && !w.State.Stopped() })
}

// Learner follows a log, and the history of a folder's tables. It keeps no master: each of its rounds has a session of its own.
type Learner struct {
	*Session // of the present round
	LearnOptions
	unused *Session // from which each is copied

	tables   []*watchedTable
	rules    []rule.Rule
	owners   map[string]*watchedTable // by the shapes of queries; nil for those of other tables
	logged   []string                 // the paths of tables in the log
	surveyed time.Time                // when all tables were last read
	disowned time.Time                // when the queries without an owner were last forgotten
	placed   int64                    // queries without a table that were given to one

	probed       []string // the logged tables that probe has looked for
	folderJudged bool     // it is known to be the right one, or was said to be wrong

	saving
	result LearnResult
}

// NewLearner returns one that has done nothing yet.
func NewLearner(s *Session, o LearnOptions) *Learner {
	return &Learner{unused: s, LearnOptions: o, result: LearnResult{Tables: []*learn.Table{}, Rules: []rule.Rule{}}}
}

// round works with the master that the folder has now.
func (l *Learner) round(ctx context.Context, prepare func(*local.Session), work func(context.Context) error) (err error) {
	l.Session = &Session{Session: new(*l.unused.Session), Waiter: l.unused.Waiter}
	s := l.Session
	prepare(s.Session)
	if s.Remote.Named() { // only that one needs access to the store
		s.Folder, err = s.ParseFolder(l.Folder)
	} else {
		err = s.Enter(ctx, l.Folder)
	}
	if err != nil {
		return err
	}
	return s.Run(ctx, s.FindMaster, work)
}

// isBrief reports whether somebody waits for the end who has stopped a service, and not for a report.
func (l *Learner) isBrief() bool { return l.Yes && (l.Wrapped || l.followed) }

// Finish learns from the rest of a log that has ended, and returns what follows from all of it.
func (l *Learner) Finish(ctx context.Context) (*LearnResult, error) {
	work := l.reportAndSave
	if deadline := time.Now().Add(lastWords); l.isBrief() {
		work = func(ctx context.Context) error { return l.saveAndReport(ctx, deadline) }
	}
	if err := l.round(ctx, l.prepareLast, work); err != nil {
		if l.isBrief() && l.hasNews() {
			l.Warn("lancemaster: the last calls were not saved")
		}
		return nil, err
	}
	if len(l.result.Tables) == 0 {
		return &l.result, l.nothingSeen()
	}
	return &l.result, nil
}

func (l *Learner) prepareLast(s *local.Session) {
	s.Need = local.PreviewJournal
	if l.Yes || l.Agree != nil {
		s.Need = local.NewJournal
	}
	if l.Yes {
		s.Manner = local.TakesFree
	}
	if l.isBrief() {
		s.Beside = l.Wrapped
		s.Limit = min(s.Limit, roundTime)
	}
	if !l.surveyed.IsZero() {
		s.Limit = min(s.Limit, lastRound)
	}
	if l.followed { // at most the last seconds are at stake
		s.Patience = lastWords
	}
}

func (l *Learner) warn(table string, why reason.Reason) {
	warning := why.As(reason.Warning).About(table)
	if !slices.Contains(l.result.Warnings, warning.Line()) && len(l.result.Warnings) < mostWarnings {
		l.result.Notices = append(l.result.Notices, warning)
		l.result.Warnings = append(l.result.Warnings, warning.Line())
	}
}

// reportAndSave shows what would follow, and saves that if it is agreed.
func (l *Learner) reportAndSave(ctx context.Context) error {
	if l.Posts() {
		return l.saveAndReport(ctx, time.Time{})
	}
	if err := l.collect(ctx, true); err != nil {
		return err
	}
	if err := l.checkFlags(); err != nil {
		return err
	}
	l.findKeys(ctx)
	if err := l.preview(ctx); err != nil {
		return err
	}
	if err := l.report(); err != nil {
		return err
	}
	if !l.Yes && (!l.result.Changed || l.Agree == nil || !l.Agree(ctx, "Save this?")) {
		return ctx.Err()
	}
	if !l.Yes {
		l.offerRetention(ctx)
	}
	l.result.Saved = l.result.Changed
	return l.save(ctx, false)
}

// saveAndReport waits for no worker, and says what the rules will build only if that is known by a deadline.
func (l *Learner) saveAndReport(ctx context.Context, deadline time.Time) error {
	if err := l.collect(ctx, true); err != nil {
		return err
	}
	if err := l.save(ctx, false); err != nil {
		return err
	}
	l.result.Changed = l.hasChanged() || l.Posts() && slices.ContainsFunc(l.tables, (*watchedTable).isSeen)
	l.result.Saved = l.result.Changed
	if l.Posts() {
		return l.report()
	}
	all, err := l.Master.Rules(ctx)
	if err != nil {
		return err
	}
	l.rules = all.Rules
	for _, t := range only(l.tables, (*watchedTable).isSeen) {
		if r := rule.Find(all.Rules, rule.OnlyTable(t.seen.Name)); r != nil {
			l.result.Rules = append(l.result.Rules, *r)
			l.result.Unruled = only(l.result.Unruled, func(name string) bool { return name != t.seen.Name })
			t.key.Columns = r.Key()
			t.seen.SetHistory(t.writes(), t.key, t.content.At)
		}
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	l.result.Plan, _ = l.Master.Plan(ctx, api.PlanBody{Rules: l.result.Rules, CatchUp: true}) // the report does without it
	return l.report()
}

// preview finds the rules that follow, and what they would do.
func (l *Learner) preview(ctx context.Context) error {
	var edits []rule.Edit
	for _, t := range l.tables {
		i := slices.IndexFunc(l.pending, func(e inbox.Entry) bool { return e.Table == t.content.Locator })
		if i < 0 {
			continue
		}
		present := rule.Find(l.rules, t.health.Rule)
		if learned := l.pending[i].LearnedEdit(t.health, present); len(learned.Learned) > 0 {
			edits = append(append(edits, l.pending[i].Edits(t.seen.Name, present)...), learned)
		}
	}
	if len(edits) == 0 {
		return nil
	}
	edited, err := l.Master.EditRules(ctx, api.EditRulesBody{Rules: edits, CatchUp: true}, true)
	if p, refused := errors.AsType[*api.Problem](err); refused && p.Code == refuse.CodePermission { // a token for some tables gets no plan
		merged, _ := rule.Merge(l.rules, edits, rule.Lookups{})
		edited.Rules = merged.Rules
	} else if err != nil {
		return err
	}
	l.result.Rules = append(l.result.Rules, edited.Rules...)
	l.result.Plan = edited.Plan
	l.result.Changed = slices.ContainsFunc(edited.Rules, func(r rule.Rule) bool { return r.Changes(rule.Find(l.rules, r.Tables)) })
	return nil
}

// report completes the result, and shows it.
func (l *Learner) report() error {
	res := &l.result
	res.Folder = l.Session.Folder.String()
	res.HowToLog = l.howToLog()
	res.OfService = l.followed
	res.Log = l.Log.Stats()
	res.Log.Unreadable -= l.placed
	l.adapt(&res.Plan)
	for _, t := range only(l.tables, (*watchedTable).isSeen) {
		var tasks []planner.Task
		for _, w := range res.Plan.Work {
			if w.Locator == t.content.Locator {
				tasks = append(tasks, w.Task)
			}
		}
		t.seen.Ended = l.Wrapped
		t.seen.Explain(cmp.Or(rule.Find(res.Rules, rule.OnlyTable(t.seen.Name)), &rule.Rule{Learned: t.uses}), tasks)
		res.Tables = append(res.Tables, t.seen)
	}
	l.offerSharedRules()
	return l.Seen(res)
}

func ruleFor(rules []rule.Rule, table string) *rule.Rule {
	own := rule.Rule{Tables: rule.OnlyTable(table)}
	return cmp.Or(rule.Find(rules, own.Tables), own.WiderIn(rules))
}

// offerSharedRules names the tables that are alike.
func (l *Learner) offerSharedRules() {
	rules := slices.Concat(l.result.Rules, l.rules)
	var all []report.Profile
	for _, t := range l.tables {
		p := report.Profile{Name: t.name, Schema: health.SchemaOf(t.content.Columns()), Rule: ruleFor(rules, t.name)}
		for _, x := range t.content.Indexes {
			p.Indexed = append(p.Indexed, x.Path)
		}
		all = append(all, p)
	}
	for _, similar := range report.FindSimilar(all) {
		note := similar.Notice()
		note.Reason = l.Locate(note.Reason, "", "")
		l.result.Notices = append(l.result.Notices, note)
	}
}

// nothingSeen is the failure of a learn that has no call to show.
func (l *Learner) nothingSeen() error {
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
func (l *Learner) howToLog() remedy.Step {
	const silent = "; a Rust client without a logger and very old clients log no plans, so name their columns with run --index"
	setting := planlog.Variable + "=" + planlog.Setting
	if l.Wrapped {
		return remedy.Do("let the application run a search in Python or Node.js, in a process that inherits its stderr, PYTHONPATH and NODE_OPTIONS; " +
			"any other logs plans, with their filter values, only if you set " + setting + silent)
	}
	action := "start the application with " + setting + " (for pylance, " + planlog.PylanceVariable + "), and pipe its stderr here, as with 2>&1" + silent + "; or run"
	return remedy.Run(action, l.Command("learn").With("--", "COMMAND"))
}
