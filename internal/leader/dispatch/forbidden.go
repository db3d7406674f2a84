package dispatch

import (
	"log/slog"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
)

// A change of rules stops its jobs itself. This file is for the rest: hours that end, and a catalog that renames tables.

func (r *run) rulebook() (book job.Rulebook) {
	now := r.header().At.Time()
	r.d.cfg.Reader.Read(func(l *job.Live) { book = job.RulebookAt(l, now) })
	return book
}

// sweepForbidden stops the jobs that the rules do not permit. It judges a record only once under the same rules.
func (r *run) sweepForbidden(s *state) time.Time {
	book := r.rulebook()
	judged := r.permitted
	if !book.Same(r.judgedBy) {
		judged = nil
	}
	r.judgedBy, r.permitted = book, make(map[*job.Record]bool, len(s.open))
	var due []proposal
	for _, rec := range s.open {
		var why string
		if !judged[rec] && rec.Stoppable() {
			why = book.Forbids(rec)
		}
		r.permitted[rec] = why == ""
		if why != "" {
			due = append(due, proposal{rec, "a job was stopped, as the rules no longer permit it", job.Stop(r.header(), rec, why)})
		}
	}
	return r.proposeAll(due, slog.LevelInfo)
}

// forbidden says why the rules do not let the job be sent now. The next sweep then stops it.
func (a *attempt) forbidden() string {
	if !a.rec.Stoppable() {
		return ""
	}
	return a.run.rulebook().Forbids(a.rec)
}
