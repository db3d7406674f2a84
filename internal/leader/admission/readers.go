package admission

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// guardReaders finds the oldest Lance that uses the table, and refuses a job whose result that one could not use. The
// dataset is nil if this master cannot read it.
func (s *Service) guardReaders(ctx context.Context, p *plan, d *lance.Dataset) (err error) {
	if p.onlyOthers { // they write with a Lance of their own, of which nothing was measured
		return nil
	}
	var writers []job.Writer
	if d != nil {
		if writers, err = s.recentWriters(ctx, p); err != nil {
			return err
		}
	}
	var rule *job.Rule
	s.state.Read(func(l *job.Live) { rule = job.RuleFor(l.Rules(), job.TableName(l.Catalogs(), p.target.Locator)) })
	reader := cmp.Or(p.sub.OldestReader, job.OldestReader(writers, rule))
	if !reader.Before(job.CurrentLance) {
		return nil
	}
	if refusal := job.CheckReader(reader, p.spec.Mutation, written(p, d)...); refusal != nil {
		return refusal
	}
	p.spec.OldestReader = reader
	if p.level < 2 && !p.spec.NeedsOldTextFormat() { // such a job alone has to wait for the upgrade
		p.spec.OldestReader = 0
	}
	return nil
}

// written returns the types of the indexes that a job cannot do without writing. An optimize of all indexes skips those
// that it must not write.
func written(p *plan, d *lance.Dataset) (types []job.IndexType) {
	if !p.spec.Mutation.Upkeep() {
		return []job.IndexType{p.spec.IndexType}
	}
	for _, x := range d.Indexes {
		if p.spec.Mutation == job.MutationCompact || x.Name == p.target.IndexName {
			types = append(types, x.Type)
		}
	}
	return types
}

// writersDrift is how far the remembered time of a writer's last commit may lag. It keeps the journal quiet.
const writersDrift = 24 * time.Hour

// recentWriters reads who writes the table, and has the journal remember it: our commits hide the writers, and our cleanup
// removes their versions.
func (s *Service) recentWriters(ctx context.Context, p *plan) ([]job.Writer, error) {
	history, err := s.tables.History(ctx, p.target)
	if err != nil {
		return nil, DatasetRefusal(err)
	}
	care, err := s.state.Care(p.target.TableKey())
	if err != nil {
		return nil, err
	}
	remembered := care.Known().Writers
	recent := history.Recent(remembered, s.now())
	if p.sub.DryRun || p.level < 2 || slices.EqualFunc(recent, remembered, func(a, b job.Writer) bool {
		return a.Version == b.Version && a.At.Time().Sub(b.At.Time()) < writersDrift
	}) {
		return recent, nil
	}
	_, err = s.journal.Propose(ctx, job.NoteTable{
		Header: job.Header{At: job.Millis(s.now().UnixMilli()), Actor: job.ActorSystem},
		Store:  p.target.Store, Locator: p.target.Locator, SetWriters: true, Writers: recent,
	})
	return recent, err
}
