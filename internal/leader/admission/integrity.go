package admission

import (
	"context"
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
)

// takeIntegrity takes the options of a VERIFY or a REPAIR.
func takeIntegrity(p *plan) error {
	options := p.sub.Integrity
	if len(options.Suspects) == 0 {
		options.Suspects = nil
	}
	if len(options.Key) == 0 {
		options.Key = nil
	}
	if options.Copy != "" {
		var refusal *refuse.Refusal
		if options.Copy, refusal = uri.Parse(options.Copy); refusal != nil {
			return refusal
		}
	}
	if refusal := options.Check(p.sub.Mutation); refusal != nil {
		return refusal
	}
	p.spec.Integrity = options
	return nil
}

// takeUndone looks up the job that an UNDO takes back.
func (s *Service) takeUndone(p *plan) error {
	switch undo := p.sub.Mutation == mutation.Undo; {
	case !undo && p.sub.Undo != 0:
		return invalid("leave it out", "undo goes with UNDO only, not with %s", p.sub.Mutation)
	case !undo:
		return nil
	case p.sub.Undo <= 0:
		return invalid("give its id as undo", "UNDO needs the job to take back")
	}
	old, err := s.state.Job(p.sub.Undo)
	if err != nil {
		return err
	}
	var catalogs []*catalog.Catalog
	s.state.Read(func(l *job.Live) { catalogs = l.Catalogs() })
	if old == nil || !p.sub.Access.Tables.Has(old.Target.FullName(catalogs)) {
		return refuse.New(refuse.CodeNotFound, fmt.Sprintf("job %d cannot be undone: there is no such job, or its record has expired", p.sub.Undo),
			remedy.Run("see the jobs that are known with", remedy.Lancemaster("job", "list")))
	}
	var refusal *refuse.Refusal
	if p.spec.Undoes, refusal = old.Undoable(); refusal != nil {
		return refusal
	}
	if p.sub.Table != "" && p.sub.Table != old.Target.Locator && p.sub.Table != old.Target.DisplayName() {
		return invalid("leave the table out", "job %d was on another table, %s", old.ID, old.Target.DisplayName())
	}
	p.sub.Table = old.Target.Locator
	p.sub.Catalog = old.Target.Catalog
	return nil
}

// integritySnapshot is takeSnapshot for the jobs that must get through to a damaged table. The worker finds its versions
// itself, so the snapshot only says which of them a cleanup must keep. A repair may take rows from any version, so
// it needs all, and so does its undo.
func (s *Service) integritySnapshot(ctx context.Context, p *plan, d *lance.Dataset, unread error) error {
	p.target.IndexKey = job.FenceName(p.sub.Mutation, "")
	p.snapshot = job.Snapshot{DatasetVersion: 1, Source: job.SnapshotManifest}
	switch undone := p.spec.Undoes; {
	case lance.CodeOf(unread) == lance.ManifestDamaged:
	case lance.CodeOf(unread) == lance.DatasetMissing && p.needsNoManifest():
		return nil // it has no history, and so no readers
	case unread != nil:
		return p.unreadable(unread)
	case p.sub.Mutation == mutation.Repair, undone.Mutation == mutation.Repair:
	case undone.Job != 0:
		p.snapshot.DatasetVersion = max(undone.Version-1, 1)
	default:
		p.snapshot.DatasetVersion, p.snapshot.Transaction = d.Version, d.Transaction
	}
	if p.sub.Mutation == mutation.Verify {
		s.askForKey(p)
	}
	if p.sub.Mutation != mutation.Undo && !p.spec.Integrity.KeyOnly { // damage that only decoding found must not be overlooked
		stored, err := s.state.TableRecord(p.target.TableKey())
		if err != nil {
			return err
		}
		p.spec.Integrity.Suspects = stored.PlannerStatus().WithSuspects(p.spec.Integrity.Suspects)
	}
	return s.guardReaders(ctx, p, d)
}

// askForKey has a VERIFY count duplicate keys, unless it is one of the quick ones that rules order before cleanups and on
// signs of damage.
func (s *Service) askForKey(p *plan) {
	o := &p.spec.Integrity
	if !o.KeyOnly && (p.sub.Actor != job.ActorSystem || o.ReadBytes > 0) {
		o.CountKeys = true
	}
	if o.Key == nil && (o.CountKeys || o.KeyOnly) {
		o.Key = s.ruleOf(p).Key()
	}
}

// needsNoManifest reports whether the job is about an empty folder, or brings back what a repair has set aside.
func (p *plan) needsNoManifest() bool {
	if p.sub.Mutation == mutation.Undo {
		return p.spec.Undoes.Mutation == mutation.Repair
	}
	return discover.IsEmptyFolder(p.target.Locator)
}
