package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// reclaimState is what reclaim has to say of a table.
type reclaimState string

const (
	reclaimPlanned reclaimState = "planned"
	reclaimDone    reclaimState = "reclaimed"
	reclaimNothing reclaimState = "nothing_to_free"
	reclaimSkipped reclaimState = "skipped"
	reclaimFailed  reclaimState = "failed"
)

// reclaimedTable is one table of a reclaim.
type reclaimedTable struct {
	Table    string         `json:"table"`
	State    reclaimState   `json:"state"`
	Before   *lance.Space   `json:"before,omitzero"`
	After    *lance.Space   `json:"after,omitzero"`
	Freed    int64          `json:"freed_bytes"`
	Keeps    times.Duration `json:"keep_versions,omitzero"`
	Compacts bool           `json:"compacts"`
	Jobs     []job.ID       `json:"job_ids,omitzero"` // unless the journal was temporary
	Message  string         `json:"message,omitzero"` // why it was skipped, has failed or was not compacted
	Next     string         `json:"next,omitzero"`

	cleanup   job.Submission
	cleaned   string // what its last cleanup has said
	protected bool   // its rule has held something back
	compacted bool   // at least once
	futile    bool   // the worker has found nothing more to compact
	status    int    // the exit status of a failure
}

// reclaimResult is what reclaim prints.
type reclaimResult struct {
	Tables  []*reclaimedTable `json:"tables"`
	Planned int64             `json:"planned_bytes"` // an estimate
	Freed   int64             `json:"freed_bytes"`
	DryRun  bool              `json:"dry_run,omitzero"`
	Seconds float64           `json:"seconds"`

	shown, confirmed bool // the plan
}

func (res *reclaimResult) inState(state reclaimState) []*reclaimedTable {
	return slices.DeleteFunc(slices.Clone(res.Tables), func(t *reclaimedTable) bool { return t.State != state })
}

// now is the table's space as it was last counted.
func (t *reclaimedTable) now() lance.Space { return *cmp.Or(t.After, t.Before, &lance.Space{}) }

func (t *reclaimedTable) fail(why *statusError) {
	t.State, t.Message, t.Next, t.status = reclaimFailed, why.message, why.next, cmp.Or(why.status, exitNotCommitted)
}

// planned is what the table will lose.
func (t *reclaimedTable) planned() int64 {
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
	return 10*missing > planned && matters(missing, stored)
}

// ruleSet is what decides which rule protects a table.
type ruleSet struct {
	rules    []*rule.Rule
	catalogs []*catalog.Catalog
}

func (s *folderSession) readRuleSet(ctx context.Context) (set ruleSet, _ error) {
	all, err := s.master.Rules(ctx)
	if err != nil {
		return set, err
	}
	for i := range all.Rules {
		set.rules = append(set.rules, &all.Rules[i])
	}
	set.catalogs, err = namer(s.master).Catalogs(ctx)
	return set, err
}

// space asks what would hold a table's files after a cleanup.
func (s *folderSession) space(ctx context.Context, cleanup job.Submission) (lance.Space, error) {
	cleanup.DryRun = true
	answer, err := s.master.Submit(ctx, cleanup)
	switch {
	case err != nil:
		return lance.Space{}, err
	case answer.Space == nil:
		return lance.Space{}, errors.New(cmp.Or(answer.Detail, "the master does not count space; upgrade it"))
	}
	return *answer.Space, nil
}

// plan finds the tables, and works out what each may lose. The largest gain comes first.
func (r *reclaimer) plan(ctx context.Context) error {
	one, many, err := r.tables(ctx)
	if err != nil {
		return err
	}
	if one != "" {
		many = []tableOutcome{{Table: one, Submitted: api.Submitted{Outcome: outcomeNotStarted}}}
	}
	rules, err := r.readRuleSet(ctx)
	if err != nil {
		return err
	}
	tables := make([]*reclaimedTable, len(many))
	inParallel(len(many), func(i int) {
		t := &reclaimedTable{Table: folder(many[i].Table).String(), State: reclaimSkipped, Message: many[i].Detail}
		tables[i] = t
		switch many[i].Outcome {
		case outcomeSkipped:
		case outcomeRefused:
			t.fail(&statusError{status: exitFailed, message: t.Message})
		default:
			t.take(r.planTable(ctx, t, many[i].Table, rules))
		}
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	slices.SortStableFunc(tables, func(a, b *reclaimedTable) int { return cmp.Compare(b.planned(), a.planned()) })
	for _, t := range tables {
		r.result.Planned += t.planned()
	}
	r.result.Tables = tables
	return nil
}

// take notes why a table could not be planned.
func (t *reclaimedTable) take(err error) {
	if p, refused := errors.AsType[*api.Problem](err); refused {
		t.fail((&order{refusal: p}).failure())
	} else if err != nil {
		t.fail(&statusError{message: err.Error()})
	}
}

func (r *reclaimer) planTable(ctx context.Context, t *reclaimedTable, name string, rules ruleSet) error {
	shown, err := r.master.TableHealth(ctx, name)
	if err != nil {
		return err
	}
	if r.findsByFolder() {
		t.Table = folder(shown.Locator).String()
	}
	if shown.Blocked != "" {
		return errors.New(strings.ReplaceAll(shown.Blocked, job.RepairCommand(shown.Name).String(), job.RepairCommand(t.Table).String()+r.sameMaster()))
	}
	its := protectingRule(rules.rules, rules.catalogs, shown)
	if its == nil || r.ignoreRules {
		its = &rule.Rule{}
	}
	if t.Message = forbids(its, mutation.Cleanup, r.now()); t.Message != "" {
		t.protected = true
		return nil
	}
	t.Keeps = max(r.olderThan, its.KeepVersions)
	t.cleanup = job.Submission{
		Mutation: mutation.Cleanup, Table: name, Reclaim: true, OlderThan: t.Keeps, OrphanAge: r.orphanAge, FreshHandles: !r.keepHandles,
	}
	space, err := r.space(ctx, t.cleanup)
	if err != nil {
		return err
	}
	t.Before, t.State = &space, reclaimNothing
	t.protected = t.Keeps > r.olderThan && space.Retention > 0
	r.planCompaction(ctx, t, its)
	if space.Removable() > 0 || t.Compacts {
		t.State = reclaimPlanned
	}
	return nil
}

// planCompaction leaves out one whose old files would stay, as the table would only grow, and one that would be refused.
func (r *reclaimer) planCompaction(ctx context.Context, t *reclaimedTable, its *rule.Rule) {
	switch forbidden := forbids(its, mutation.Compact, r.now()); {
	case r.keepHandles, r.olderThan > 0:
	case t.Before.ForeignIndex != "" && (t.Before.DeletedRows+t.Before.Overhead > 0 || t.Before.DroppedColumns):
		t.Message = "not compacted: " + t.Before.ForeignIndex + " is not an index of Lance, and would point to wrong rows afterwards"
		t.Next = "if it is one of Tantivy, create it with use_tantivy=False and remove that folder"
	case !t.Before.CompactionSaves:
	case forbidden != "":
		t.Message, t.protected = "not compacted: "+forbidden, true
	case t.Keeps > 0:
		t.Message, t.protected = fmt.Sprintf("not compacted: the rule for %s would keep the old files for %s", its.Tables, t.Keeps.InDays()), true
	default:
		if refusal := r.compactionRefusal(ctx, t); refusal != nil {
			t.notCompacted("not compacted: ", refusal)
		} else {
			t.Compacts = true
		}
	}
}

// compactionRefusal asks the master why it would not admit a compaction. What may pass is left to the real submission.
func (r *reclaimer) compactionRefusal(ctx context.Context, t *reclaimedTable) *statusError {
	request := t.compaction()
	request.DryRun = true
	_, err := r.master.Submit(ctx, request)
	p, refused := errors.AsType[*api.Problem](err)
	busy := []refuse.Code{refuse.CodeFenceHeld, refuse.CodeQuotaTable, refuse.CodeQuotaCatalog, refuse.CodeQuotaGlobal}
	if !refused || passing(err) || slices.Contains(busy, p.Code) || slices.Contains(sessionRefusals, p.Code) {
		return nil
	}
	return (&order{refusal: p}).failure()
}

func (t *reclaimedTable) compaction() job.Submission {
	return job.Submission{Mutation: mutation.Compact, Table: t.cleanup.Table, Reclaim: true}
}

func (t *reclaimedTable) notCompacted(lead string, why *statusError) {
	t.Message = lead + why.message
	t.Next, _, _ = strings.Cut(why.next, "; if you have, say so") // with a flag of other commands
}
