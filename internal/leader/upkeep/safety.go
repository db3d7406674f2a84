package upkeep

import (
	"context"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance"
)

const (
	// auditEvery is how often a table's files are listed, to find missing ones. On local disks that costs little.
	auditEvery, auditLocally = 24 * time.Hour, 10 * time.Minute
	// auditRequests is what an audit of a small table takes.
	auditRequests = 5
)

// safety is what says which work could harm a table.
type safety struct {
	history  lance.History
	loss     lance.Loss
	audited  time.Time
	retained time.Time // when this leader first saw the table under the default retention
}

// auditDue reports whether to look for missing files: now and then, after a failure, and until they are back.
func (t *table) auditDue(now time.Time) bool {
	every := auditEvery
	if job.LocatorScheme(t.target.Locator) == "file" {
		every = auditLocally
	}
	if t.loss.String() != "" && (t.changed || now.Sub(t.audited) >= auditLocally) {
		return true
	}
	return now.Sub(t.audited) >= every || slices.ContainsFunc(t.ended, func(r *job.Record) bool { return !r.WentWell() })
}

// observeSafety takes in what examine has read.
func (t *table) observeSafety(r *reading, now time.Time) {
	if r.loss != nil {
		t.loss, t.audited = *r.loss, now
	}
	if r.history != nil {
		t.history = *r.history
	}
	if t.retained.IsZero() && t.rule.DefaultRetention() {
		t.retained = now
	}
}

// oldestReader is the oldest Lance that is known to use the table, or 0.
func (t *table) oldestReader() job.LanceVersion {
	return job.OldestReader(t.history.Recent(t.care.Known().Writers, t.looked), t.rule)
}

// harm says how a task could leave the table worse off, or nothing.
func (t *table) harm(c *Chore) string {
	types := []job.IndexType{c.builds}
	for _, x := range t.report.Indexes {
		if c.Mutation == job.MutationCompact || x.Name == c.Index && c.builds == "" {
			types = append(types, x.Type)
		}
	}
	if refusal := job.CheckReader(t.oldestReader(), c.Mutation, types...); refusal != nil {
		return refusal.Message
	}
	if c.Mutation == job.MutationCreate && t.care.Known().CreatedTwice(c.Index, max(t.rule.UpdatedAt, t.history.Overwritten)) {
		return "it vanished twice after it was built: a program drops it, or one with an older Lance erases it;" +
			" once that is fixed, change the rule or run: lancemaster index create"
	}
	return ""
}

// remember has the journal keep what a new leader must know of a table. It is tried again with the next reading.
func (r *run) remember(target job.Target, retained bool, d *reading, failure error) {
	note := job.NoteTable{Header: job.Header{At: millis(r.cfg.Now()), Actor: job.ActorSystem}, Store: target.Store, Locator: target.Locator}
	if lance.CodeOf(failure) == lance.DatasetMissing {
		care, _ := r.cfg.State.Care(target.TableKey()) // without it there is nothing to forget
		note.Gone = care.Known().RetainedSince != 0 || len(care.Known().Creations) > 0
	} else if failure == nil && d != nil {
		note.Retained = retained && d.Version > 1 && d.care.Known().RetainedSince == 0
	}
	if !note.Gone && !note.Retained || r.level() < 2 {
		return
	}
	ctx, cancel := context.WithTimeout(r.ctx, idle)
	defer cancel()
	if _, err := r.cfg.Propose(ctx, note); err != nil && r.ctx.Err() == nil {
		r.cfg.Logger.Warn("a table's status could not be saved; it is tried again", "table", target.Locator, "error", err.Error())
	}
}

func (s *Service) level() (level int32) {
	s.cfg.State.Read(func(l *job.Live) { level = l.Cluster().Level })
	return level
}
