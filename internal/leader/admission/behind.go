package admission

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// PauseDeletionsIfBehind journals a pause of deletions if a table has the mark of a job that this journal has lost. Each job that
// changes the table replaces that mark, so it is read at the job's admission, and again before it acts.
func (s *Service) PauseDeletionsIfBehind(ctx context.Context, table job.Target) error {
	if s.cluster().DeletionPause.Active() {
		return nil
	}
	marks, err := s.tables.Marks(ctx, table)
	if lance.CodeOf(err) == lance.DatasetMissing {
		return nil
	}
	if err != nil {
		return DatasetRefusal(err)
	}
	cluster := s.cluster() // after the read, or a job that has ended meanwhile would be unknown
	i := slices.IndexFunc(marks, cluster.Lacks)
	if i < 0 || cluster.DeletionPause.Active() {
		return nil
	}
	cause := fmt.Sprintf("put back to an earlier state, or is used in two places: it does not know job %d of %s, which has changed %s",
		marks[i].Job, times.Millis(marks[i].At).Time().UTC().Format(time.RFC3339), table.Locator)
	header := job.Header{At: times.MillisOf(s.now()), Actor: job.ActorSystem}
	_, err = s.journal.Propose(ctx, job.PauseDeletions{Header: header, Cause: safetext.SanitizeMessage(cause), InTerm: true})
	return err
}

func (s *Service) cluster() (c job.Cluster) {
	s.state.Read(func(l *job.Live) { c = l.Cluster() })
	return c
}

// noteDeletionPause reads the marks before anything depends on the pause. A dry run does so, too, as it must foresee the pause.
func (s *Service) noteDeletionPause(ctx context.Context, p *plan) error {
	if p.described() || p.sub.Mutation.Def().ReadOnly {
		return nil
	}
	err := s.PauseDeletionsIfBehind(ctx, p.target)
	p.deletionPause = s.cluster().DeletionPause
	if job.MayBePaused(p.sub.Actor, p.sub.Mutation, p.sub.Erase) && !p.isAsked() { // any other job goes on whatever the marks say
		return err
	}
	return nil
}

// isAsked reports whether the request itself says what may be deleted. The role maintain is always held to the stored rules.
func (p *plan) isAsked() bool {
	switch {
	case p.protection != nil:
		return false
	case p.sub.Origin.Rule != "":
		return p.sub.Asked
	}
	return !p.sub.HeedRules || p.sub.OlderThan > 0 || p.spec.Erases()
}
