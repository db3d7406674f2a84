package upkeep

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// visit is one reading of a table. It works on copies, so it needs no lock.
type visit struct {
	*Service
	ctx    context.Context
	run    *run // nil: a person has asked, so nothing waits for the budget of requests
	target job.Target
	rule   *rule.Rule
	places places
	began  time.Time
	fleet  fleet
	tables int  // under rules
	forJob bool // it reads just before or after one, so the workers set the pace, and not the budget

	events events
	cache
	polled  time.Time
	before  report.Outlook
	catchUp time.Time // see planner.Evidence
	asked   []rule.Asked
	wasDue  bool // a task has been waiting for its turn
	unused  int64

	input    planner.Input
	revision int64 // of the status that the journal has
}

func (s *Service) newVisit(ctx context.Context, p places, target job.Target, rule *rule.Rule) *visit {
	return &visit{Service: s, ctx: ctx, target: target, rule: rule, places: p, began: s.cfg.Now()}
}

// visit begins one for the loop.
func (r *run) visit(t *table) *visit {
	v := r.newVisit(r.ctx, r.places, job.TargetAs(r.places.catalogs, t.Locator, t.alias), t.Rule)
	v.run = r
	v.events = t.events
	v.forJob = t.events.ended != noJob && t.faults == 0
	v.recall(t)
	v.fleet = r.fleet
	v.tables = len(r.tables)
	v.catchUp = r.catchingUp(t)
	v.asked = r.askedOf(t)
	return v
}

func (v *visit) recall(t *table) {
	v.cache = t.cache
	v.polled = t.Polled
	v.before = t.Outlook
	v.wasDue = !t.DueSince.IsZero()
	v.unused = t.Unused
}

// reconcile plans a table, and journals its status if that has changed. Before any task is ordered, the table is inspected
// for what could make it harmful. For a table whose newest manifest is damaged, it returns both that error and a plan.
func (v *visit) reconcile() (*planner.Plan, error) {
	previous := v.cache
	if v.events.ended == rewindingJob {
		v.forget()
	}
	if v.forJob || !v.catchUp.IsZero() {
		v.shareListing()
	}
	err := v.open()
	if lance.CodeOf(err) == lance.ManifestDamaged {
		return v.reconcileUnopened(err)
	}
	if lance.Deleted(err) {
		_ = v.run.noteGone(v.target.TableKey(), v.input.Record) // else the sweep does
	}
	if err != nil {
		return nil, err
	}
	plan := v.planUnderHolds(v.plan)
	due := planner.Candidates(plan.Tasks, v.read)
	files := v.auditDue(len(due) > 0)
	history := v.historyDue(plan, due) || v.writerDue(plan, files) || v.upsertsDue(plan)
	if files || history {
		v.forJob = v.forJob || len(due) > 0 && v.inspected.IsZero()
		if err := v.inspect(files, history); err != nil {
			return nil, err
		}
		plan = v.plan()
	}
	v.noticeOthers(previous, plan)
	plan.Remember(v.toRemember(plan))
	if err := v.store(plan, due); err != nil {
		return nil, err
	}
	return &plan, nil
}

func (v *visit) reconcileUnopened(damaged error) (*planner.Plan, error) {
	plan := v.planUnderHolds(func() planner.Plan { return v.planUnopened(damaged) })
	if plan.Transition {
		v.revision = plan.Status.Rev()
		if err := v.run.note(v.target.TableKey(), job.NoteTable{Status: plan.Status}); err != nil {
			return nil, err
		}
	}
	return &plan, withCure(damaged, plan)
}

// withCure gives the error of a table that does not open its next step, with what is known of the damage.
func withCure(damaged error, plan planner.Plan) error {
	cured := &lance.Error{Code: lance.ManifestDamaged, Reason: damaged.Error(), Step: plan.Blocked.Step}
	if known := plan.Blocked.Detail; known != "" {
		cured.Reason += "; " + known
	}
	return cured
}

// failure says why a table could not be read, and what to do.
func failure(err error) reason.Reason {
	why := report.ReasonOf(err)
	return why.Then(lance.NextOf(err).Or(why.Step))
}

// forget drops what was cached of the table's versions, whose numbers will be used again.
func (v *visit) forget() {
	v.cache = cache{Evidence: planner.Evidence{ChangedAt: v.ChangedAt}, holdFiles: v.holdFiles}
}

// open reads the status, and then the manifest. In this order, a job that ends in between shows in the revision.
func (v *visit) open() (err error) {
	in := &v.input
	*in = planner.Input{Table: v.target.FullName(v.places.catalogs), Rule: v.rule, Settings: v.places.settings, DeletionPause: v.places.deletionPause}
	in.SettingsChanged = times.Millis(v.settingsChanged.Load())
	v.cfg.State.Read(func(l *job.Live) { in.Usage = l.Observed().Of(in.Table) })
	v.rule = in.Usage.Into(v.rule)
	in.Rule = v.rule
	if in.Record, err = v.cfg.State.TableRecord(v.target.TableKey()); err != nil {
		return err
	}
	in.Status = in.Record.PlannerStatus()
	if v.run != nil && v.target.Name != "" {
		if in.Status, err = v.run.inherit(v.target.TableKey(), in.Status); err != nil {
			return err
		}
	}
	v.revision = in.Status.Rev()
	in.Manifest, err = paid(v, func(ctx context.Context) (*lance.Dataset, error) { return v.cfg.Tables.Examine(ctx, v.target) })
	if err != nil {
		return err
	}
	v.take(in.Manifest)
	return v.supplement()
}

// take notes which version was read.
func (v *visit) take(d *lance.Dataset) {
	now := v.cfg.Now()
	if d.Version < v.version || d.Version == v.version && !d.Stored.Equal(v.stored) { // it was created again
		v.forget()
	}
	if d.Timestamp.Before(now) && !d.Timestamp.Before(v.Written) {
		v.Written = d.Timestamp
	} else if v.version != d.Version { // the writer's clock is ahead, or behind that of an earlier commit
		v.Written = times.Earlier(cmp.Or(d.Stored, now), now)
	}
	v.firstRead = cmp.Or(v.firstRead, now)
	v.OnlyVersion = v.OnlyVersion && v.version == d.Version
	v.CatalogChanged = v.places.catalog(v.target.Catalog).UpdatedAt
	v.mismatch = mismatchOf(v.rule, d)
	v.version = d.Version
	v.scheme = d.NamingScheme
	v.stored = d.Stored
	v.read = now
}

func (v *visit) plan() planner.Plan { return planner.For(v.planInput()) }

func (v *visit) planUnopened(damaged error) planner.Plan {
	v.forget()
	v.read = v.cfg.Now()
	v.CatalogChanged = v.places.catalog(v.target.Catalog).UpdatedAt
	return planner.ForUnopened(v.planInput(), damaged.Error())
}

func (v *visit) planInput() planner.Input {
	v.fleet.tell(&v.Evidence)
	v.input.Evidence = v.Evidence
	v.input.Now = v.read
	v.input.Holds = v.places.holdsOn(v.target).With(v.holdFiles)
	v.input.CatchUp = v.catchUp
	v.input.Asked = rule.AskedFor(v.asked, v.input.Table)
	return v.input
}

// store journals a transition. While an optimize is under way it waits: the job's end credits the indexes with their rows,
// and must find them as they were.
func (v *visit) store(plan planner.Plan, due []planner.Task) error {
	var note job.NoteTable
	if facts := v.input.Record.SafetyFacts(); v.inspected.Equal(v.began) {
		note.Writers = v.History.Recent(facts.Writers, v.read)
		note.SetWriters = !facts.Remembers(note.Writers)
		// Cleanup removes the versions that tell of the builds. A running optimize may look like one.
		if !slices.Equal(facts.AppBuilds, plan.AppBuilds) && !v.optimizing() {
			note.SetAppBuilds = true
			note.AppBuilds = plan.AppBuilds
		}
	}
	deferred := plan.Transition && v.optimizing()
	if plan.Transition && !deferred {
		note.Status = plan.Status
		v.revision = plan.Status.Rev()
	}
	if !deferred {
		v.ChangedAt = v.began
	}
	if p := v.point(plan.Report); v.worthKeeping(p, note.Status != nil, due) {
		note.Point = &p
	}
	if note.Status == nil && !note.SetWriters && !note.SetAppBuilds && note.Point == nil {
		return nil
	}
	return v.run.note(v.target.TableKey(), note)
}

func (v *visit) optimizing() (found bool) {
	v.cfg.State.Read(func(l *job.Live) {
		key := v.target.TableKey()
		found = l.UnresolvedAtTable(key) > 0 && slices.ContainsFunc(l.Running(), func(r *job.Record) bool {
			return r.Spec.Mutation == mutation.Optimize && r.HoldsSlot() && r.Target.TableKey() == key
		})
	})
	return found
}

// noteTimeout bounds the wait for the journal.
const noteTimeout = time.Minute

func (r *run) note(key job.TableKey, note job.NoteTable) error {
	ctx, cancel := context.WithTimeout(r.ctx, noteTimeout)
	defer cancel()
	note.Header = job.Header{At: times.MillisOf(r.cfg.Now()), Actor: job.ActorSystem}
	note.Store = key.Store
	note.Locator = key.Locator
	note.Status = note.Status.Trimmed()
	_, err := r.cfg.Propose(ctx, note)
	return err
}
