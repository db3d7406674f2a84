//go:build nextlevel

package transition

import (
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

func applyLater(v job.View, p job.Position, c job.Command) (job.Change, *refuse.Refusal) {
	if c, ok := c.(job.Annotate); ok {
		return annotate(v, p, c)
	}
	return job.Change{}, unknownCommand(c)
}

// annotate changes nothing of a job but its revision.
func annotate(v job.View, p job.Position, c job.Annotate) (job.Change, *refuse.Refusal) {
	if refusal := refuse.CheckNote("the note", c.Note); refusal != nil {
		return job.Change{}, refusal
	}
	r, refusal := find(v, c.Job)
	if refusal != nil {
		return job.Change{}, refusal
	}
	return one(transition(r, p, c.Header, job.EventAnnotated, safetext.FirstLine(c.Note), func(*job.Record) {})), nil
}
