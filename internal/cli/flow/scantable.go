package flow

import (
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// ScannedTable is how a table is.
type ScannedTable struct {
	Table string `json:"table"`
	health.Report
	StoredBytes int64           `json:"stored_bytes,omitempty"`    // of all its files
	Unchecked   bool            `json:"files_unchecked,omitempty"` // some were not looked for
	Problems    []ScanProblem   `json:"problems"`                  // the worst first
	Refused     []string        `json:"refused,omitempty"`         // what a rule does not or would not do
	Notices     reason.Notices  `json:"notices,omitempty"`         // the same, with codes
	MemWAL      *inspect.MemWAL `json:"mem_wal,omitempty"`

	locator  string
	degree   float64    // of the worst problem
	blocked  bool       // it gets no new index: it is damaged, or no type is safe for its application
	rule     *rule.Rule // of the journal, or nil
	refusals []planner.Task

	newerWriter readers.LanceVersion

	forgone      planner.Forgone
	reclaimable  int64 // bytes of old versions and of deleted rows, unless tags, branches or clones keep them
	ownRetention times.Duration
}

// Ails reports whether the table needs maintenance. It needs no compaction or cleanup that nobody has asked for.
func (t *ScannedTable) Ails() bool {
	asked := t.rule != nil && t.rule.HasRetention()
	return slices.ContainsFunc(t.Problems, func(p ScanProblem) bool { return asked || !p.problem.NeedsRetention() })
}

// ScanProblem is what is wrong with a table, and the command that helps.
type ScanProblem struct {
	Text string      `json:"text"`
	Code reason.Code `json:"code"`
	remedy.Step

	Detail  string `json:"-"`
	problem health.Problem
}

// IsMaintenance reports whether the step is among the table's [ScannedTable.Cures].
func (p ScanProblem) IsMaintenance() bool {
	return p.Command != nil && slices.Contains(health.Cures, p.problem.Cure)
}

var defaultSettings = sync.OnceValue(func() settings.Settings { return job.NewLive().Settings() })

// examine says what a table needs: what a first run with a retention would do for it now, if it has a problem.
func examine(address string, found discover.Found, kept liveness.Kept, now time.Time) ScannedTable {
	input := planner.Input{
		Table: address, Rule: &rule.Rule{KeepVersions: rule.UsualRetention}, Manifest: found.Dataset,
		Evidence: planner.Evidence{StoredBytes: found.Stored, Loss: found.Loss, History: found.History, Kept: kept},
		Settings: defaultSettings(), Now: now,
	}
	plan := planner.For(input)
	t := ScannedTable{
		Table: address, Report: plan.Report, StoredBytes: found.Stored, Unchecked: found.Loss.Partial, Problems: []ScanProblem{}, MemWAL: found.MemWAL,
		locator: found.Locator, blocked: plan.Blocked.Code != "" || health.NeedsRepair(plan.Problems),
	}
	t.newerWriter = plan.NewerWriter
	t.ownRetention = found.Dataset.Retention
	t.forgone = planner.ForgoneBy(input)
	loss := planner.Lost(found.Loss, address, plan.Report)
	if plan.TooNew.Code != "" && loss.Code != "" {
		loss = plan.Blocked
	}
	for _, urgent := range slices.CompactFunc([]reason.Reason{loss, plan.TooNew}, func(a, b reason.Reason) bool { return a.Code == b.Code }) {
		if urgent.Code != "" {
			t.Problems = append(t.Problems, ScanProblem{Text: urgent.Line(), Code: urgent.Code, Step: urgent.Step, Detail: urgent.Detail})
			t.degree = math.Inf(1)
		}
	}
	for _, p := range plan.Problems {
		why := p.For(address)
		step := remedy.Run("", cure(address, p, plan.Tasks, plan.Blocked.Code != "")).Or(why.Step)
		t.Problems = append(t.Problems, ScanProblem{Text: why.Line(), Code: why.Code, Step: step, Detail: why.Detail, problem: p})
		t.degree = max(t.degree, p.Degree)
	}
	if len(t.Unindexed) > 0 && !t.blocked { // the builds that the scan is about to advise may be refused, too
		for _, column := range t.Unindexed {
			input.Rule.Indexes = append(input.Rule.Indexes, rule.Index{Column: column})
		}
		plan = planner.For(input)
	}
	t.blocked = t.blocked || !plan.Indexable
	t.refuse(plan.Tasks)
	return t
}

// cure returns the command that helps against a problem, or nil.
func cure(table string, p health.Problem, tasks []planner.Task, blocked bool) remedy.Command {
	planned := slices.ContainsFunc(tasks, func(task planner.Task) bool { return cures(task, p) && !task.State.Stopped() })
	switch {
	case p.Cure == health.Repair:
		return hint.RepairCommand(table)
	case p.Cure == health.Index && !blocked:
		return hint.CreateCommand(table, p.Column, "")
	case p.Cure == health.Retarget && !blocked:
		return hint.RebuildCommand(table, p.Column, p.Index, indextype.DefaultRecall)
	case planned, p.Cure == health.Cleanup && !blocked: // only the listing knows of files that no version needs
		return remedy.Lancemaster("table", string(p.Cure), table)
	}
	return nil
}

// cures reports whether a task is the one against a problem.
func cures(task planner.Task, p health.Problem) bool {
	if task.Mutation.Builds() {
		return p.Column != "" && strings.EqualFold(lance.PlainPath(task.Column), p.Column)
	}
	return strings.EqualFold(task.Mutation.String(), string(p.Cure))
}

// refuse lists the tasks that are refused, and takes away the commands that would meet the same refusal.
func (t *ScannedTable) refuse(tasks []planner.Task) {
	t.refusals = only(tasks, func(task planner.Task) bool { return task.Refusal().Code != "" })
	t.Refused = nil
	t.Notices = nil
	for _, task := range t.refusals {
		t.Refused = append(t.Refused, task.Refusal().Line())
		t.Notices = append(t.Notices, task.Refusal().For(t.Table).As(reason.Warning))
	}
	for i, p := range t.Problems {
		possible := slices.ContainsFunc(tasks, func(task planner.Task) bool { return cures(task, p.problem) && task.Refusal().Code == "" })
		unasked := t.rule != nil && !t.rule.HasRetention() && p.problem.NeedsRetention() // nobody has judged its cure
		if unasked || !possible && t.isRefused(p.problem) {
			t.Problems[i].Step = remedy.Step{}
		}
	}
}

func (t *ScannedTable) isRefused(p health.Problem) bool {
	return slices.ContainsFunc(t.refusals, func(task planner.Task) bool { return cures(task, p) })
}

// buildable returns the table's report without the unindexed columns whose build is refused.
func (t *ScannedTable) buildable() health.Report {
	report := t.Report
	report.Unindexed = only(report.Unindexed, func(column string) bool { return !t.isRefused(health.Problem{Column: column}) })
	return report
}

// Cures returns the commands of maintenance that help, in the order in which to run them.
func (t *ScannedTable) Cures() (steps []remedy.Step) {
	for _, cure := range health.Cures {
		for _, p := range t.Problems {
			known := slices.ContainsFunc(steps, func(s remedy.Step) bool { return slices.Equal(s.Command, p.Command) })
			if p.problem.Cure == cure && p.Command != nil && !known {
				steps = append(steps, p.Step)
			}
		}
	}
	return steps
}
