package upkeep

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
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
	Halted       string                  `json:"halted,omitzero" doc:"why no work begins anywhere"`
	Notes        []string                `json:"notes,omitzero" doc:"what others were seen to do"`
	OldestReader readers.LanceVersion    `json:"oldest_reader,omitzero" doc:"the oldest Lance that is known to use it; missing: a current one"`
	Done         *job.TableRecord        `json:"done,omitempty" doc:"what maintenance has done"`
	Status       *job.PlannerStatus      `json:"status,omitempty" doc:"what the journal keeps of its indexes, and of tasks that failed"`
	LookedAt     times.Millis            `json:"looked_at,omitzero"`
	LookAt       times.Millis            `json:"next_look_at,omitzero"`
	Error        string                  `json:"error,omitzero" doc:"why the last poll failed"`

	Condition     Condition      `json:"condition" enum:"attention,behind,due,healthy,no_rule"`
	UnindexedRows int64          `json:"unindexed_rows" doc:"of the index that has the most"`
	Lag           times.Duration `json:"lag,omitzero" doc:"for how long an index has had unindexed rows"`
	Reclaimable   int64          `json:"reclaimable_bytes" doc:"an estimate: deleted rows, and files that only old versions need"`
	Timeline      *job.Timeline  `json:"timeline,omitempty" doc:"missing in lists; its last point is the present"`
	Handles       *lance.Handles `json:"open_handles,omitempty" doc:"what cleanup keeps for applications that do not refresh; missing: nothing, and in lists"`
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
		return v.Next[i].Text + ": " + v.Next[i].Waits
	}
	return ""
}

// Trouble is the worst thing that is wrong with the table, or nothing.
func (v TableHealth) Trouble() string {
	return cmp.Or(slices.Concat([]string{v.Error, v.Blocked, v.Undone()}, v.Problems)...)
}

// QualityOf returns that of an index. It is empty if nothing is known.
func (v TableHealth) QualityOf(index string) planner.IndexQuality {
	return planner.QualityOf(v.Quality, index)
}

func isWrong(c planner.Chore) bool { return c.Wrong }

// How much a table needs a person.
const (
	wrong      = 1 // its rule cannot be met
	unreadable = 2
)

func (t *table) attention() int {
	switch {
	case t.failed != "":
		return unreadable
	case t.outlook.blocked != "" || slices.ContainsFunc(t.outlook.tasks, isWrong),
		slices.ContainsFunc(t.outlook.quality, func(q planner.IndexQuality) bool { return q.Wrong != "" }):
		return wrong
	}
	return 0
}

// degree is how bad the worst problem is.
func (t *table) degree() float64 {
	if len(t.outlook.problems) == 0 {
		return 0
	}
	return t.outlook.problems[0].Degree
}

// advice is the next step against a problem that no task is about.
func (t *table) advice(p health.Problem) string {
	if p.Column == "" || t.rule != nil && slices.ContainsFunc(t.outlook.tasks, func(c planner.Chore) bool { return c.Builds(p.Column) }) {
		return ""
	}
	switch p.Cure {
	case health.Index:
		return "; run: " + job.CreateCommand(t.name, p.Column, "")
	case health.Retarget:
		return "; " + planner.Retarget(t.name, t.rule, p.Column, p.Index)
	default:
		return "; rebuild it with: " + job.RebuildCommand(t.name, p.Column, p.Index, 0)
	}
}

func (t *table) view(stored *job.TableRecord, status *job.PlannerStatus, now time.Time, halted string) TableHealth {
	o := &t.outlook
	v := TableHealth{
		Name: t.name, Locator: t.locator, Health: o.report, Problems: []string{}, Next: append([]planner.Chore{}, o.tasks...), Blocked: o.blocked,
		Quality: o.quality, OldestReader: o.oldestReader, LookedAt: times.MillisOf(t.polled), Error: t.failed, Halted: halted,
		Condition: t.condition(now), UnindexedRows: t.rows(), Lag: times.Duration(t.lag(now)), Reclaimable: t.reclaimable(),
	}
	if stored != nil && len(stored.Days) > 0 {
		v.Done = stored
	}
	if loss := t.lost(); loss != "" {
		v.Problems = append(v.Problems, loss)
	}
	if t.rule != nil {
		v.Rule, v.Status = t.rule.Tables, status
	}
	if t.catalog != nil {
		v.LookAt = times.MillisOf(times.Later(t.pollAt, now))
	}
	if t.pollAt.Equal(never) { // it is being polled
		v.LookAt = times.MillisOf(now)
	}
	for _, p := range o.problems {
		v.Problems = append(v.Problems, p.Text+t.advice(p))
	}
	for _, x := range o.report.Indexes {
		if st := status.Clone().Index(x.Name); st != nil && st.StaleSince != 0 {
			put(&v.Behind, x.Name, st.StaleSince)
		}
	}
	for _, what := range slices.Sorted(maps.Keys(t.cache.others)) {
		v.Notes = append(v.Notes, "somebody else "+what+", last seen "+times.FormatDuration(now.Sub(t.cache.others[what]).Truncate(time.Minute))+" ago")
	}
	return v
}

// Show reads a table anew, under a rule or not, and says how it is.
func (s *Service) Show(ctx context.Context, found tables.Found) (TableHealth, error) {
	var p places
	var halted string
	s.cfg.State.Read(func(l *job.Live) { p, halted = placesOf(l), s.halted(l) })
	found = found.Under(p.rules, p.catalogs)
	target := found.Target
	_, name, ru := p.ruled(found.Locator, found.Alias)
	if found.Aside != "" {
		ru = nil
	}
	shown, r := table{locator: target.Locator}, s.current()
	if r != nil {
		shown = r.copyOf(target.Locator)
	}
	v := s.newVisit(ctx, p, target, cmp.Or(ru, &rule.Rule{}))
	v.recall(&shown)
	plan, err := v.preview(true)
	if err != nil {
		return TableHealth{}, err
	}
	if ru == nil {
		plan.Tasks = nil
	}
	if r != nil {
		r.compare(v)
	}
	shown.name, shown.rule, shown.cache, shown.outlook, shown.polled, shown.failed = name, ru, v.cache, outlookOf(plan), v.read, ""
	shown.unused = v.unused
	out := shown.view(v.input.Record, plan.Status, v.read, halted)
	out.Timeline = new(v.input.Record.RecordedTimeline().With(v.point(plan.Report)))
	if !v.rule.FreshHandles {
		held, err := paid(v, func(ctx context.Context) (lance.Handles, error) { return s.cfg.Tables.Held(ctx, target) })
		if err != nil {
			out.Notes = append(out.Notes, "what is kept for open handles is not known: "+err.Error())
		} else if held.Bytes > 0 {
			out.Handles = &held
		}
	}
	if found.Aside != "" {
		out.Notes = append(out.Notes, "rules leave it alone: "+found.Aside)
	}
	return out, nil
}

func (r *run) copyOf(locator string) table {
	r.mu.Lock()
	defer r.mu.Unlock()
	if t := r.tables[locator]; t != nil {
		return *t
	}
	return table{locator: locator}
}

// compare has the loop catch up with what a person was shown.
func (r *run) compare(v *visit) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.tables[v.target.Locator]
	if t == nil {
		return
	}
	lost := t.cache.Loss.String() != v.Loss.String()
	if lost || t.cache.version != v.version || !t.cache.stored.Equal(v.stored) || t.failed != "" {
		t.events.suspect = t.events.suspect || lost
		r.refresh(t, v.began)
	}
}
