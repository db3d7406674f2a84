package upkeep

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
)

const (
	// findEvery is how often new tables are looked for. On local disks that costs nothing.
	findEvery, findLocally = 5 * time.Minute, 20 * time.Second
	// readEvery is how often a manifest is read though no new version was seen.
	readEvery = time.Hour
	// atOnce is how many tables are looked at, and jobs submitted, at the same time.
	atOnce = 32
	// idle is the longest time between two rounds, and rest the shortest, so that many looks cause one round.
	idle = time.Minute
	rest = 100 * time.Millisecond
	// retry is the time between two rounds while work waits for a worker.
	retry = time.Second
	// fairTurn: every so many jobs, the table that has waited longest comes first, and not the one with the most rows.
	fairTurn = 4
)

// run is a term's upkeep.
type run struct {
	*Service
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	wake    chan struct{}
	budget  *rate.Limiter // of requests

	mu      sync.Mutex
	tables  map[string]*table // by locator
	places  places            // of which the tables are known
	found   time.Time         // when tables were last looked for
	finding bool
	looking int
	ordered int // jobs that are being submitted
	turns   int
	started time.Time // when a job was last submitted
	begun   time.Time
}

// places are what says which tables there are, and how they are to be.
type places struct {
	rules    []*job.Rule
	catalogs []*job.Catalog
	settings job.Settings
}

func newRun(ctx context.Context, s *Service) *run {
	r := &run{Service: s, wake: make(chan struct{}, 1), budget: rate.NewLimiter(1, atOnce), tables: map[string]*table{}, begun: s.cfg.Now()}
	r.ctx, r.cancel = context.WithCancel(ctx)
	return r
}

func (r *run) wakeUp() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

func (r *run) loop() {
	timer := time.NewTimer(idle)
	defer timer.Stop()
	for r.ctx.Err() == nil {
		next := r.round()
		timer.Reset(rest)
		select {
		case <-timer.C:
		case <-r.ctx.Done():
		}
		timer.Reset(next)
		select {
		case <-timer.C:
		case <-r.wake:
		case <-r.ctx.Done():
		}
	}
}

// round starts what is due, and returns the time until something else is. It waits for nothing.
func (r *run) round() time.Duration {
	var now places
	r.cfg.State.Read(func(l *job.Live) { now = places{l.Rules(), l.Catalogs(), l.Settings()} })
	at := r.cfg.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.adopt(now, at)
	if !r.finding && len(now.rules) > 0 && at.Sub(r.found) >= now.pause() {
		r.finding, r.found = true, at
		r.running.Go(func() { r.find(now) })
	}
	due := make([]*table, 0, atOnce)
	next := at.Add(min(idle, now.pause()))
	for _, t := range r.tables {
		switch {
		case t.busy: // it wakes the loop when it is done
		case t.lookAt.After(at):
			next = earlier(next, t.lookAt)
		default:
			due = append(due, t)
		}
	}
	slices.SortFunc(due, func(a, b *table) int { return a.lookAt.Compare(b.lookAt) })
	for _, t := range due[:min(len(due), max(atOnce-r.looking, 0))] {
		t.busy = true
		r.looking++
		r.running.Go(func() { r.look(t, now.settings) })
	}
	return max(earlier(next, r.assign(at)).Sub(at), 0)
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// adopt makes changed rules, catalogs and settings count.
func (r *run) adopt(now places, at time.Time) {
	was := r.places
	r.places = now
	if now.settings != was.settings {
		r.budget.SetLimit(rate.Limit(now.settings.UpkeepRequests))
	}
	moved := !slices.Equal(was.catalogs, now.catalogs)
	if !moved && slices.Equal(was.rules, now.rules) {
		return
	}
	r.found = time.Time{}
	for locator, t := range r.tables {
		target, name, rule := now.ruled(locator)
		switch {
		case rule == nil:
			delete(r.tables, locator)
		case rule != t.rule || moved:
			t.target, t.name, t.rule, t.changed, t.lookAt, t.setbacks, t.rebuilt = target, name, rule, true, at, nil, nil
		}
	}
}

// pause is how long it takes until new tables are looked for again.
func (p places) pause() time.Duration {
	if slices.ContainsFunc(p.catalogs, func(c *job.Catalog) bool {
		return c.Root != "" && job.LocatorScheme(c.Root) != "file" && len(job.RulesIn(p, c.Name)) > 0
	}) {
		return findEvery
	}
	return findLocally
}

// Rules returns the rules.
func (p places) Rules() []*job.Rule { return p.rules }

// ruled returns a table's name and the rule that counts for it, or nil. A folder that no job can name has none.
func (p places) ruled(locator string) (target job.Target, name string, rule *job.Rule) {
	name = job.TableName(p.catalogs, locator)
	if normal, err := job.NormalizeLocator(locator); err == nil && normal == locator && name != locator {
		rule = job.RuleFor(p.rules, name)
	}
	return job.TargetIn(p.catalogs, locator), name, rule
}

// find looks for tables under the rules.
func (r *run) find(p places) {
	for _, place := range folders(p) {
		found, err := r.cfg.Tables.List(r.ctx, place, func() error { return r.spend(1) })
		if r.ctx.Err() != nil {
			return
		}
		if err != nil {
			r.cfg.Logger.Warn("not all tables could be found; the next look tries again", "below", place.Locator, "error", err.Error())
		}
		r.add(found, place.Catalog)
	}
	r.mu.Lock()
	r.finding = false
	r.mu.Unlock()
	r.wakeUp()
}

// add takes in tables that were found in a catalog. Those of another one below it are listed with its own options.
func (r *run) add(locators []string, catalog string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.cfg.Now()
	for _, locator := range locators {
		if target, name, rule := r.places.ruled(locator); rule != nil && r.tables[locator] == nil && target.Catalog == catalog {
			r.tables[locator] = &table{target: target, name: name, rule: rule, lookAt: now}
		}
	}
}

// folders are the places below which the tables of the rules are, none inside another of its catalog.
func folders(p places) (list []job.Target) {
	for _, rule := range p.rules {
		name, rest, _ := strings.Cut(rule.Tables, "/")
		i := slices.IndexFunc(p.catalogs, func(c *job.Catalog) bool { return c.Name == name })
		if i < 0 || p.catalogs[i].Root == "" {
			continue
		}
		at := p.catalogs[i].Root
		parts := strings.Split(rest, "/")
		for n, part := range parts {
			if strings.ContainsAny(part, `*?[\`) {
				break
			}
			if n == len(parts)-1 {
				part += lance.Suffix
			}
			at += "/" + part
		}
		list = append(list, job.Target{Catalog: name, Locator: at})
	}
	slices.SortFunc(list, func(a, b job.Target) int { return cmp.Compare(len(a.Locator), len(b.Locator)) })
	var outer []job.Target
	for _, t := range list {
		if !slices.ContainsFunc(outer, func(o job.Target) bool {
			return o.Catalog == t.Catalog && strings.HasPrefix(t.Locator+"/", o.Locator+"/")
		}) {
			outer = append(outer, t)
		}
	}
	return outer
}

// look sees whether a table has changed, and what it needs.
func (r *run) look(t *table, s job.Settings) {
	r.mu.Lock()
	young := r.cfg.Now().Sub(t.read) < readEvery
	audit, retained := t.auditDue(r.cfg.Now()), t.rule.DefaultRetention()
	whole, target, version, scheme := audit || t.changed || t.looked.IsZero() || !young, t.target, t.version, t.scheme
	ended, segments := t.ended, t.space.segments
	t.changed, t.ended = false, nil
	r.mu.Unlock()
	var d *reading
	var err error
	if !whole {
		whole, err = r.has(target, version+1, scheme)
	}
	if err == nil && !whole { // else it was written anew, and its versions begin at 1 again
		var there bool
		there, err = r.has(target, version, scheme)
		whole = !there
	}
	if err == nil && whole {
		d, err = r.readInTurn(target, audit, segments)
	}
	r.remember(target, retained, d, err)
	removed := false
	if err == nil && whole && young && version > 0 && d.Version > version {
		there, failure := r.has(target, version, scheme)
		removed = failure == nil && !there
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.cfg.Now()
	r.looking--
	t.busy = false
	if r.ctx.Err() != nil {
		return
	}
	if d == nil {
		t.ended = append(ended, t.ended...)
	}
	r.seen(t, d, err, s, ended)
	if removed && t.last(job.MutationCleanup).Before(now.Add(-2*readEvery)) {
		t.note("removes versions that are less than an hour old, which can make jobs fail", now)
	}
	r.wakeUp()
}

func (r *run) has(target job.Target, version int64, scheme lance.NamingScheme) (bool, error) {
	if err := r.spend(1); err != nil {
		return false, err
	}
	at, err := r.cfg.Tables.Written(r.ctx, target, version, scheme)
	return !at.IsZero(), err
}

// seen notes what a look has found.
func (r *run) seen(t *table, d *reading, err error, s job.Settings, ended []*job.Record) {
	now := r.cfg.Now()
	switch {
	case lance.CodeOf(err) == lance.DatasetMissing:
		delete(r.tables, t.target.Locator) // whoever writes it again is found again
		return
	case err != nil:
		t.failed, t.faults, t.changed = err.Error(), t.faults+1, true
		r.cfg.Logger.Warn("a table could not be looked at; it is tried again", "table", t.name, "error", t.failed)
	default:
		t.failed, t.faults, t.looked = "", 0, now
		if d != nil {
			t.observe(d, s, now, ended, r.worked(t.target))
		}
	}
	t.todo = t.chores(s, now)
	if !t.changed || t.faults > 0 {
		t.lookAt = t.nextLook(now)
	}
	if t.told && t.faults == 0 {
		t.lookAt = earlier(t.lookAt, now.Add(soonestLook))
	}
	t.told = false
}

// worked reports whether there is an unfinished job on a table.
func (r *run) worked(t job.Target) (found bool) {
	r.cfg.State.Read(func(l *job.Live) { found = l.UnresolvedAtTable(t.TableKey()) > 0 })
	return found
}

// spend waits until the budget allows requests.
func (r *run) spend(requests int) error {
	r.metrics.requests.Add(float64(requests))
	return r.budget.WaitN(r.ctx, requests)
}

// ended has the table of a job looked at, since its effect can be seen now.
func (r *run) ended(rec *job.Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if t := r.tables[rec.Target.Locator]; t != nil {
		t.end(rec, r.places.settings, r.cfg.Now())
		r.wakeUp()
	}
}

// written has tables looked at soon. However often they are written, there is time for jobs between two looks.
func (r *run) written(locators []string) (known int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.cfg.Now()
	for _, locator := range locators {
		if t := r.tables[locator]; t != nil {
			t.told, t.lookAt = t.busy, earlier(t.lookAt, later(now, t.looked.Add(soonestLook)))
			known++
		} else if _, _, rule := r.places.ruled(locator); rule != nil {
			r.found = time.Time{} // a new one, mostly
		}
	}
	r.wakeUp()
	return known
}

// assign submits the chores that are due, as far as the workers have room. It returns when to look again.
func (r *run) assign(now time.Time) (next time.Time) {
	next = now.Add(idle)
	var ready []*table
	for _, t := range r.tables {
		for _, c := range t.todo {
			if at := c.At.Time(); at.After(now) && !c.Stuck {
				next = earlier(next, at)
			}
		}
		if !t.busy && !t.changed && !t.rule.Opens(now).After(now) && slices.ContainsFunc(t.todo, func(c Chore) bool { return c.due(now) }) {
			if t.dueSince.IsZero() {
				t.dueSince = now
			}
			ready = append(ready, t)
		} else if !t.busy {
			t.dueSince = time.Time{}
		}
	}
	if len(ready) == 0 {
		return next
	}
	type order struct {
		t *table
		c Chore
	}
	var orders []order
	turn := r.inTurn(ready)
	r.cfg.State.Read(func(l *job.Live) {
		open := openJobs(l)
		for room := r.room(l) - r.ordered; room > 0; {
			t := turn()
			if t == nil {
				break
			}
			if !open.mayAdd(l, t.target) {
				continue
			}
			if c, ok := t.choose(l, now); ok {
				orders = append(orders, order{t, c})
				open.add(t.target)
				r.turns++
				room--
			}
		}
	})
	for _, o := range orders {
		o.t.busy, o.t.dueSince, r.started = true, time.Time{}, now
		r.ordered++
		r.running.Go(func() { r.submit(o.t, o.c) })
	}
	return now.Add(retry)
}

func (c Chore) due(now time.Time) bool { return !c.Stuck && !c.At.Time().After(now) }

// inTurn returns a function that names one table after another, those with the most rows that wait first. So that none waits
// for ever, every fourth turn goes to the one that has waited longest.
func (r *run) inTurn(ready []*table) func() *table {
	rows := make(map[*table]int64, len(ready))
	for _, t := range ready {
		for _, c := range t.todo {
			rows[t] = max(rows[t], c.rows)
		}
	}
	most, longest := slices.Clone(ready), slices.Clone(ready)
	slices.SortFunc(most, func(a, b *table) int { return cmp.Compare(rows[b], rows[a]) })
	slices.SortFunc(longest, func(a, b *table) int { return a.dueSince.Compare(b.dueSince) })
	return func() *table {
		from := &most
		if r.turns%fairTurn == fairTurn-1 {
			from = &longest
		}
		for len(*from) > 0 {
			t := (*from)[0]
			*from = (*from)[1:]
			if _, waits := rows[t]; waits {
				delete(rows, t)
				return t
			}
		}
		return nil
	}
}

// own counts the unfinished jobs of upkeep: in all, and in each catalog.
type own struct {
	settings  job.Settings
	all       int
	inCatalog map[string]int
}

func openJobs(l *job.Live) own {
	o := own{settings: l.Settings(), inCatalog: map[string]int{}}
	for _, rec := range l.Jobs() {
		if rec.Creator == job.ActorSystem && rec.HoldsFence() {
			o.all++
			o.inCatalog[rec.Target.Catalog]++
		}
	}
	return o
}

// mayAdd reports whether one more takes at most half of each quota. The rest is for people.
func (o *own) mayAdd(l *job.Live, t job.Target) bool {
	return 2*o.all < o.settings.MaxUnresolvedGlobal && 2*o.inCatalog[t.Catalog] < o.settings.MaxUnresolvedPerCatalog &&
		2*l.UnresolvedAtTable(t.TableKey()) < o.settings.MaxUnresolvedPerTable
}

func (o *own) add(t job.Target) {
	o.all++
	o.inCatalog[t.Catalog]++
}

// room is how many more jobs of upkeep the workers can take. One slot is left for people, if there are several.
func (r *run) room(l *job.Live) int {
	if r.halted(l) != "" {
		return 0
	}
	s, slots := l.Settings(), 0
	var protocol int32 // the newest among the workers
	for _, b := range l.Backends() {
		if status, ok := r.cfg.Heartbeats(b.ID); ok && status.Alive && b.Worker && b.State == job.BackendActive {
			slots += dispatch.SlotLimit(b, status.Worker, s)
			if status.Worker != nil {
				protocol = max(protocol, status.Worker.Protocol)
			}
		}
	}
	if slots > 1 {
		slots--
	}
	for _, rec := range l.Jobs() {
		awaitsUpgrade := protocol < job.WorkerProtocol && rec.Waiting() && rec.Spec.NeedsProtocol()
		if rec.Creator == job.ActorSystem && !rec.State.Terminal() && !awaitsUpgrade {
			slots--
		}
	}
	return slots
}

// choose returns the first due chore that no other job is in the way of. All indexes are folded in one job if that can be.
func (t *table) choose(l *job.Live, now time.Time) (Chore, bool) {
	folds := 0
	for _, c := range t.todo {
		if c.due(now) && c.Mutation == job.MutationOptimize {
			folds++
		}
	}
	for _, c := range t.todo {
		if !c.due(now) {
			continue
		}
		if joint := t.setbacks[keyOf(c.Mutation, "")]; c.Mutation == job.MutationOptimize && folds > 1 && !joint.until.After(now) {
			all := c
			all.submission.IndexName = ""
			if t.free(l, all) {
				return all, true
			}
		}
		if t.free(l, c) {
			return c, true
		}
	}
	return Chore{}, false
}

func (t *table) free(l *job.Live, c Chore) bool {
	target := t.target
	target.IndexName = c.submission.IndexName
	target.IndexKey = job.FenceName(c.Mutation, target.IndexName)
	return job.CheckFence(l, target) == nil
}

// submit makes a chore a job.
func (r *run) submit(t *table, c Chore) {
	outcome, err := r.cfg.Submit(r.ctx, c.submission)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ordered--
	t.busy = false
	if r.ctx.Err() != nil {
		return
	}
	now, s := r.cfg.Now(), r.places.settings
	refusal, refused := job.AsRefusal(err)
	switch {
	case refused && (refusal.Code == job.CodeFenceHeld || refusal.Code == job.CodeGateClosed || refusal.Holder != 0):
		// it is chosen again when the way is free
	case refused:
		if refusal.Code == job.CodeReaderTooOld { // admission has found a writer, and journaled it
			t.changed, t.lookAt = true, now
		}
		t.setBack(keyOf(c.Mutation, c.Index), "refused: "+refusal.Error(), now, s.UpkeepInterval)
		r.cfg.Logger.Warn("a job of upkeep was refused; it is tried again", "table", t.name, "mutation", c.Mutation.String(), "reason", refusal.Message)
	case err != nil && !errors.Is(err, job.ErrNotAppended):
		r.cfg.Logger.Warn("a job of upkeep was not submitted; it is tried again", "table", t.name, "error", err.Error())
	case outcome.Kind == job.SubmissionNoop:
		t.setBack(keyOf(c.Mutation, c.Index), "nothing to do: "+outcome.Detail, now, s.UpkeepInterval)
	}
	t.todo = t.chores(s, now)
	r.wakeUp()
}
