package cli

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/application"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
)

// advice returns what a run says once, as a list for each topic.
func (r *runner) advice(out *page) [][]notice {
	return [][]notice{
		r.result.applicationAdvice(), r.buildAdvice(), r.handleAdvice(out.wide), r.result.ruleAdvice(), r.result.Space.advice(out.wide), r.indexAdvice(),
		r.writeAdvice(out.wide),
	}
}

// andOthers names the first of some tables.
func andOthers(first string, count int) string {
	if count > 1 {
		return first + " and " + text.Counted(count-1, "other table")
	}
	return first
}

func (res *runResult) applicationAdvice() (list []notice) {
	for _, app := range res.Applications {
		message := fmt.Sprintf("recognized %s, whose queries send %s", app.Name, app.Metric)
		switch app.Metric {
		case application.NoMetric:
			message = fmt.Sprintf("recognized %s, whose queries name no metric", app.Name)
		case application.UnknownMetric:
			message = fmt.Sprintf("has the columns of %s, which do not tell its metric", app.Name)
		}
		list = append(list, notice{kind: noticeAdvice, subject: andOthers(app.Tables[0], app.Count), message: message})
	}
	return list
}

// buildAdvice says what queries must know of the new vector indexes. A rebuild warns of what it changes.
func (r *runner) buildAdvice() (list []notice) {
	tables := map[string][]string{} // by message
	for _, j := range r.result.Jobs {
		if j.Spec.Mutation != mutation.Create || j.State != job.StateCommitted {
			continue
		}
		table := text.TableName(j.Target)
		for _, message := range indexEffects(j) {
			if !slices.Contains(tables[message], table) {
				tables[message] = append(tables[message], table)
			}
		}
	}
	for _, message := range slices.Sorted(maps.Keys(tables)) {
		n := notice{kind: noticeAdvice, subject: andOthers(slices.Min(tables[message]), len(tables[message])), message: message}
		if message == guessedMetric {
			n.next = r.learnCommand() + " -- COMMAND"
		}
		list = append(list, n)
	}
	return list
}

const guessedMetric = "built for l2, which is a guess, so it may go unused"

func indexEffects(j api.Job) (messages []string) {
	switch metric, source := text.Metric(j), j.Spec.MetricSource; {
	case metric == "", source.IsSent(metric):
	case metric != "l2":
		messages = append(messages, "built for "+metric+", which queries without a metric adopt")
	case source == indextype.MetricUnknown, source == "": // an older master keeps no source
		messages = append(messages, guessedMetric)
	}
	if slices.ContainsFunc(text.Measurements(j), func(m job.Measurement) bool { return m.DistanceError != nil && *m.DistanceError > 0 }) {
		messages = append(messages, "distances are estimates, and exact with .refine_factor(1)")
	}
	return messages
}

// handleAdvice holds from the first change of a table until the application refreshes its handles.
func (r *runner) handleAdvice(wide bool) []notice {
	n := notice{kind: noticeAdvice, topic: "handles", message: "an open handle gains nothing until it calls checkout_latest()"}
	if wide {
		n.details = strings.Split(text.OpenHandles, "\n")[1:]
	}
	if r.result.hasOldHandles() && (r.shown.has(n) || slices.ContainsFunc(r.result.Jobs, changedTable)) {
		return []notice{n}
	}
	return nil
}

func changedTable(j api.Job) bool {
	idle := j.Result != nil && j.Result.Outcome == job.OutcomeNothingToDo
	return j.State == job.StateCommitted && !j.Spec.Mutation.Def().ReadOnly && !idle
}

func (res *runResult) ruleAdvice() []notice {
	if res.Unruled == 0 {
		return nil
	}
	message := "no rule matches " + text.Counted(res.Unruled, "table")
	return []notice{{kind: noticeAdvice, topic: message, message: message, next: "to maintain all, add --tables '**'"}}
}

// advice names the worst table, or with wide all.
func (d *deadSpace) advice(wide bool) []notice {
	if d == nil || len(d.Tables) == 0 {
		return nil
	}
	worst := d.Tables[0]
	n := notice{kind: noticeAdvice, subject: worst.Table, topic: "dead space"}
	n.message = text.Bytes(worst.Dead()) + " dead, mostly " + worst.byHolder()[0].what
	if wide {
		for _, t := range d.Tables {
			n.details = append(n.details, t.line())
		}
	} else if others := len(d.Tables) - 1; others > 0 {
		n.details = []string{fmt.Sprintf("and %s in %s", text.Bytes(d.Dead-worst.Dead()), text.Counted(others, "other table"))}
	}
	if !d.DiskFull { // or else that notice has the command
		n.next = d.Next
	}
	return []notice{n}
}

// indexAdvice is one notice, since a rule's command adds all of its columns.
func (r *runner) indexAdvice() []notice {
	lines := advisedColumns(r.result.IndexAdvice, r.result.Prose)
	if len(lines) == 0 {
		return nil
	}
	commands, inFile := r.nextRuns()
	for _, command := range commands {
		lines = append(lines, "next: "+command)
	}
	for _, change := range inFile {
		lines = append(lines, "next: change "+change)
	}
	return []notice{{kind: noticeAdvice, message: lines[0], details: lines[1:], topic: figures.ReplaceAllString(strings.Join(lines, ""), "")}}
}

// remaining returns the work that the run has left, and its warnings.
func (res *runResult) remaining(out *page) [][]notice {
	var unwanted, deferred, skipped, refused, warnings, guessed []notice
	for _, w := range res.Later {
		n := notice{kind: noticeDeferred, subject: w.Table + ": " + w.Text, message: cmp.Or(w.Waits, w.Reason)}
		if w.Refused {
			topic := w.Mutation.String() + w.Index + string(w.Why.Code)
			refused = append(refused, notice{kind: noticeRefused, subject: w.Table, message: w.Refusal().Line(), why: w.Why.For(w.Table), topic: topic})
			continue
		}
		if w.Why.Code == reason.TooFewRows || w.Why.Code == reason.JobUndone || w.Optional && w.Stuck { // it may wait for ever, and that is fine
			unwanted = append(unwanted, notice{kind: noticeAdvice, subject: w.Table + ", " + w.Index, message: n.message, topic: string(w.Why.Code)})
			continue
		}
		if !out.wide {
			n.subject = w.Table + ": " + strings.TrimSpace(strings.ToLower(w.Mutation.String())+" "+w.Index)
			n.message = cmp.Or(w.Why.Message, n.message)
		}
		if !w.Stuck && w.At.Time().After(out.now) {
			n.subject += " in " + out.age(w.At)
		}
		deferred = append(deferred, n)
	}
	for _, s := range res.Skipped {
		skipped = append(skipped, notice{kind: noticeSkipped, subject: s.Table, message: s.Reason})
	}
	for _, warning := range slices.Concat(res.IndexWarnings, res.Warnings) {
		warnings = append(warnings, warningNotice(warning))
	}
	for _, warning := range res.Guessed {
		n := warningNotice(warning)
		n.once = true
		guessed = append(guessed, n)
	}
	return [][]notice{unwanted, deferred, skipped, refused, warnings, guessed}
}

func warningNotice(warning string) notice {
	n := notice{kind: noticeWarning, message: warning}
	if subject, message, found := strings.Cut(warning, ": "); found && len(clauses(subject)) == 1 {
		n.subject = subject
		n.message = message
	}
	return n
}

// troubles returns what every run shows. It repeats what the repairs have cost, which many lines of jobs would hide.
func (r *runner) troubles() [][]notice {
	res := &r.result
	var losses, tables, disk []notice
	for _, j := range res.Jobs {
		if found := j.Report(); found.HasLost() {
			losses = append(losses, notice{kind: noticeLoss, subject: text.TableName(j.Target), message: text.Loss(found.Plan.Loss)})
		}
	}
	for _, t := range res.Attention {
		tables = append(tables, r.byPath(notice{kind: noticeAttention, subject: t.Table, message: t.Error, why: t.Why}, t.Table, t.Locator))
	}
	if res.Space != nil && res.Space.DiskFull {
		disk = []notice{{kind: noticeAttention, message: "the disk is full", next: res.Space.Next}}
	}
	return [][]notice{losses, tables, disk}
}
