// Package preview says what rules and cleanups would do, before they do it. It reads the tables for that, and stores nothing.
package preview

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/transition"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/spare"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/workers"
)

// mostWork is how many jobs a plan lists.
const mostWork = 1000

// cleanupsAhead is how far ahead a plan counts what cleanups delete.
const cleanupsAhead = 2 * times.Day

// fewTables is for how many tables a plan has the time to look for old writers and missing files, and to ask admission.
const fewTables = 100

const (
	// atOnce is how many tables are read at the same time.
	atOnce = 32
	// mostWarnings bounds those about single tables.
	mostWarnings = 20
)

// Guard is what previews need of the parts that guard deletions.
type Guard struct {
	Forecaster func() spare.Forecast
	Space      func(context.Context, *job.Record) (liveness.Space, error) // see [spare.Guard.Space]
	// Clones is [spare.Guard.Clones], or nil if none is known.
	Clones func(context.Context, job.Target, spare.Search) []discover.Clone
	// ErasureHolders is nil if previews name none.
	ErasureHolders func() spare.Holders
	// PauseDeletionsIfBehind pauses deletions if a table shows that the journal is behind; nil: previews read no marks.
	PauseDeletionsIfBehind func(context.Context, job.Target) error
}

// Previews makes them.
type Previews struct {
	env   *visit.Env
	guard Guard
	fleet func() int
}

// New returns previews for a cluster, of which fleet counts the tables under rules.
func New(env *visit.Env, guard Guard, fleet func() int) *Previews {
	return &Previews{env, guard, fleet}
}

// Request is what a plan is asked for.
type Request struct {
	Rules []rule.Rule
	// Prune also lists the indexes that no rule names, so that they can be dropped.
	Prune bool
	// CatchUp plans the rules as a catch-up would, whose caller has Asked for some deletions.
	CatchUp bool
	Asked   []rule.Asked
	// Confirm says that a person decides by it whether deletions may begin. Tables that are not read then count as failures.
	Confirm bool
}

// Draft is a plan before it has read any table. It stays the same if its rules are saved meanwhile.
type Draft struct {
	*Previews
	Request
	before, after policy.Policy
	given         []*rule.Rule
	catchUp       time.Time
	fleet         int
	start         report.Plan
}

// Plan says what would change and which jobs would follow at once if rules were applied.
func (s *Previews) Plan(ctx context.Context, ask Request) (report.Plan, error) {
	d, err := s.Draft(ask)
	if err != nil {
		return report.Plan{}, err
	}
	return d.Plan(ctx)
}

// Draft compares some rules with those in force. Its error is a *refuse.Refusal.
func (s *Previews) Draft(ask Request) (*Draft, error) {
	d := &Draft{Previews: s, Request: ask, fleet: s.fleet(), start: report.Plan{Work: []report.PlannedJob{}, Failed: []report.UnreadTable{}}}
	var refusal *refuse.Refusal
	var shown []rule.Rule
	s.env.State.Read(func(l *job.Live) {
		d.before = policy.Of(l)
		d.start.HaltedWhy = workers.Halted(l, s.env.Heartbeats)
		d.start.Halted = d.start.HaltedWhy.Line()
		d.start.Rules, refusal = transition.TryRules(l, ask.Rules)
		shown = l.Observed().Shown(l.Rules())
	})
	if refusal != nil {
		return nil, refusal
	}
	if ask.CatchUp {
		d.catchUp = s.env.Now()
	}
	d.after = d.before
	for _, ru := range ask.Rules {
		checked := d.asStored(ru, shown)
		d.given = append(d.given, &checked)
		d.after.Rules = slices.DeleteFunc(slices.Clone(d.after.Rules), func(r *rule.Rule) bool {
			return r.Tables == checked.Tables || r.IsImplied() && checked.Fits(r.Table())
		})
	}
	d.after.Rules = append(d.after.Rules, d.given...)
	return d, nil
}

// asStored returns a given rule as it would be in force. shown are the present ones, as people see them.
func (d *Draft) asStored(given rule.Rule, shown []rule.Rule) rule.Rule {
	checked, _ := rule.Check(given)
	isChanged := func(c job.RuleChange) bool { return c.Tables == checked.Tables }
	checked.UpdatedAt = times.MillisOf(d.env.Now())
	if present := rule.Find(shown, checked.Tables); present != nil && !slices.ContainsFunc(d.start.Rules, isChanged) {
		checked.UpdatedAt = present.UpdatedAt // a newer one would end the backoffs of its tables
		checked = *cmp.Or(d.before.Rule(checked.Tables), &checked)
	}
	if checked.IsIntactCopy() {
		checked = following(checked, d.Rules, d.before.Rules)
	}
	return checked
}

// Unread is the plan if no table could be read.
func (d *Draft) Unread(why reason.Reason) report.Plan {
	out := d.start
	for _, folder := range d.after.Folders(d.given) {
		out.Failed = append(out.Failed, report.Unread(folder.Locator, "", why))
	}
	return out
}

// Plan reads the tables.
func (d *Draft) Plan(ctx context.Context) (report.Plan, error) {
	out := d.start
	listed, found := d.choose(ctx, &out)
	if d.CatchUp { // its first job would read them, and may pause deletions
		if err := d.readMarks(ctx, d.after, found); err != nil {
			return out, err
		}
		d.after.DeletionPause = policy.Read(d.env.State).DeletionPause
	}
	columns := d.foresee(ctx, found, &out)
	for _, rule := range d.given {
		for _, u := range columns[rule].Unknown(rule) {
			why := u.Why()
			if out.Sample == nil {
				out.Unknown = append(out.Unknown, u)
			} else { // another table may have it
				why.Detail = "in the sample, " + why.Detail
			}
			out.Warn(why)
		}
	}
	if d.after.DeletionPause.Active() {
		out.Warn(report.DeletionPauseWarning(d.after.DeletionPause, d.Asked))
	}
	out.Lost = lostProtections(d.before, d.after, listed)
	if out.Sample != nil && out.Sample.More {
		d.warnOfUnlisted(&out)
	}
	out.Cleanups = d.count(ctx, out.Cleanups)
	d.warnOfHolders(ctx, found, &out)
	finish(&out)
	return out, ctx.Err()
}

// choose returns the tables that were listed, and those of them to read. Work that follows from the plan itself needs all
// of them. Otherwise a large fleet is sampled, and the plan says so.
func (d *Draft) choose(ctx context.Context, out *report.Plan) (listed, read []tables.Found) {
	switch {
	case d.Confirm:
		g := d.gather(ctx, d.after, d.given, forConfirmed, out)
		why := reason.PlanSampled.With("it has more tables than can be read for a preview; the rules apply to all of them").Then(remedy.Step{})
		for _, folder := range g.unlisted {
			out.Failed = append(out.Failed, report.Unread(folder, "", why))
		}
		return g.tables, g.tables
	case d.Prune || d.CatchUp:
		g := d.gather(ctx, d.after, d.given, allPages, out)
		return g.tables, g.tables
	}
	g := d.gather(ctx, d.after, d.given, forSample, out)
	if len(g.unlisted) == 0 && len(g.tables) <= manyTables {
		return g.tables, g.tables
	}
	read = sample(g.tables)
	out.Sample = &report.PlanSample{Listed: len(g.tables), More: len(g.unlisted) > 0}
	out.Warn(out.Sample.Why(len(read)))
	return g.tables, read
}

func finish(out *report.Plan) {
	out.GroupUnindexed()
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
}

// overriddenTime bounds the listings in object stores for an edit that forbids something, so that it is soon in force.
const overriddenTime = time.Second

// Overridden returns the patterns of the rules whose protections some tables would lose to a new rule. Unless it could list
// all tables, it returns all rules for which that may be so. isUrgent says that a protection waits for the answer.
func (s *Previews) Overridden(ctx context.Context, next rule.Rule, isUrgent bool) (patterns []string, _ error) {
	d, err := s.Draft(Request{Rules: []rule.Rule{next}})
	if err != nil {
		return nil, err
	}
	if isUrgent && !pace.Local(d.after.Folder(&next).Locator) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, overriddenTime)
		defer cancel()
	}
	var listing report.Plan
	g := s.gather(ctx, d.after, d.given, firstPage, &listing)
	listing.Lost = lostProtections(d.before, d.after, g.tables)
	patterns = listing.Overridden()
	if len(g.unlisted)+len(listing.Failed) == 0 {
		return patterns, nil
	}
	for _, r := range d.mayOverride(&next) {
		patterns = append(patterns, r.Tables)
	}
	return patterns, nil
}

// PauseDeletionsIfBehind begins the deletion pause that the next job on a table under a rule would begin.
func (s *Previews) PauseDeletionsIfBehind(ctx context.Context) error {
	p := policy.Read(s.env.State)
	if p.DeletionPause.Active() {
		return nil
	}
	return s.readMarks(ctx, p, s.gather(ctx, p, p.Rules, forConfirmed, &report.Plan{}).tables)
}

// readMarks skips a table whose marks cannot be read, since no rule deletes from it until they can.
func (s *Previews) readMarks(ctx context.Context, p policy.Policy, found []tables.Found) error {
	if s.guard.PauseDeletionsIfBehind == nil {
		return nil
	}
	var reading errgroup.Group
	reading.SetLimit(atOnce)
	for _, f := range found {
		target, _, _ := p.Ruled(f.Locator, f.Alias)
		reading.Go(func() error {
			err := s.guard.PauseDeletionsIfBehind(ctx, target)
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

// expense orders mutations by what they cost. Drops come first, since they take something away.
func expense(m mutation.Kind) int {
	return slices.Index([]mutation.Kind{
		mutation.Unpin, mutation.Cleanup, mutation.Verify, mutation.Check, mutation.Optimize, mutation.Compact, mutation.Create, mutation.Replace, mutation.Repair, mutation.Drop,
	}, m)
}
