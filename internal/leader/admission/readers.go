package admission

import (
	"cmp"
	"context"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
)

// guardReaders refuses a job that would harm a reader of the table: a clone, or an application on an old Lance. The
// dataset is nil if this master cannot read it, or if its newest manifest is damaged; then the whole ones tell its history.
func (s *Service) guardReaders(ctx context.Context, p *plan, d *lance.Dataset) error {
	// A VERIFY plans a repair, and a CHECK queries as the application does, so they must know the same readers.
	reads := p.spec.Mutation.Def().ReadOnly
	// Other backends write with a Lance of their own, of which nothing was measured.
	if p.onlyOthers && !p.spec.Mutation.Upkeep() {
		return nil
	}
	if err := s.noteDeletionPause(ctx, p); err != nil {
		return err
	}
	rule := s.ruleOf(p)
	var writers []job.Writer
	known := false // the Lance of an application that has written
	if p.snapshot.Source == job.SnapshotManifest {
		history, err := s.tables.History(ctx, p.target)
		if err != nil {
			return DatasetRefusal(err)
		}
		if history.AutoCleanup && p.spec.Mutation != mutation.Cleanup && !reads {
			p.autoCleanup = true
			if err := s.guardAutoCleanup(ctx, p, d, rule, history.LastWrite()); err != nil {
				return err
			}
		}
		if writers, err = s.recentWriters(ctx, p, history); err != nil {
			return err
		}
		known = history.LastWrite() != 0
		p.engine = history.Engine
	}
	if d != nil {
		p.engine = cmp.Or(p.engine, d.Engine)
	}
	reader := p.oldestReader(job.OldestReader(writers, rule))
	if err := s.guardKeys(p, reader.Before(job.SafeUpserts) || reader == 0 && !known); err != nil {
		return err
	}
	if refusal := checkFindings(p, d, reader); refusal != nil {
		refusal.Message, refusal.Step = p.engine.Words(refusal.Message), refusal.Reworded(p.engine.Words)
		return refusal
	}
	if reader.Before(readers.CurrentLance) {
		p.spec.OldestReader = reader
	}
	return nil
}

// checkNovelty refuses a job that the workers' Lance cannot do. The dataset is nil if it was not read.
func (p *plan) checkNovelty(d *lance.Dataset) *refuse.Refusal {
	if d == nil || p.onlyOthers && !p.sub.Mutation.Upkeep() { // they have a Lance of their own
		return nil
	}
	// Nobody can tell which removed values an unreadable index holds.
	if n := d.Novelty(); !n.Allows(p.sub.Mutation) || n.Code != "" && p.sub.Erase {
		return tooNew(n)
	}
	return nil
}

func tooNew(n lance.Novelty) *refuse.Refusal {
	if n.Code == reason.ReaderTooOld { // of an unstable file format
		return refuse.New(refuse.CodeReaderTooOld, n.Detail, n.Step)
	}
	return refuse.New(refuse.CodeLanceTooNew, n.Detail, n.Step)
}

// checkFindings refuses what is measured to harm the reader. A worker with a choice needs only one safe type.
func checkFindings(p *plan, d *lance.Dataset, reader readers.LanceVersion) *refuse.Refusal {
	spec := p.spec
	spec.Origin = p.sub.Origin // the journal may have no field for it yet
	have := spec.Judged(p.snapshot)
	if d != nil {
		have = append(have, d.Features()...)
	}
	if slices.ContainsFunc(p.choices, func(t indextype.Type) bool { return have.Check(reader, p.spec.Mutation, t) == nil }) {
		return nil
	}
	types := written(p, d)
	spared := func(t indextype.Type) bool { return have.CompactsAround(reader, t) }
	if p.spec.Mutation == mutation.Compact && slices.ContainsFunc(types, spared) {
		types = slices.DeleteFunc(types, spared)
		p.spec.Extended = true // the oldest workers would rewrite the index
	}
	refusal := have.Check(reader, p.spec.Mutation, types...)
	needed := have.Needs(reader, p.spec.Mutation, types...)
	takesFlag := p.sub.Actor != job.ActorSystem && !p.sub.Reclaim // a rule's job and reclaim have no such flag
	if refusal == nil || needed == readers.Unreleased || !takesFlag {
		return refusal
	}
	return refusal.Then(remedy.Do(refusal.Next + "; if you have, say so with --oldest-reader lance-" + needed.Number()))
}

// guardAutoCleanup protects clones and history from the table's own cleanup, which any commit can set off. Only the worker
// knows which versions the job will commit, so it is told what the rule keeps.
func (s *Service) guardAutoCleanup(ctx context.Context, p *plan, d *lance.Dataset, rule *rule.Rule, lastWrite times.Millis) error {
	if rule != nil {
		p.spec.KeepSince = job.KeepsSince(rule, times.Millis(s.now().UnixMilli()))
	}
	// Under a rule that says nothing of versions, the table's setting is its owner's consent, and holds up no work on indexes.
	consented := rule != nil && p.spec.KeepSince == 0 && p.spec.Mutation.NamesIndex()
	if lastWrite != 0 && !consented && (rule == nil || !rule.FreshHandles) { // an open handle may be at that version
		p.spec.KeepSince = min(cmp.Or(p.spec.KeepSince, lastWrite), lastWrite)
	}
	if p.deletionPause.Active() && !p.sub.Asked {
		p.spec.KeepSince = job.KeepAll
	}
	err := s.clones.CheckCommit(ctx, p.target, p.spec.Mutation != mutation.Create)
	// Nobody can tag a version of a table that does not open, or one whose manifest has to come from a copy. A repair that brings
	// all of it back, and sets off no cleanup, leaves a clone as safe as it was before the damage.
	untaggable := d == nil || p.spec.Integrity.Copy != ""
	restores := untaggable && p.spec.Mutation == mutation.Repair && p.spec.Integrity.Accept == integrity.Lossless
	if refuse.Is(err, refuse.CodeInUse) && restores {
		p.spec.KeepSince = job.KeepAll
		return nil
	}
	return err
}

// written returns the types of the indexes that a job cannot do without writing. An optimize of all indexes skips those
// that it must not write.
func written(p *plan, d *lance.Dataset) (types []indextype.Type) {
	if !p.spec.Mutation.Upkeep() {
		return []indextype.Type{p.spec.IndexType}
	}
	if p.spec.Mutation.OnDamage() { // the worker judges each index that it rebuilds
		return nil
	}
	for _, x := range d.Indexes {
		if p.spec.Mutation == mutation.Compact || x.Name == p.target.IndexName {
			types = append(types, x.Type)
		}
	}
	return types
}

// recentWriters returns who writes the table, and has the journal remember it: our commits hide the writers, and our cleanup
// removes their versions.
func (s *Service) recentWriters(ctx context.Context, p *plan, history inspect.History) ([]job.Writer, error) {
	stored, err := s.state.TableRecord(p.target.TableKey())
	if err != nil {
		return nil, err
	}
	recent := history.Recent(stored.SafetyFacts().Writers, s.now())
	if p.sub.DryRun || stored.SafetyFacts().Remembers(recent) {
		return recent, nil
	}
	_, err = s.journal.Propose(ctx, job.NoteTable{
		Header: job.Header{At: times.Millis(s.now().UnixMilli()), Actor: job.ActorSystem},
		Store:  p.target.Store, Locator: p.target.Locator, SetWriters: true, Writers: recent,
	})
	return recent, err
}
