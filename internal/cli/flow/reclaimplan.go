package flow

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
)

// ReclaimState is what reclaim has to say of a table.
type ReclaimState string

// The states.
const (
	ReclaimPlanned ReclaimState = "planned"
	ReclaimDone    ReclaimState = "reclaimed"
	ReclaimNothing ReclaimState = "nothing_to_free"
	ReclaimSkipped ReclaimState = "skipped"
	ReclaimFailed  ReclaimState = "failed"
)

// ReclaimedTable is one table of a reclaim.
type ReclaimedTable struct {
	Table    string          `json:"table"`
	State    ReclaimState    `json:"state"`
	Before   *liveness.Space `json:"before,omitzero"`
	After    *liveness.Space `json:"after,omitzero"`
	Freed    int64           `json:"freed_bytes"`
	Keeps    times.Duration  `json:"keep_versions,omitzero"`
	Compacts bool            `json:"compacts"`
	Jobs     []job.ID        `json:"job_ids,omitzero"` // unless the journal was temporary
	Erasure  *Erasure        `json:"erasure,omitzero"` // with --erase
	Remark
	Protected bool `json:"-"` // its rule has held something back
	ByEngine  bool `json:"-"` // a query engine writes it, which keeps no handle open

	cleanup     intake.Submission
	lastCleanup *api.Job // that went well
	compacted   bool     // at least once
	futile      bool     // the worker has found nothing more to compact
}

// ReclaimResult is the plan of a reclaim, and what became of it.
type ReclaimResult struct {
	Tables    []*ReclaimedTable `json:"tables"`
	Planned   int64             `json:"planned_bytes"` // an estimate
	Freed     int64             `json:"freed_bytes"`
	DryRun    bool              `json:"dry_run,omitzero"`
	Seconds   float64           `json:"seconds"`
	Confirmed bool              `json:"-"`
}

// InState returns the tables that have a state.
func (res *ReclaimResult) InState(state ReclaimState) []*ReclaimedTable {
	return only(res.Tables, func(t *ReclaimedTable) bool { return t.State == state })
}

// FellShort reports whether less was freed than planned, and clearly so in some table.
func (res *ReclaimResult) FellShort() bool {
	return res.Freed < res.Planned && slices.ContainsFunc(res.Tables, func(t *ReclaimedTable) bool {
		return t.Before != nil && clearlyLess(t.Freed, t.planned(), t.Before.Stored)
	})
}

// Space is that of the table as it was last counted.
func (t *ReclaimedTable) Space() liveness.Space { return *cmp.Or(t.After, t.Before, &liveness.Space{}) }

func (t *ReclaimedTable) fail(why *exit.Error) {
	t.State = ReclaimFailed
	t.Remark = remarkOf(why)
}

func (t *ReclaimedTable) notCompacted(why reason.Reason) {
	t.Remark = Remark{Code: why.Code, Message: "not compacted: " + why.Text(), Step: why.Step}
	if t.compacted {
		t.Message = "not compacted further: " + why.Text()
	}
}

// planned is what the table will lose.
func (t *ReclaimedTable) planned() int64 {
	switch {
	case t.Before == nil:
		return 0
	case t.Compacts:
		return t.Before.Removable() + t.Before.Compactable()
	}
	return t.Before.Removable()
}

// clearlyLess reports whether freed falls short of planned by more than a tenth, and by a part of stored that matters.
func clearlyLess(freed, planned, stored int64) bool {
	missing := planned - max(freed, 0)
	return 10*missing > planned && Matters(missing, stored)
}

// space asks what would hold a table's files after a cleanup.
func (s *Session) space(ctx context.Context, cleanup intake.Submission) (liveness.Space, error) {
	cleanup.DryRun = true
	answer, err := s.Master.Submit(ctx, cleanup)
	if err != nil {
		return liveness.Space{}, err
	}
	return spaceOf(answer)
}

// spaceOf returns what the dry run of a cleanup has counted.
func spaceOf(answer api.Submitted) (liveness.Space, error) {
	switch tooNew := slices.IndexFunc(answer.Notices, func(n reason.Notice) bool { return n.Code == reason.LanceTooNew }); {
	case tooNew >= 0:
		why := answer.Notices[tooNew]
		return liveness.Space{}, &api.Problem{Code: refuse.CodeLanceTooNew, Detail: why.Detail, Step: why.Step}
	case answer.Space == nil:
		return liveness.Space{}, errors.New(cmp.Or(answer.Detail, "the master does not count space; upgrade it"))
	}
	return *answer.Space, nil
}

// plan finds the tables, and works out what each may lose. The largest gain comes first.
func (r *reclaimer) plan(ctx context.Context) error {
	found, _, err := r.tables(ctx)
	if err != nil {
		return err
	}
	tables := make([]*ReclaimedTable, len(found))
	inParallel(len(found), readsAtOnce, func(i int) {
		t := &ReclaimedTable{Table: local.Folder(found[i].Table).String(), State: ReclaimSkipped, Remark: Remark{Message: found[i].Detail}}
		tables[i] = t
		switch found[i].Outcome {
		case outcomeSkipped:
			if r.Erase { // a table that is left alone, or a snapshot, may have the values that were to go
				t.Erasure = &Erasure{forbidden: true}
			}
		case outcomeRefused:
			t.fail(exit.With(exit.Failed, "%s", t.Message))
		default:
			err := r.planTable(ctx, t, found[i].Table)
			if p, refused := errors.AsType[*api.Problem](err); refused {
				t.fail(refusalError(p))
			} else if err != nil {
				t.fail(exit.With(exit.NotCommitted, "%v", err))
			}
		}
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	slices.SortStableFunc(tables, func(a, b *ReclaimedTable) int { return cmp.Compare(b.planned(), a.planned()) })
	for _, t := range tables {
		r.result.Planned += t.planned()
	}
	r.result.Tables = tables
	return nil
}

// planTable takes a table's plan from the leader's dry run. The cleanup that follows names the retention of that plan, and so
// deletes no more than the user has confirmed, whatever becomes of the rule.
func (r *reclaimer) planTable(ctx context.Context, t *ReclaimedTable, name string) error {
	t.cleanup = intake.Submission{Mutation: mutation.Cleanup, Table: name, Options: job.Options{
		Reclaim: true, OlderThan: r.OlderThan, OrphanAge: r.OrphanAge, FreshHandles: !r.KeepHandles, HeedRules: !r.IgnoreRules, Step: job.StepVersions,
	}}
	request := t.cleanup
	request.DryRun = true
	request.FitTable = true
	request.Erase = r.Erase
	answer, err := r.Master.Submit(ctx, request)
	plan := answer.Reclaim
	if err != nil || plan == nil {
		return r.unplanned(ctx, t, name, err)
	}
	if r.FindsByFolder() {
		t.Table = local.Folder(plan.Locator).String()
	}
	if why := plan.NoCleanup; why.Code != "" && why.Code != reason.RuleForbids {
		t.fail(&exit.Error{Status: exit.NotCommitted, Why: r.Locate(why, plan.Name, plan.Locator)})
		return nil
	}
	t.ByEngine = plan.Engine != ""
	if r.Erase {
		t.Erasure = &Erasure{}
	}
	if forbidden := plan.NoCleanup.Detail; forbidden != "" {
		if r.Erase {
			t.Erasure.forbid(forbidden)
		}
		t.Remark = Remark{Code: reason.RuleForbids, Message: forbidden}
		t.Protected = true
		return nil
	}
	if at := slices.IndexFunc(answer.Notices, func(n reason.Notice) bool { return n.Code == reason.TableDamaged }); at >= 0 && answer.Space == nil {
		t.fail(&exit.Error{Status: exit.NotCommitted, Why: r.Locate(answer.Notices[at].Reason, plan.Name, plan.Locator)})
		return nil
	}
	space, err := spaceOf(answer)
	if err != nil {
		return err
	}
	t.Before = &space
	t.Keeps = answer.Job.Spec.OlderThan
	t.cleanup.OlderThan = t.Keeps
	t.Protected = t.Keeps > r.OlderThan && space.Retention > 0
	r.planCompaction(t, plan.NoCompaction)
	if r.Erase {
		t.planErasure(plan)
	}
	t.State = ReclaimNothing
	if space.Removable() > 0 || t.Compacts || r.Erase {
		t.State = ReclaimPlanned
	}
	return nil
}

// unplanned returns why a table has no plan. Its health adds what a refusal lacks: where it is, or what is known of its damage.
func (r *reclaimer) unplanned(ctx context.Context, t *ReclaimedTable, name string, err error) error {
	health, unreadable := r.Master.TableHealth(ctx, name)
	if unreadable == nil && r.FindsByFolder() {
		t.Table = local.Folder(health.Locator).String()
	}
	return cmp.Or(unreadable, err, errors.New("the master has sent no plan; upgrade it"))
}

// planCompaction leaves out one that would free nothing, and one that the leader objects to.
func (r *reclaimer) planCompaction(t *ReclaimedTable, objection reason.Reason) {
	switch space := t.Before; {
	case r.KeepHandles, r.OlderThan > 0:
	case space.ForeignIndex != "" && space.Rewritable() > 0:
		t.notCompacted(reason.ForeignFiles.With(space.ForeignIndex + " is not an index of Lance, and would point to wrong rows afterwards").
			Then(remedy.Do("if it is one of Tantivy, create it with use_tantivy=False and remove that folder")))
	case !space.CompactionSaves:
	case objection.Code != "":
		t.notCompacted(objection)
		t.Protected = t.Protected || objection.Code == reason.RuleForbids
	default:
		t.Compacts = true
	}
}

func (t *ReclaimedTable) compaction() intake.Submission {
	return intake.Submission{Mutation: mutation.Compact, Table: t.cleanup.Table, Options: job.Options{Reclaim: true, HeedRules: t.cleanup.HeedRules}}
}
