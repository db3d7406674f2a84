package preview

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
)

// lostProtections compares the rule that each table has with the one that it would get.
func lostProtections(before, after policy.Policy, found []tables.Found) (list []report.LostProtection) {
	for _, f := range found {
		old := job.ProtectingRule(before.Rules, before.Catalogs, f.Locator, f.Alias)
		_, name, next := after.Ruled(f.Locator, f.Alias)
		if old == nil {
			continue
		}
		for _, what := range losses(old, next) {
			i := slices.IndexFunc(list, func(l report.LostProtection) bool { return l.Protection == what && l.Rule == old.Tables })
			if i < 0 {
				i = len(list)
				list = append(list, report.LostProtection{Protection: what, Rule: old.Tables})
			}
			list[i].Count++
			if list[i].Count <= mostWork {
				list[i].Tables = append(list[i].Tables, name)
			}
		}
	}
	return list
}

// mayOverride returns the present rules from which a given one may take tables, as far as patterns tell.
func (d *Draft) mayOverride(next *rule.Rule) []*rule.Rule {
	return slices.DeleteFunc(slices.Clone(d.before.Rules), func(r *rule.Rule) bool {
		return r.IsImplied() || !rule.MayShareTables(next.Tables, r.Tables) || !rule.MoreSpecific(next.Tables, r.Tables)
	})
}

// warnOfUnlisted names the protections that no listed table loses, but another may.
func (d *Draft) warnOfUnlisted(out *report.Plan) {
	for _, next := range d.given {
		for _, old := range append(d.mayOverride(next), cmp.Or(d.before.Rule(next.Tables), next)) {
			for _, what := range losses(old, next) {
				if !slices.ContainsFunc(out.Lost, func(l report.LostProtection) bool { return l.Protection == what && l.Rule == old.Tables }) {
					out.Warn(reason.PlanSampled.Withf("tables that were not listed may lose this protection of the rule for %s: %s", old.Tables, what))
				}
			}
		}
	}
}

// losses names the protections that a table loses with a change of its rule, except those that the caller has asked to end.
func losses(old, next *rule.Rule) []string {
	return slices.DeleteFunc(next.Lacks(old), func(what string) bool {
		return (what == rule.NoCompaction || what == rule.NoCleanup) && (old.IsImplied() || old.Tables == next.Tables)
	})
}

// countTime bounds the counting for one request, so that its caller gets an answer.
const countTime = 20 * time.Second

// countAtOnce is for how many tables it is done at once. Each reads many manifests at once.
const countAtOnce = 8

var errNoTime = errors.New("counting takes more than " + countTime.String())

// count fills in what cleanups would remove. It leaves out those that remove nothing, and puts the largest first.
func (s *Previews) count(ctx context.Context, list []report.PlannedCleanup) []report.PlannedCleanup {
	ctx, cancel := context.WithTimeoutCause(ctx, countTime, errNoTime)
	defer cancel()
	forecast := s.guard.Forecaster()
	var counting errgroup.Group
	counting.SetLimit(countAtOnce)
	for i := range list {
		counting.Go(func() error {
			c := &list[i]
			err := ctx.Err()
			if err == nil {
				c.Expiry, err = forecast(ctx, c.Target, c.At.Time(), c.Spec)
			}
			if err != nil {
				c.Expiry = liveness.Expiry{}
				c.Error = cmp.Or(context.Cause(ctx), err).Error()
			}
			return nil
		})
	}
	_ = counting.Wait() // each has its own error
	slices.SortFunc(list, func(a, b report.PlannedCleanup) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Table, b.Table))
	})
	return slices.DeleteFunc(list, func(c report.PlannedCleanup) bool { return c.Expiry == liveness.Expiry{} && c.Error == "" })
}

// Expiring says what a cleanup would remove now.
func (s *Previews) Expiring(ctx context.Context, rec *job.Record) (liveness.Expiry, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, countTime, errNoTime)
	defer cancel()
	spec := rec.Spec
	s.env.State.Read(func(l *job.Live) { spec.FreshHandles = job.FreshHandles(l, rec) })
	e, err := s.guard.Forecaster()(ctx, rec.Target, s.env.Now(), spec)
	if err != nil {
		return e, cmp.Or(context.Cause(ctx), err)
	}
	return e, nil
}

// Space says what would hold the files of a table after a cleanup.
func (s *Previews) Space(ctx context.Context, rec *job.Record) (liveness.Space, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, countTime, errNoTime)
	defer cancel()
	space, err := s.guard.Space(ctx, rec)
	if err != nil {
		return space, cmp.Or(context.Cause(ctx), err)
	}
	return space, nil
}
