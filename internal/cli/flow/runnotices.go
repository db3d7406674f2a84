package flow

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/application"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// summarize derives the figures and the notices of a run from its jobs and from what it has left.
func (r *runner) summarize() {
	res := &r.result
	var tally report.Tally
	var measured reason.Notices
	for _, j := range res.Jobs {
		tally.Add(&j.Record)
		measured = append(measured, r.indexWarnings(j)...)
	}
	res.Gains = tally.Gains()
	res.Failed = countFailed(res.Jobs)
	res.IndexWarnings = measured.Lines(reason.Warning)
	res.Attention = slices.DeleteFunc(res.Attention, func(t report.UnreadTable) bool { // nobody could restart the application yet
		return t.Why.Code == reason.SearchesScan && slices.ContainsFunc(res.Jobs, func(j api.Job) bool { return j.Target.Locator == t.Locator && j.Spec.Mutation.Builds() })
	})
	r.locate(res.Attention)
	r.locateWork(res.Later)
	r.locateWork(res.Refused)
	built := slices.ContainsFunc(res.Jobs, func(j api.Job) bool { return j.Spec.Mutation.Builds() && j.State == job.StateCommitted })
	if res.HasStaleHandles() && (r.first || built) {
		res.Advice = text.OpenHandles
	}
	warnings := res.Remainder.Notices.Of(reason.Warning)
	for i, n := range warnings {
		warnings[i].Reason = r.Locate(n.Reason, "", "")
	}
	notes := only(res.Remainder.Notices, func(n reason.Notice) bool {
		return n.Code == reason.NewerWriter || n.Code == reason.NoRetention || n.Code == reason.RetentionNeeded
	})
	for i, n := range notes {
		notes[i].Step = r.retentionStep(n)
	}
	res.Notices = slices.Concat(r.advice(), notes, r.indexAdvice(), res.Writes.Notices(), measured, warnings)
	for _, s := range res.Skipped {
		s.Why = r.Locate(s.Why, s.Table, s.Locator)
		res.Notices = append(res.Notices, s.Notice())
	}
	for _, t := range res.Attention {
		res.Notices = append(res.Notices, t.Notice())
	}
}

// retentionStep returns the step of a note as the run's caller can take it. The subject of one on a retention is the rule.
func (r *runner) retentionStep(n reason.Notice) remedy.Step {
	if len(n.Command) > 0 && isInFile(r.edits, n.Subject) { // the next run would undo a command
		return remedy.Do(fmt.Sprintf("%s, give the rule in %s keep_versions: %s", n.Words(), r.File, n.Command[len(n.Command)-1]))
	}
	return r.Locate(n.Reason, "", "").Step
}

// locate gives the commands for tables their paths.
func (s *Session) locate(tables []report.UnreadTable) {
	for i, t := range tables {
		tables[i].Why = s.Locate(t.Why, t.Table, t.Locator)
		if len(t.Why.Command) > 0 {
			tables[i].Error = tables[i].Why.Line()
		}
	}
}

func (s *Session) locateWork(work []report.PlannedJob) {
	for i, w := range work {
		if len(w.Why.Command) > 0 {
			work[i].WaitFor(s.Locate(w.Why, w.Table, w.Locator))
		}
	}
}

// HasStaleHandles reports whether an application may keep a table open without refreshing it.
func (res *RunResult) HasStaleHandles() bool {
	return !res.FreshHandles && res.Tables > res.Applications.FreshTables() && slices.ContainsFunc(res.Rules, func(rule rule.Rule) bool { return !rule.FreshHandles })
}

func (r *runner) advice() (list reason.Notices) {
	res := &r.result
	for _, app := range res.Applications {
		detail := fmt.Sprintf("recognized %s, whose queries send %s", app.Name, app.Metric)
		switch app.Metric {
		case application.NoMetric:
			detail = fmt.Sprintf("recognized %s, whose queries name no metric", app.Name)
		case application.UnknownMetric:
			detail = "has the columns of " + app.Name
			if !slices.ContainsFunc(cmp.Or(ruleFor(res.Rules, app.Tables[0]), &rule.Rule{}).Learned, rule.Use.IsSearched) {
				detail += ", but they do not show which metric its searches use"
			}
		}
		list = append(list, reason.ApplicationFound.With(detail).As(reason.Note).About(andOthers(app.Tables[0], app.Count)))
	}
	list = append(list, r.buildAdvice()...)
	if res.HasStaleHandles() && slices.ContainsFunc(res.Jobs, changedTable) {
		list = append(list, reason.StaleHandles.With("").As(reason.Note))
	}
	if res.Unruled > 0 {
		list = append(list, reason.NoRule.With("no rule matches "+safetext.Counted(res.Unruled, "table")).As(reason.Note))
	}
	if space := res.Space; space != nil && space.DiskFull {
		list = append(list, reason.DiskFull.With("the disk is full").Then(space.Step).As(reason.Failure))
	} else if space != nil && space.matters {
		list = append(list, space.notice())
	}
	return list
}

// andOthers names the first of some tables.
func andOthers(first string, count int) string {
	if count > 1 {
		return first + " and " + safetext.Counted(count-1, "other table")
	}
	return first
}

// buildAdvice says what queries must know of the new vector indexes. A rebuild warns of what it changes.
func (r *runner) buildAdvice() (list reason.Notices) {
	var tables [][]string // of each notice
	for _, j := range r.result.Jobs {
		if j.Spec.Mutation != mutation.Create || j.State != job.StateCommitted {
			continue
		}
		for _, effect := range r.indexEffects(j) {
			i := slices.IndexFunc(list, func(n reason.Notice) bool { return reflect.DeepEqual(n.Reason, effect) })
			if i < 0 {
				i = len(list)
				list = append(list, effect.As(reason.Note))
				tables = append(tables, nil)
			}
			tables[i] = append(tables[i], text.TableName(j.Target))
		}
	}
	for i, names := range tables {
		slices.Sort(names)
		list[i].Subject = andOthers(names[0], len(slices.Compact(names)))
	}
	return list
}

func (r *runner) indexEffects(j api.Job) (effects []reason.Reason) {
	switch metric, source := text.Metric(j), j.Spec.MetricSource; {
	case metric == "", source.IsSent(metric):
	case metric != "l2":
		effects = append(effects, reason.MetricChosen.With("searches without distance_type() now return "+metric+" distances").Then(remedy.Step{}))
	case source == indextype.MetricUnknown, source == "": // a job for another backend has no source
		learn := remedy.Run("", r.Command("learn").With("--", "COMMAND"))
		effects = append(effects, reason.MetricUnknown.With("the index may go unused, since its metric l2 is only a guess").Then(learn))
	}
	if slices.ContainsFunc(text.Measurements(j), func(m job.Measurement) bool { return m.DistanceError != nil && *m.DistanceError > 0 }) {
		effects = append(effects, reason.ScoresChange.With("distances are now approximate; for exact ones, search with .refine_factor(1)").Then(remedy.Step{}))
	}
	return effects
}

// indexWarnings returns what a worker has said of the indexes that a job built or checked.
func (r *runner) indexWarnings(j api.Job) (list reason.Notices) {
	if j.Result == nil {
		return nil
	}
	table := text.TableName(j.Target)
	for _, m := range j.Result.Measurements {
		prose := m.LongTexts && j.Spec.Origin.Rule != ""
		if prose {
			r.result.Prose = append(r.result.Prose, ProseColumn{Table: table, Column: j.Spec.Column, Rule: j.Spec.Origin.Rule})
		}
		notices := m.Notices()
		if len(notices) == 0 || r.rebuiltAfter(j, m.Index) {
			continue
		}
		for _, n := range notices {
			if !prose || n.Code != reason.LongTexts { // the worker's command needs a master that stays, so a run gives its own
				n.Reason = n.For(table)
				list = append(list, n.About(table+", index "+m.Index))
			}
		}
	}
	return list
}

// rebuiltAfter reports whether a later job of the run has replaced an index of a job's table.
func (r *runner) rebuiltAfter(j api.Job, index string) bool {
	return slices.ContainsFunc(r.result.Jobs, func(later api.Job) bool {
		isSame := later.Target.Locator == j.Target.Locator && later.Target.IndexName == index
		return isSame && later.ID > j.ID && later.Spec.Mutation.Builds() && later.State == job.StateCommitted
	})
}

// indexAdvice gives each column that should get another index the step that changes its rule.
func (r *runner) indexAdvice() reason.Notices {
	res := &r.result
	steps := map[string]remedy.Step{}
	for _, one := range res.Rules {
		flags := AdvisedFlags(one, res.IndexAdvice, res.Prose)
		if flags == nil {
			continue
		}
		if isInFile(r.edits, one.Tables) { // the next run would undo a command
			steps[one.Tables] = remedy.Do(fmt.Sprintf("change the rule for %s in %s, as these flags would: %s", one.Tables, r.File, flags))
			continue
		}
		command := r.Command("run")
		if one.Tables != r.allTables {
			command = command.With("--tables", one.Tables)
		}
		steps[one.Tables] = remedy.Run("", command.With(flags...))
		res.Next = append(res.Next, steps[one.Tables].Next)
	}
	return AdvisedColumns(res.IndexAdvice, res.Prose, func(rule string) remedy.Step { return steps[rule] })
}
