package dispatch

import (
	"log/slog"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
)

// A change of rules stops its jobs itself. This file is for the rest: hours that end, a catalog that renames tables, and
// changes below job.MandateLevel.

func (r *run) rulebook() (book job.Rulebook, level int32) {
	now := r.header().At.Time()
	r.d.cfg.Reader.Read(func(l *job.Live) { book, level = job.RulebookAt(l, now), l.Cluster().Level })
	return book, level
}

// sweepForbidden stops the jobs that the rules do not permit. It judges a record only once under the same rules.
func (r *run) sweepForbidden(s *state) time.Time {
	book, level := r.rulebook()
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
			due = append(due, proposal{rec, "a job was stopped, as the rules no longer permit it", job.Stop(r.header(), rec, why, level)})
		}
	}
	return r.proposeAll(due, slog.LevelInfo)
}

// forbidden says why the rules do not let the job be sent now. The next sweep then stops it.
func (a *attempt) forbidden() string {
	if !a.rec.Stoppable() {
		return ""
	}
	book, _ := a.run.rulebook()
	return book.Forbids(a.rec)
}
