package upkeep

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// TableHealth is how a table is, and what will be done for it.
type TableHealth struct {
	Name    string        `json:"table"`
	Locator string        `json:"locator"`
	Rule    string        `json:"rule,omitzero" doc:"the pattern of the rule that counts; missing: there is none, and nothing is done by itself"`
	Health  health.Report `json:"health"`
	// Problems are what is wrong, the worst first.
	Problems     []string              `json:"problems"`
	Behind       map[string]job.Millis `json:"behind,omitzero" doc:"indexes that miss rows, and since when"`
	Next         []Chore               `json:"next" doc:"what will be done, in this order"`
	Blocked      string                `json:"blocked,omitzero" doc:"why nothing will be done before a person has acted"`
	Halted       string                `json:"halted,omitzero" doc:"why no work begins anywhere"`
	Notes        []string              `json:"notes,omitzero" doc:"what others were seen to do"`
	OldestReader job.LanceVersion      `json:"oldest_reader,omitzero" doc:"the oldest Lance that is known to use it; missing: a current one"`
	Done         *job.Care             `json:"done,omitempty" doc:"what was done by upkeep"`
	LookedAt     job.Millis            `json:"looked_at,omitzero"`
	LookAt       job.Millis            `json:"next_look_at,omitzero"`
	Error        string                `json:"error,omitzero" doc:"why the last look failed"`
}

// Soonest is what will be done first, or nil.
func (v TableHealth) Soonest() *Chore {
	if i := slices.IndexFunc(v.Next, func(c Chore) bool { return !c.Stuck }); i >= 0 {
		return &v.Next[i]
	}
	return nil
}

// Undone says what the rule asks for and is not done before a person changes something, or nothing.
func (v TableHealth) Undone() string {
	if i := slices.IndexFunc(v.Next, isWrong); i >= 0 {
		return v.Next[i].Text + ": " + v.Next[i].Waits
	}
	return ""
}

func isWrong(c Chore) bool { return c.Wrong }

// attention is how much a table needs a person: one that cannot be read comes first, then one whose rule cannot be met.
func (t *table) attention() int {
	switch {
	case t.failed != "":
		return 2
	case t.blocked() != "" || slices.ContainsFunc(t.todo, isWrong):
		return 1
	}
	return 0
}

// degree is how bad the worst problem is.
func (t *table) degree() float64 {
	if len(t.problems) == 0 {
		return 0
	}
	return t.problems[0].Degree
}

// Listing has tables under a rule, the worst first.
type Listing struct {
	Summary Summary       `json:"summary"`
	Tables  []TableHealth `json:"tables"`
	More    int           `json:"more,omitzero" doc:"how many are left out"`
}

func (t *table) view(now time.Time, halted string) TableHealth {
	v := TableHealth{
		Name: t.name, Locator: t.target.Locator, Health: t.report, Problems: []string{}, Next: append([]Chore{}, t.todo...), Blocked: t.blocked(),
		OldestReader: t.oldestReader(), LookedAt: millis(t.looked), LookAt: millis(t.lookAt), Error: t.failed, Halted: halted,
	}
	if t.care != nil && len(t.care.Days) > 0 {
		v.Done = t.care
	}
	if loss := t.loss.String(); loss != "" {
		v.Problems = append(v.Problems, loss)
	}
	if t.rule != nil {
		v.Rule = t.rule.Tables
	}
	for _, p := range t.problems {
		v.Problems = append(v.Problems, p.Text)
	}
	for name, since := range t.behind {
		if v.Behind == nil {
			v.Behind = map[string]job.Millis{}
		}
		v.Behind[name] = millis(since)
	}
	for _, what := range slices.Sorted(maps.Keys(t.others)) {
		v.Notes = append(v.Notes, "somebody else "+what+", last seen "+job.FormatDuration(now.Sub(t.others[what]).Truncate(time.Minute))+" ago")
	}
	return v
}

// List returns tables under a rule, the worst first: those with a text in their name, from the one at offset on.
func (s *Service) List(text string, offset, limit int) Listing {
	out := Listing{Tables: []TableHealth{}}
	r := s.current()
	if r == nil {
		return out
	}
	out.Summary = r.sum()
	now := s.cfg.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	var found []*table
	for _, t := range r.tables {
		if strings.Contains(t.name, text) {
			found = append(found, t)
		}
	}
	slices.SortFunc(found, func(a, b *table) int {
		return cmp.Or(cmp.Compare(b.attention(), a.attention()), cmp.Compare(b.degree(), a.degree()), cmp.Compare(a.name, b.name))
	})
	found = found[min(max(offset, 0), len(found)):]
	out.More = max(len(found)-limit, 0)
	for _, t := range found[:len(found)-out.More] {
		out.Tables = append(out.Tables, t.view(now, out.Summary.Halted))
	}
	return out
}

// Show reads a table anew, under a rule or not, and says how it is.
func (s *Service) Show(ctx context.Context, target job.Target) (TableHealth, error) {
	d, err := s.read(ctx, target, depth{files: true, history: true})
	if err != nil {
		return TableHealth{}, err
	}
	var p places
	var halted string
	s.cfg.State.Read(func(l *job.Live) {
		p, halted = places{l.Rules(), l.Catalogs(), l.Settings()}, s.halted(l)
	})
	_, name, rule := p.ruled(target.Locator)
	settings := p.settings
	now := s.cfg.Now()
	if r := s.current(); r != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		if t := r.tables[target.Locator]; t != nil && !t.busy && len(t.ended) == 0 { // else it may have been read too early
			r.seen(t, d, nil, settings, nil)
			return t.view(now, halted), nil
		}
	}
	t := &table{target: target, name: name, rule: rule, looked: now}
	if rule == nil {
		t.rule = &job.Rule{}
	}
	t.observe(d, settings, now, nil, true)
	if t.todo = t.chores(settings, now); rule == nil {
		t.rule, t.todo = nil, nil
	}
	return t.view(now, halted), nil
}

// Plan is what changed rules would lead to.
type Plan struct {
	Rules []job.RuleChange `json:"rules" doc:"what would change"`
	// Tables are those under the given rules for which something is due.
	Tables int           `json:"tables" doc:"under these rules"`
	Others int           `json:"others,omitzero" doc:"tables that fit, but have a more specific rule"`
	Work   []PlannedJob  `json:"work" doc:"jobs that follow, the most expensive first"`
	More   int           `json:"more,omitzero" doc:"jobs that are left out of the list"`
	Halted string        `json:"halted,omitzero" doc:"why no work begins anywhere"`
	Failed []UnreadTable `json:"failures" doc:"tables that could not be read"`

	Lost     []LostProtection `json:"lost_protections,omitzero"`
	Cleanups []PlannedCleanup `json:"cleanups,omitzero" doc:"those of the next two days, the largest first"`
}

// PlannedJob is a job that would follow for a table.
type PlannedJob struct {
	Table   string `json:"table"`
	Locator string `json:"locator"`
	Chore
}

// UnreadTable is a table that could not be read.
type UnreadTable struct {
	Table string `json:"table"`
	Error string `json:"error"`
}

// mostWork is how many jobs a plan lists.
const mostWork = 1000

// fewTables is for how many tables a plan has the time to look for old writers.
const fewTables = 100

// Plan says what would change and which jobs would follow at once if rules were put in force. With prune it also lists the
// indexes that no rule names, so that they can be dropped.
func (s *Service) Plan(ctx context.Context, rules []job.Rule, prune bool) (Plan, error) {
	var p places
	var refusal *job.Refusal
	out := Plan{Rules: []job.RuleChange{}, Work: []PlannedJob{}, Failed: []UnreadTable{}}
	s.cfg.State.Read(func(l *job.Live) {
		p, out.Halted = places{l.Rules(), l.Catalogs(), l.Settings()}, s.halted(l)
		out.Rules, refusal = job.TryRules(l, rules)
	})
	if refusal != nil {
		return out, refusal
	}
	before := p
	var given []*job.Rule
	for _, rule := range rules {
		checked, _ := job.CheckRule(rule)
		checked.UpdatedAt = millis(s.cfg.Now())
		if i := slices.IndexFunc(before.rules, func(r *job.Rule) bool { return job.SameRule(r, &checked) }); i >= 0 {
			checked = *before.rules[i]
		}
		given = append(given, &checked)
		p.rules = slices.DeleteFunc(slices.Clone(p.rules), func(r *job.Rule) bool { return r.Tables == checked.Tables })
	}
	p.rules = append(p.rules, given...)
	var found []string
	for _, place := range folders(places{rules: given, catalogs: p.catalogs}) {
		below, err := s.cfg.Tables.List(ctx, place, func() error { return nil })
		if err != nil {
			out.Failed = append(out.Failed, UnreadTable{place.Locator, err.Error()})
		}
		for _, locator := range below {
			switch target, name, rule := p.ruled(locator); {
			case target.Catalog != place.Catalog:
			case slices.Contains(given, rule):
				found = append(found, locator)
			case job.RuleFor(given, name) != nil:
				out.Others++
			}
		}
	}
	s.foresee(ctx, p, found, prune, &out)
	out.Lost, out.Cleanups = lostProtections(before, p, found), s.count(ctx, out.Cleanups)
	slices.SortStableFunc(out.Work, func(a, b PlannedJob) int {
		return cmp.Or(cmp.Compare(expense(b.Mutation), expense(a.Mutation)), cmp.Compare(b.rows, a.rows), cmp.Compare(a.Table, b.Table))
	})
	if n := len(out.Work); n > mostWork {
		out.Work, out.More = out.Work[:mostWork], n-mostWork
	}
	return out, ctx.Err()
}

// expense orders mutations by what they cost. Drops come first, since they take something away.
func expense(m job.Mutation) int {
	return slices.Index([]job.Mutation{job.MutationCleanup, job.MutationOptimize, job.MutationCompact, job.MutationCreate, job.MutationReplace, job.MutationDrop}, m)
}

// foresee reads the tables and adds what would be done as soon as work may begin.
func (s *Service) foresee(ctx context.Context, p places, found []string, prune bool, out *Plan) {
	var mu sync.Mutex
	var reading sync.WaitGroup
	free := make(chan struct{}, atOnce)
	now := s.cfg.Now()
	for _, locator := range found {
		target, name, rule := p.ruled(locator)
		free <- struct{}{}
		reading.Go(func() {
			defer func() { <-free }()
			d, err := s.read(ctx, target, depth{history: len(found) <= fewTables})
			mu.Lock()
			defer mu.Unlock()
			switch {
			case lance.CodeOf(err) == lance.DatasetMissing:
				return
			case err != nil:
				out.Failed = append(out.Failed, UnreadTable{name, err.Error()})
				return
			}
			out.Tables++
			t := &table{target: target, name: name, rule: rule, looked: now}
			t.observe(d, p.settings, now, nil, true)
			work := t.chores(p.settings, now)
			if prune {
				work = append(work, s.unnamed(t)...)
			}
			for _, c := range work {
				if c.Mutation == job.MutationCleanup && c.At.Time().Sub(now) <= 2*job.FirstCleanupWait {
					out.Cleanups = append(out.Cleanups, PlannedCleanup{Table: name, Rule: rule.Tables, Never: rule.Never, At: c.At, target: target, keep: c.submission.OlderThan})
				}
				if !c.At.Time().After(rule.Opens(now)) {
					out.Work = append(out.Work, PlannedJob{name, target.Locator, c})
				}
			}
		})
	}
	reading.Wait()
}

// unnamed are the indexes that the rule does not name, if it names any.
func (s *Service) unnamed(t *table) (list []Chore) {
	if len(t.rule.Indexes) == 0 || len(t.missing) > 0 || slices.ContainsFunc(t.report.Indexes, func(x health.IndexHealth) bool {
		return !slices.Contains(t.extra, x.Name) && t.report.Rows > 0 && x.Coverage != nil && x.Coverage.Fragments == 0
	}) { // until the new ones are there and cover something, queries need the old ones
		return nil
	}
	s.cfg.State.Read(func(l *job.Live) {
		for _, name := range t.extra {
			c := Chore{Mutation: job.MutationDrop, Index: name, Text: "drop index " + name + ", which the rule does not name"}
			target := t.target
			target.IndexName, target.IndexKey = name, job.FenceName(c.Mutation, name)
			if refusal := job.CheckFence(l, target); refusal != nil && l.Job(refusal.Holder).Creator != job.ActorSystem {
				c.Stuck, c.Waits = true, refusal.Message // a drop on its way, mostly
			}
			list = append(list, c)
		}
	})
	return list
}
