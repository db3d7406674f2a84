package admission

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// Retry submits the request of a job that failed or was cancelled again, against the table as it is now. It is refused
// where that could apply a change twice, or undo what somebody has done since.
func (s *Service) Retry(ctx context.Context, actor string, access authz.Access, requestID string, old *job.Record) (intake.SubmissionOutcome, error) {
	if refusal := old.CheckRetry(); refusal != nil {
		return intake.SubmissionOutcome{}, refusal
	}
	sub := requestOf(old)
	sub.Actor, sub.RequestID = actor, requestID
	sub.Access = access
	return s.counted(ctx, request{sub: sub, retries: old})
}

// requestOf returns a submission that asks for what a job was to do. The parameters that the master derived for the job
// cannot be told from those that its caller named, so they stay.
func requestOf(old *job.Record) intake.Submission {
	t, spec := old.Target, old.Spec
	sub := intake.Submission{
		Origin: job.Origin{Rule: spec.Origin.Rule, Reason: fmt.Sprintf("a retry of job %d", old.ID)},
		Table:  t.Locator, Catalog: t.Catalog, Database: t.Database, Name: t.Table, IndexName: t.IndexName,
		Mutation: spec.Mutation, IfNotExists: spec.IfNotExists, IfExists: spec.IfExists, Column: spec.Column,
		Engine: spec.Engine, ExecuteDeadline: spec.ExecuteDeadline, Options: spec.Options,
		IndexType: string(spec.IndexType), Properties: spec.Properties(), Undo: spec.Undoes.Job,
	}
	sub.OldestReader = 0 // it would override the table's; see plan.oldestReader
	sub.Mandate.AnyHour = spec.Mandate != nil && spec.Mandate.AnyHour
	if spec.Goal.Choose || !spec.Goal.Inherited {
		sub.Recall = spec.Goal.Recall
		sub.MaxSize, sub.MaxShare = spec.Goal.MaxSize, spec.Goal.MaxShare
	}
	if spec.Goal.NoFilters {
		sub.Filters = []string{}
	} else if !spec.Goal.InheritedFilters {
		sub.Filters = spec.Goal.Filters
	}
	if spec.Goal.Choose || slices.Contains(spec.Inherited(), indextype.TypeProperty) {
		sub.IndexType = ""
	}
	maps.DeleteFunc(sub.Properties, func(name, _ string) bool {
		return name == indextype.TypeProperty || spec.Goal.Choose && name != "metric"
	})
	return sub
}

// checkRetry refuses a retry that the table or its rule has overtaken.
func (s *Service) checkRetry(p *plan, d *lance.Dataset) error {
	old := p.retries
	if old == nil {
		return nil
	}
	rule := s.ruleOf(p)
	if rule != nil && rule.UpdatedAt > old.CreatedAt { // whoever asked did not know it
		if ban := rule.Ban(old.Spec.Mutation); ban != "" {
			return job.NotRetried(old, refuse.CodeWrongState, fmt.Sprintf("the rule for %s %s by now", rule.Tables, ban), remedy.Do("to do it anyway, submit a new job"))
		}
		if old.Spec.Mutation == mutation.Cleanup {
			p.spec.OlderThan = max(p.spec.OlderThan, rule.Keeps())
		}
	}
	if old.Spec.Mutation == mutation.Cleanup && old.Spec.Origin.Rule != "" {
		if rule == nil || !rule.Allows(mutation.Cleanup) {
			return job.NotRetried(old, refuse.CodeWrongState, "no rule asks for a cleanup of this table any more",
				remedy.Run("to remove old versions anyway", remedy.Lancemaster("table", "cleanup", old.Target.DisplayName())))
		}
		p.spec.OlderThan = max(p.spec.OlderThan, rule.Keeps())
	}
	if old.Spec.Mutation.Upkeep() {
		return nil
	}
	return checkIndexUnchanged(old, d)
}

func checkIndexUnchanged(old *job.Record, d *lance.Dataset) error {
	look := hint.SeeIndexes(old.Target.DisplayName())
	name, kind := old.Target.IndexName, old.Spec.Mutation
	segments := slices.DeleteFunc(slices.Clone(d.Indexes), func(x lance.Index) bool { return indextype.NormalizeName(x.Name) != old.Target.IndexKey })
	switch exists := len(segments) > 0; {
	case exists && kind == mutation.Create:
		return job.NotRetried(old, refuse.CodeIndexExists, fmt.Sprintf("the table has index %q by now", name), look)
	case slices.ContainsFunc(segments, func(x lance.Index) bool { return writtenSince(old, x) }), exists && d.Version < old.Snapshot.DatasetVersion:
		return job.NotRetried(old, refuse.CodeIndexExists, fmt.Sprintf("index %q was built or updated after the job was submitted", name),
			look.Preceded("if it should still be "+map[mutation.Kind]string{mutation.Replace: "rebuilt", mutation.Drop: "dropped"}[kind]+", submit a new job; "))
	case !exists && (kind == mutation.Drop || kind == mutation.Replace && (old.Spec.Origin.Rule != "" || len(old.Spec.Inherited()) > 0)):
		return job.NotRetried(old, refuse.CodeIndexMissing, fmt.Sprintf("the table has no index %q any more", name), look)
	}
	return nil
}

// writtenSince reports whether a job cannot have meant an index segment. A build that began before the job and ended after
// it shows only in its time.
func writtenSince(old *job.Record, x lance.Index) bool {
	return x.DatasetVersion >= old.Snapshot.DatasetVersion || x.CreatedAt.After(old.CreatedAt.Time())
}

// keepGoal holds a retried build to the goal of the first one, which a request cannot state in full.
func (p *plan) keepGoal() {
	if p.retries != nil {
		choose := p.spec.Goal.Choose
		p.spec.Goal, p.detail = p.retries.Spec.Goal, ""
		p.spec.Goal.Choose = choose
		p.sub.MetricSource = p.retries.Spec.MetricSource
	}
}

// oldestReader is the reader that the request names, else the one that the table shows. A retry serves both, and so does
// a caller who may override no protection.
func (p *plan) oldestReader(seen readers.LanceVersion) readers.LanceVersion {
	if p.retries != nil {
		return readers.Older(p.retries.Spec.OldestReader, seen)
	}
	if p.sub.Access.Maintains {
		return readers.Older(p.sub.OldestReader, seen)
	}
	return cmp.Or(p.sub.OldestReader, seen)
}
