package upkeep

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/transition"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
)

// mostWork is how many jobs a plan lists.
const mostWork = 1000

// cleanupsAhead is how far ahead a plan counts what cleanups delete.
const cleanupsAhead = 2 * times.Day

// fewTables is for how many tables a plan has the time to look for old writers and missing files, and to ask admission.
const fewTables = 100

// Plan says what would change and which jobs would follow at once if rules were applied. With prune it also lists the
// indexes that no rule names, so that they can be dropped.
func (s *Service) Plan(ctx context.Context, rules []rule.Rule, prune bool) (report.Plan, error) {
	return s.plan(ctx, rules, asking{prune: prune})
}

// PlanCatchUp is Plan for rules that a CatchUp follows.
func (s *Service) PlanCatchUp(ctx context.Context, rules []rule.Rule, asked []rule.Asked) (report.Plan, error) {
	return s.plan(ctx, rules, asking{catchUp: s.cfg.Now(), asked: asked})
}

type asking struct {
	prune   bool
	catchUp time.Time
	asked   []rule.Asked
}

func (s *Service) plan(ctx context.Context, rules []rule.Rule, ask asking) (report.Plan, error) {
	var p places
	var refusal *refuse.Refusal
	var shown []rule.Rule
	out := report.Plan{Rules: []job.RuleChange{}, Work: []report.PlannedJob{}, Failed: []report.UnreadTable{}}
	s.cfg.State.Read(func(l *job.Live) {
		p = placesOf(l)
		out.HaltedWhy = s.halted(l)
		out.Halted = out.HaltedWhy.Line()
		out.Rules, refusal = transition.TryRules(l, rules)
		shown = l.Observed().Shown(l.Rules())
	})
	if refusal != nil {
		return out, refusal
	}
	before := p
	var given []*rule.Rule
	for _, ru := range rules {
		checked, _ := rule.Check(ru)
		isChanged := func(c job.RuleChange) bool { return c.Tables == checked.Tables }
		checked.UpdatedAt = times.MillisOf(s.cfg.Now())
		if present := rule.Find(shown, checked.Tables); present != nil && !slices.ContainsFunc(out.Rules, isChanged) {
			checked.UpdatedAt = present.UpdatedAt // a newer one would end the backoffs of its tables
			if i := slices.IndexFunc(before.rules, func(r *rule.Rule) bool { return r.Tables == checked.Tables }); i >= 0 {
				checked = *before.rules[i]
			}
		}
		if checked.IsIntactCopy() {
			checked = following(checked, rules, before.rules)
		}
		given = append(given, &checked)
		p.rules = slices.DeleteFunc(slices.Clone(p.rules), func(r *rule.Rule) bool {
			return r.Tables == checked.Tables || r.IsImplied() && checked.Fits(r.Table())
		})
	}
	p.rules = append(p.rules, given...)
	found := s.gather(ctx, p, given, &out)
	if !ask.catchUp.IsZero() { // its first job would read them, and may pause deletions
		if err := s.readMarks(ctx, p, found); err != nil {
			return out, err
		}
		s.cfg.State.Read(func(l *job.Live) { p.deletionPause = l.Cluster().DeletionPause })
	}
	columns := s.foresee(ctx, p, found, ask, &out)
	for _, rule := range given {
		out.Unknown = append(out.Unknown, columns[rule].unknown(rule)...)
	}
	for _, u := range out.Unknown {
		out.Warn(u.Why())
	}
	if p.deletionPause.Active() {
		out.Warn(deletionPauseWarning(p.deletionPause, ask.asked))
	}
	out.GroupUnindexed()
	out.Lost = lostProtections(before, p, found)
	out.Cleanups = s.count(ctx, out.Cleanups)
	slices.SortStableFunc(out.Work, func(a, b report.PlannedJob) int {
		return cmp.Or(cmp.Compare(expense(b.Mutation), expense(a.Mutation)), cmp.Compare(b.Rows, a.Rows), cmp.Compare(a.Table, b.Table))
	})
	slices.Sort(out.SelfCleaning)
	slices.Sort(out.IgnoredFilters)
	slices.SortStableFunc(out.Notices, func(a, b reason.Notice) int { return cmp.Compare(a.Subject, b.Subject) })
	slices.SortFunc(out.Blocked, func(a, b report.UnreadTable) int { return cmp.Compare(a.Table, b.Table) })
	if n := len(out.Work); n > mostWork {
		out.Work = out.Work[:mostWork]
		out.More = n - mostWork
	}
	return out, ctx.Err()
}

// PauseDeletionsIfBehind begins the deletion pause that the next job on a table under a rule would begin.
func (s *Service) PauseDeletionsIfBehind(ctx context.Context) error {
	var p places
	s.cfg.State.Read(func(l *job.Live) { p = placesOf(l) })
	if p.deletionPause.Active() {
		return nil
	}
	return s.readMarks(ctx, p, s.gather(ctx, p, p.rules, &report.Plan{}))
}

// readMarks skips a table whose marks cannot be read, since no rule deletes from it until they can.
func (s *Service) readMarks(ctx context.Context, p places, found []tables.Found) error {
	if s.cfg.PauseDeletionsIfBehind == nil {
		return nil
	}
	var reading errgroup.Group
	reading.SetLimit(atOnce)
	for _, f := range found {
		target, _, _ := p.ruled(f.Locator, f.Alias)
		reading.Go(func() error {
			err := s.cfg.PauseDeletionsIfBehind(ctx, target)
			if _, unreadable := refuse.As(err); unreadable {
				return nil
			}
			return err
		})
	}
	return reading.Wait()
}

// following returns an implied rule as it will count once some others are stored.
func following(implied rule.Rule, given []rule.Rule, stored []*rule.Rule) rule.Rule {
	all := rule.Written(given)
	for _, r := range stored {
		if rule.Find(all, r.Tables) == nil && !r.IsImplied() {
			all = append(all, *r)
		}
	}
	wider, _ := rule.Check(*cmp.Or(rule.Find(all, implied.Tables), implied.WiderIn(all), &implied))
	return implied.Following(&wider)
}

// gather lists the tables under some rules, and says what else it finds, or fails to.
func (s *Service) gather(ctx context.Context, p places, given []*rule.Rule, out *report.Plan) (found []tables.Found) {
	unmatched := slices.Clone(given)
	for _, place := range p.folders(given) {
		below, err := s.cfg.Tables.List(ctx, place, discover.Thorough())
		if err != nil && (lance.CodeOf(err) != lance.DatasetMissing || place.Locator == p.catalog(place.Catalog).Root) {
			out.Failed = append(out.Failed, report.Unread(place.Locator, "", report.ReasonOf(err)))
			unmatched = slices.DeleteFunc(unmatched, func(r *rule.Rule) bool { return p.folder(r).Catalog == place.Catalog })
		}
		for _, f := range below {
			if f.Catalog != place.Catalog {
				continue
			}
			f = f.Under(p.rules, p.catalogs)
			switch _, _, rule := p.ruled(f.Locator, f.Alias); {
			case f.Aside.Code != "":
				if p.concerns(given, f) && len(out.Skipped) < mostWork {
					out.Skipped = append(out.Skipped, report.SkippedOf(p.catalogs, f))
				}
				continue
			case slices.Contains(given, rule):
				found = append(found, f)
			case job.RuleOf(given, p.catalogs, f.Target) != nil:
				out.Others++
			}
			unmatched = slices.DeleteFunc(unmatched, func(r *rule.Rule) bool { return job.RuleOf([]*rule.Rule{r}, p.catalogs, f.Target) != nil })
		}
	}
	names := map[string][]string{} // by catalog
	for _, rule := range unmatched {
		c := p.catalog(p.folder(rule).Catalog)
		if _, listed := names[c.Name]; !listed {
			names[c.Name] = s.namesIn(ctx, p, c)
		}
		out.Warn(noTable(rule, names[c.Name]))
	}
	return found
}

// namesIn returns those of a catalog's tables, as far as they can be found cheaply.
func (s *Service) namesIn(ctx context.Context, p places, c *catalog.Catalog) (names []string) {
	all, _ := s.cfg.Tables.List(ctx, job.Target{Catalog: c.Name, Locator: c.Root}, discover.Effort{Trust: func(at string) bool { return !local(at) }})
	for _, f := range all {
		if f.Aside.Code == "" {
			names = append(names, f.FullName(p.catalogs))
		}
	}
	return names
}

// expense orders mutations by what they cost. Drops come first, since they take something away.
func expense(m mutation.Kind) int {
	return slices.Index([]mutation.Kind{
		mutation.Cleanup, mutation.Verify, mutation.Check, mutation.Optimize, mutation.Compact, mutation.Create, mutation.Replace, mutation.Repair, mutation.Drop,
	}, m)
}

// foresee reads the tables and adds what would be done as soon as work may begin.
func (s *Service) foresee(ctx context.Context, p places, found []tables.Found, ask asking, out *report.Plan) coverages {
	columns := coverages{}
	var mu sync.Mutex
	var reading errgroup.Group
	reading.SetLimit(atOnce)
	for _, f := range found {
		target, name, rule := p.ruled(f.Locator, f.Alias)
		reading.Go(func() error {
			v := s.newVisit(ctx, p, target, rule)
			v.catchUp = ask.catchUp
			v.asked = ask.asked
			plan, err := v.preview(len(found) <= fewTables)
			if err == nil && ask.prune {
				plan.Tasks = append(plan.Tasks, s.drops(v, plan)...)
			}
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				v.addTo(out, name, plan)
				columns.add(rule, p.rules, v.mismatch)
			} else if lance.CodeOf(err) != lance.DatasetMissing {
				out.Failed = append(out.Failed, report.Unread(name, f.Locator, failure(err)))
			}
			return nil
		})
	}
	_ = reading.Wait() // each has its own error
	return columns
}

func (v *visit) addTo(p *report.Plan, name string, plan planner.Plan) {
	p.Tables++
	if v.History.AutoCleanup && (!v.rule.Allows(mutation.Cleanup) || v.input.Manifest.Retention < v.rule.Keeps()) {
		p.SelfCleaning = append(p.SelfCleaning, name)
	}
	if v.ignoredFilters.Code != "" && len(p.IgnoredFilters) < mostWork {
		ignored := v.ignoredFilters.As(reason.Warning).About(name)
		p.Notices = append(p.Notices, ignored)
		p.IgnoredFilters = append(p.IgnoredFilters, ignored.Line())
	}
	for _, warning := range plan.Warnings {
		if warning.Code == reason.RetentionOverruled && len(p.Warnings) < worstShown {
			warning.Detail = name + ": " + warning.Detail
			p.Warn(warning.Reason)
		}
	}
	for _, unknown := range planner.UnknownColumns(v.input.Manifest, v.rule.Learned) {
		if unknown.Detail = name + ": " + unknown.Detail; len(p.Warnings) < worstShown {
			p.Warn(unknown.Reason)
		}
	}
	if plan.Blocked.Code != "" {
		p.Blocked = append(p.Blocked, report.Unread(name, v.target.Locator, plan.Blocked))
	}
	if plan.Indexable {
		p.AddUnindexed(name, v.rule, plan.Report)
	}
	for _, c := range plan.Tasks {
		if c.Mutation == mutation.Cleanup && c.At.Time().Sub(v.read) <= cleanupsAhead {
			spec := job.Spec{Options: job.Options{OlderThan: c.Options.OlderThan, FreshHandles: v.rule.FreshHandles}}
			p.Cleanups = append(p.Cleanups, report.PlannedCleanup{Table: name, Rule: v.rule.Tables, Never: v.rule.Never, At: c.At, Target: v.target, Spec: spec})
		}
		if !c.At.Time().After(v.rule.Opens(v.read)) {
			p.Work = append(p.Work, report.PlannedJob{Table: name, Locator: v.target.Locator, Task: c})
		}
	}
}

// preview plans a table for a person, and stores nothing. If it is thorough, it also asks admission about each task that is
// due: some refusals depend on other tables and on the cluster.
func (v *visit) preview(thorough bool) (planner.Plan, error) {
	v.cfg.State.Read(func(l *job.Live) { v.fleet = v.countFleet(l, v.began) })
	v.shareListing()
	err := v.open()
	if lance.CodeOf(err) == lance.ManifestDamaged {
		return planner.Plan{}, withCure(err, v.planUnopened(err))
	}
	if err == nil {
		err = v.inspect(thorough, thorough)
	}
	if err != nil {
		return planner.Plan{}, err
	}
	plan := v.planUnderHolds(v.plan)
	for i, c := range plan.Tasks {
		plan.Tasks[i].Warn(v.input.Manifest)
		if !thorough || v.rule.Tables == "" || !c.Due(v.rule.Opens(v.read)) {
			continue
		}
		s := c.Submission(v.target, v.rule)
		s.DryRun = true
		s.OldestReader = cmp.Or(plan.OldestReader, readers.CurrentLance)
		_, err := v.cfg.Submit(v.ctx, s)
		if refusal, refused := refuse.As(err); refused && !passing(refusal) && !overtaken(refusal) {
			plan.Tasks[i].Escalate(reason.Of(refusal).For(v.input.Table))
		}
	}
	return plan, nil
}

// drops are the tasks that prune a table's indexes.
func (s *Service) drops(v *visit, plan planner.Plan) (list []planner.Task) {
	target := v.target
	s.cfg.State.Read(func(l *job.Live) {
		for _, name := range plan.Prunable {
			c := planner.Task{Mutation: mutation.Drop, Index: name, Text: "drop index " + name + ", which the rule does not name"}
			c.Warn(v.input.Manifest)
			target.IndexName = name
			target.IndexKey = job.FenceName(c.Mutation, name)
			if refusal := transition.CheckFence(l, target); refusal != nil && l.Job(job.ID(refusal.Holder)).Creator != job.ActorSystem {
				c.Suspend(reason.OtherWorkFirst.With(refusal.Message)) // a drop on its way, mostly
			}
			c.RespectUndo(plan.Status)
			list = append(list, c)
		}
	})
	return list
}
