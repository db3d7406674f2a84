package upkeep

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
)

// LostProtection is a protection that tables have today, and would not have under changed rules.
type LostProtection struct {
	Protection string   `json:"protection"`
	Rule       string   `json:"rule" doc:"the pattern of the rule that gives it today"`
	Tables     []string `json:"tables" doc:"the first 1000"`
	Count      int      `json:"count" doc:"of the tables"`
}

// lostProtections compares the rule that each table has with the one that it would get.
func lostProtections(before, after places, found []tables.Found) (list []LostProtection) {
	for _, f := range found {
		old := job.ProtectingRule(before.rules, before.catalogs, f.Locator, f.Alias)
		_, name, next := after.ruled(f.Locator, f.Alias)
		if old == nil {
			continue
		}
		for _, what := range next.Lacks(old) {
			i := slices.IndexFunc(list, func(l LostProtection) bool { return l.Protection == what && l.Rule == old.Tables })
			if i < 0 {
				i, list = len(list), append(list, LostProtection{Protection: what, Rule: old.Tables})
			}
			if list[i].Count++; list[i].Count <= mostWork {
				list[i].Tables = append(list[i].Tables, name)
			}
		}
	}
	return list
}

// Overridden returns the patterns of the rules whose protections would be lost.
func (p Plan) Overridden() (patterns []string) {
	for _, l := range p.Lost {
		patterns = append(patterns, l.Rule)
	}
	return patterns
}

// PlannedCleanup is what the next cleanup of a table would remove.
type PlannedCleanup struct {
	Table string       `json:"table"`
	Rule  string       `json:"rule"`
	Never []string     `json:"never,omitzero" doc:"what that rule forbids"`
	At    times.Millis `json:"at" doc:"when it is due"`
	lance.Expiry
	Error string `json:"error,omitzero" doc:"why it was not counted"`

	target job.Target
	spec   job.Spec
}

// countTime bounds the counting for one request, so that its caller gets an answer.
const countTime = 20 * time.Second

// countAtOnce is for how many tables it is done at once. Each reads many manifests at once.
const countAtOnce = 8

var errNoTime = errors.New("counting takes more than " + countTime.String())

// count fills in what cleanups would remove. It leaves out those that remove nothing, and puts the largest first.
func (s *Service) count(ctx context.Context, list []PlannedCleanup) []PlannedCleanup {
	ctx, cancel := context.WithTimeoutCause(ctx, countTime, errNoTime)
	defer cancel()
	forecast := s.cfg.Forecaster()
	var counting errgroup.Group
	counting.SetLimit(countAtOnce)
	for i := range list {
		counting.Go(func() error {
			c, err := &list[i], ctx.Err()
			if err == nil {
				c.Expiry, err = forecast(ctx, c.target, c.At.Time(), c.spec)
			}
			if err != nil {
				c.Expiry, c.Error = lance.Expiry{}, cmp.Or(context.Cause(ctx), err).Error()
			}
			return nil
		})
	}
	_ = counting.Wait() // each has its own error
	slices.SortFunc(list, func(a, b PlannedCleanup) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Table, b.Table))
	})
	return slices.DeleteFunc(list, func(c PlannedCleanup) bool { return c.Expiry == lance.Expiry{} && c.Error == "" })
}

// Expiring says what a cleanup would remove now.
func (s *Service) Expiring(ctx context.Context, rec *job.Record) (lance.Expiry, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, countTime, errNoTime)
	defer cancel()
	spec := rec.Spec
	s.cfg.State.Read(func(l *job.Live) { spec.FreshHandles = job.FreshHandles(l, rec) })
	e, err := s.cfg.Forecaster()(ctx, rec.Target, s.cfg.Now(), spec)
	if err != nil {
		return e, cmp.Or(context.Cause(ctx), err)
	}
	return e, nil
}
