package flow

import (
	"context"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

// RemovedRules are the rules before and after some were removed.
type RemovedRules struct {
	Patterns      []string
	Kept          []string // those within a pattern that protect their tables from a rule that stays
	Before, After api.Rules
}

// Forget removes the rules for the tables that fit some patterns, and what was learned of those tables. No work follows, so that
// a person can read what protections are lost.
func Forget(ctx context.Context, s *Session, tables []string) (removed RemovedRules, _ error) {
	s.Need = local.NewJournal
	err := s.Run(ctx, s.FindMaster, func(ctx context.Context) (err error) {
		if removed.Before, err = s.Master.Rules(ctx); err != nil {
			return err
		}
		patterns := make([]string, len(tables))
		for i, given := range tables {
			if patterns[i], err = s.pattern(ctx, given); err != nil {
				return err
			}
		}
		removed.Patterns, removed.Kept = rule.Forgetting(removed.Before.Rules, patterns)
		removed.After, err = s.Master.ChangeRules(ctx, api.RulesBody{Remove: removed.Patterns, Forget: patterns})
		return err
	})
	return removed, err
}
