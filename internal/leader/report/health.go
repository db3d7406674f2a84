package report

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// TableHealth is how a table is, and what will be done for it.
type TableHealth struct {
	Name    string        `json:"table"`
	Locator string        `json:"locator"`
	Rule    string        `json:"rule,omitzero" doc:"the pattern of the rule that counts; missing: there is none, and nothing is done by itself"`
	Health  health.Report `json:"health"`
	// Problems are what is wrong, the worst first.
	Problems     []string                `json:"problems"`
	Quality      []planner.IndexQuality  `json:"quality,omitzero" doc:"of the indexes that have a measurement or a target"`
	Behind       map[string]times.Millis `json:"behind,omitzero" doc:"indexes that miss rows, and since when"`
	Next         []planner.Chore         `json:"next" doc:"what will be done, in this order"`
	Blocked      string                  `json:"blocked,omitzero" doc:"what a person has to repair; until then, at most the whole indexes are optimized"`
	LockOut      string                  `json:"lock_out,omitzero" doc:"why the table's application can no longer open or write it, and what to do"`
	Halted       string                  `json:"halted,omitzero" doc:"why no work begins anywhere"`
	Notes        []string                `json:"notes,omitzero" doc:"what others were seen to do, and what the rule does not redo after an undo"`
	OldestReader readers.LanceVersion    `json:"oldest_reader,omitzero" doc:"the oldest Lance that is known to use it; missing: a current one"`
	Application  string                  `json:"application,omitzero" doc:"the one that its columns show"`
	Warnings     []string                `json:"warnings,omitzero" doc:"of indexes whose distances the application may not expect"`
	Done         *job.TableRecord        `json:"done,omitempty" doc:"what maintenance has done"`
	Status       *job.PlannerStatus      `json:"status,omitempty" doc:"what the journal keeps of its indexes, and of tasks that failed"`
	LookedAt     times.Millis            `json:"looked_at,omitzero"`
	LookAt       times.Millis            `json:"next_look_at,omitzero"`
	Error        string                  `json:"error,omitzero" doc:"why the last poll failed"`

	Condition     Condition      `json:"condition" enum:"attention,behind,degraded,due,healthy,no_rule"`
	Troubles      []Trouble      `json:"troubles,omitzero" doc:"why it needs attention, is behind or has refused work; the worst first"`
	UnindexedRows int64          `json:"unindexed_rows" doc:"of the index that has the most"`
	Lag           times.Duration `json:"lag,omitzero" doc:"for how long an index has had unindexed rows"`
	Reclaimable   int64          `json:"reclaimable_bytes" doc:"an estimate: deleted rows, and files that only old versions need"`
	Timeline      *job.Timeline  `json:"timeline,omitempty" doc:"missing in lists; its last point is the present"`
	Handles       *lance.Handles `json:"open_handles,omitempty" doc:"what cleanup keeps for applications that do not refresh; missing: nothing, and in lists"`
	MemWAL        *lance.MemWAL  `json:"mem_wal,omitempty" doc:"its backlog; missing: the table has no MemWAL, and in lists"`

	Verified *job.Verification `json:"verified,omitempty" doc:"the last verification or repair; missing: there was none"`
	VerifyAt times.Millis      `json:"next_verification_at,omitzero" doc:"of the routine one; missing: there is none"`
}

// Having returns the tables that have a condition.
func Having(c Condition, tables []TableHealth) []TableHealth {
	return slices.DeleteFunc(slices.Clone(tables), func(v TableHealth) bool { return v.Condition != c })
}

// Soonest is what will be done first, or nil.
func (v TableHealth) Soonest() (first *planner.Chore) {
	for i, c := range v.Next {
		if !c.Stuck && (first == nil || c.At < first.At) {
			first = &v.Next[i]
		}
	}
	return first
}

// Undone says what the rule asks for and is not done before a person changes something, or nothing.
func (v TableHealth) Undone() string {
	if i := slices.IndexFunc(v.Next, isWrong); i >= 0 {
		return v.Next[i].Refusal()
	}
	return ""
}

// Refusals say of each refused task what it is, why it is not done, and the next step.
func (v TableHealth) Refusals() (list []string) {
	for _, c := range v.Next {
		if text := c.Refusal(); text != "" {
			list = append(list, text)
		}
	}
	return list
}

// Trouble is the worst thing that is wrong with the table, or nothing.
func (v TableHealth) Trouble() string {
	worst := []string{v.Error, v.Blocked, v.LockOut, v.Undone()}
	if v.Condition == Degraded { // a worse condition has another cause
		worst = append(worst, v.Refusals()...)
	}
	return cmp.Or(append(worst, v.Problems...)...)
}

// Why is the reason of the worst trouble, or zero.
func (v TableHealth) Why() reason.Reason {
	if len(v.Troubles) == 0 {
		return reason.Reason{}
	}
	return v.Troubles[0].Reason
}

// QualityOf returns that of an index. It is empty if nothing is known.
func (v TableHealth) QualityOf(index string) planner.IndexQuality {
	return planner.QualityOf(v.Quality, index)
}

// Details are what a report says of a table beyond [Table]. Any of them may be missing.
type Details struct {
	Record   *job.TableRecord
	Status   *job.PlannerStatus
	Loss     string               // the files that are missing
	Lacks    []string             // columns that its rule names
	Others   map[string]time.Time // what somebody else did, and when it was seen
	NextPoll time.Time
	Halted   string
}

// Health says how the table is, and what will be done for it.
func (t *Table) Health(d Details, now time.Time) TableHealth {
	o := &t.Outlook
	v := TableHealth{
		Name: t.Name, Locator: t.Locator, Health: o.Report, Problems: []string{}, Next: append([]planner.Chore{}, o.Tasks...), Blocked: o.Blocked,
		Quality: o.Quality, OldestReader: o.OldestReader, LookedAt: times.MillisOf(t.Polled), Error: t.Failed.Detail, Halted: d.Halted,
		LookAt: times.MillisOf(d.NextPoll), Application: o.Application.Name, Warnings: slices.Concat(o.Warnings, o.Guessed), Troubles: t.Troubles(now),
		Condition: t.Condition(now), UnindexedRows: t.UnindexedRows(), Lag: times.Duration(t.lag(now)), Reclaimable: t.reclaimable(),
	}
	if d.Record != nil && len(d.Record.Days) > 0 {
		v.Done = d.Record
	}
	if d.Loss != "" {
		v.Problems = append(v.Problems, d.Loss)
	}
	if t.Rule != nil {
		v.Rule = t.Rule.Tables
		v.Status = d.Status
		v.VerifyAt = times.MillisOf(o.VerifyAt)
		v.Notes = v.unsaidHolds()
	}
	if status := d.Record.PlannerStatus(); status != nil && status.Integrity.Last.At != 0 {
		v.Verified = &status.Integrity.Last
	}
	for _, p := range o.Problems {
		v.Problems = append(v.Problems, p.Text+t.advice(p))
		if p.Cure == health.Repair {
			v.LockOut = p.Text
		}
	}
	for _, x := range o.Report.Indexes {
		if st := d.Status.Clone().Index(x.Name); st != nil && st.StaleSince != 0 {
			if v.Behind == nil {
				v.Behind = map[string]times.Millis{}
			}
			v.Behind[x.Name] = st.StaleSince
		}
	}
	for _, what := range slices.Sorted(maps.Keys(d.Others)) {
		v.Notes = append(v.Notes, "somebody else "+what+", last seen "+times.FormatDuration(now.Sub(d.Others[what]).Truncate(time.Minute))+" ago")
	}
	return v
}

// unsaidHolds names those that no task and no damage does.
func (v TableHealth) unsaidHolds() (notes []string) {
	for _, h := range v.Status.Clone().Holds {
		text := planner.HoldText(h)
		if !strings.Contains(v.Blocked, text) && !slices.ContainsFunc(v.Next, func(c planner.Chore) bool { return c.Waits == text }) {
			notes = append(notes, text)
		}
	}
	return notes
}

// advice is the next step against a problem that no task is about.
func (t *Table) advice(p health.Problem) string {
	if p.Column == "" || t.Rule != nil && slices.ContainsFunc(t.Outlook.Tasks, func(c planner.Chore) bool { return c.Builds(p.Column) }) {
		return ""
	}
	switch p.Cure {
	case health.Index:
		return "; run: " + job.CreateCommand(t.Name, p.Column, "").String()
	case health.Retarget:
		return "; " + planner.Retarget(t.Name, t.Rule, p.Column, p.Index)
	default:
		return "; rebuild it with: " + job.RebuildCommand(t.Name, p.Column, p.Index, 0).String()
	}
}

// NoWorker is why work is halted when nobody has paused it.
const NoWorker = "no worker takes jobs; see: lancemaster worker list"
