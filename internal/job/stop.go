package job

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// ForbiddenJob is an open job that changed rules no longer permit.
type ForbiddenJob struct {
	Job      ID            `json:"job_id"`
	Table    string        `json:"table"`
	Mutation mutation.Kind `json:"mutation"`
	Reason   string        `json:"reason"`
	TooLate  bool          `json:"too_late" doc:"it may have committed or deleted something, or may yet; false: it has not, and never will"`
}

// openJobs are the jobs that a Rulebook is held against.
type openJobs interface {
	OpenJobs() []ID
	Job(ID) *Record
}

// Forbidden lists the open jobs that are yet to be stopped.
func (b Rulebook) Forbidden(v openJobs) (list []ForbiddenJob) {
	for _, id := range v.OpenJobs() {
		r := v.Job(id)
		if r == nil || r.Stopped {
			continue
		}
		if why := b.Forbids(r); why != "" {
			list = append(list, ForbiddenJob{Job: id, Table: r.Target.DisplayName(), Mutation: r.Spec.Mutation, Reason: why, TooLate: r.mayHaveActed()})
		}
	}
	return list
}

// Stop returns the command that cancels a forbidden job.
func Stop(h Header, r *Record, why string, level int32) Cancel {
	return Cancel{Header: h, Job: r.ID, Expected: r.Revision, Note: safetext.Cut(why, safetext.MaxNote), Forbidden: level >= MandateLevel}
}

// Stoppable reports whether a Cancel would have any effect.
func (r *Record) Stoppable() bool {
	return r.Cancelled == nil && (r.State == StatePending || r.Dispatch.Settles && r.Spec.Mutation != mutation.Drop)
}

// maxClosedHours is the longest list that a command can have. The dispatcher stops the jobs of any further hours.
const maxClosedHours = 256

// Prepared returns the command as the leader journals it, and the jobs that it would forbid now.
func (c ChangeRules) Prepared(l *Live) (ChangeRules, []ForbiddenJob, *refuse.Refusal) {
	change, refusal := changeRules(l, c)
	if refusal != nil || len(change.Rules) == 0 {
		return c, nil, refusal
	}
	rules := rulesAfter(l.Rules(), change.Rules)
	book := Rulebook{Rules: rules, Catalogs: l.Catalogs(), ClosedHours: closedHours(rules, c.At.Time())}
	if l.Cluster().Level >= MandateLevel {
		c.ClosedHours = book.ClosedHours[:min(len(book.ClosedHours), maxClosedHours)]
	}
	return c, book.Forbidden(l), nil
}

func rulesAfter(before []*rule.Rule, changes []RuleChange) []*rule.Rule {
	after := slices.Clone(before)
	for _, c := range changes {
		after = slices.DeleteFunc(after, func(r *rule.Rule) bool { return r.Tables == c.Tables })
		if c.New != nil {
			after = append(after, c.New)
		}
	}
	return after
}

// stopForbidden cancels the jobs that changed rules forbid, in the same step. Below MandateLevel it only names them, and
// leaves them to the dispatcher.
func (c *Change) stopForbidden(v View, p Position, cause ChangeRules) {
	if len(c.Rules) == 0 {
		return
	}
	book := Rulebook{Rules: rulesAfter(v.Rules(), c.Rules), Catalogs: v.Catalogs(), ClosedHours: cause.ClosedHours}
	c.Answer.Forbidden = book.Forbidden(v)
	level := v.Cluster().Level
	if level < MandateLevel {
		return
	}
	for _, f := range c.Answer.Forbidden {
		stopped, _ := cancel(v, p, Stop(cause.Header, v.Job(f.Job), f.Reason, level)) // one that cannot be is too late
		c.Jobs = append(c.Jobs, stopped.Jobs...)
	}
}

// dispelDoubt spares a stopped build the commit that would settle it: without a permit, no lost attempt can commit.
func (r *Record) dispelDoubt() {
	if r.Stopped && !r.mayHaveActed() {
		r.InDoubt = false
	}
}
