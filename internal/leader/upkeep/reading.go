package upkeep

import (
	"context"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// reading is what is read of a table.
type reading struct {
	*lance.Dataset
	care    *job.Care
	level   int32          // of the cluster
	loss    *lance.Loss    // nil: not read
	history *lance.History // likewise
	// If no cleanup is known: when version 1 was written, if it is there, and whether there is no old version at all.
	first time.Time
	clean bool
}

func (s *Service) read(ctx context.Context, target job.Target, want depth) (*reading, error) {
	d, err := s.cfg.Tables.Examine(ctx, target)
	if err != nil {
		return nil, err
	}
	care, err := s.cfg.State.Care(target.TableKey())
	r := &reading{Dataset: d, care: care, level: s.level()}
	if err == nil {
		err = s.examine(ctx, target, r, want)
	}
	if err == nil && care.Last(job.MutationCleanup) == 0 && d.Version > 1 {
		r.first, err = s.cfg.Tables.Written(ctx, target, 1, d.NamingScheme)
		if err == nil && r.first.IsZero() {
			var before time.Time
			before, err = s.cfg.Tables.Written(ctx, target, d.Version-1, d.NamingScheme)
			r.clean = before.IsZero()
		}
	}
	return r, err
}

// depth says what to read of a table beside its newest manifest.
type depth struct{ files, history bool }

// examine adds that to a reading. Polling mostly does without the history, since admission reads it before each job.
func (s *Service) examine(ctx context.Context, target job.Target, r *reading, want depth) error {
	if want.files {
		loss, err := s.cfg.Tables.Missing(ctx, target)
		if err != nil {
			return err
		}
		r.loss = &loss
	}
	facts := r.care.Known()
	replaced := slices.ContainsFunc(facts.Writers, func(w job.Writer) bool { // perhaps, by a newer one
		return r.Timestamp.After(w.At.Time()) && s.cfg.Now().Sub(w.At.Time()) >= job.WriterMemory
	})
	vanished := slices.ContainsFunc(facts.Creations, func(c job.Creation) bool {
		_, there, _ := r.FindIndex(c.Key)
		return !there
	})
	if want.history || replaced || vanished {
		history, err := s.cfg.Tables.History(ctx, target)
		if err != nil {
			return err
		}
		r.history = &history
	}
	return nil
}

// readInTurn reads a table when the budget of requests allows it.
func (r *run) readInTurn(target job.Target, audit bool, segments map[string]int64) (*reading, error) {
	requests := 4
	if audit && job.LocatorScheme(target.Locator) != "file" {
		requests += auditRequests
	}
	if err := r.spend(requests); err != nil {
		return nil, err
	}
	d, err := r.read(r.ctx, target, depth{files: audit})
	if err == nil {
		r.measure(target, d.Dataset, segments)
	}
	return d, err
}
