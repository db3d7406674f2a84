package job

import (
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/times"
)

// MarkLevel is the first feature level at which jobs leave marks, and at which a hold spares what a command asks for.
const MarkLevel int32 = 7

// maxTerms is how many terms a cluster remembers. Its record is written with each new job, so the list is short.
const maxTerms = 32

// AuthorMark names a job. A worker leaves it in the table that the job has changed, where a journal that was put back to an
// earlier state finds it.
type AuthorMark struct {
	// Journal tells apart the journals that maintain one table. All copies of a journal have the same.
	Journal string `json:"journal"`
	// Term tells apart the copies, which give the same ids to other jobs. It is the At of the job's term.
	Term int64 `json:"term"`
	Job  ID    `json:"job"`
	At   int64 `json:"at"` // of its admission, in Unix milliseconds
}

// Term is the time of one leader, or of one run, in which jobs were admitted.
type Term struct {
	Number   uint64       `cbor:"1,keyasint"`
	FirstJob ID           `cbor:"2,keyasint"`
	At       times.Millis `cbor:"3,keyasint"` // when that job was admitted
}

// NoteAdmission remembers in which term the next job is admitted.
func (c *Cluster) NoteAdmission(at times.Millis) {
	if c.Level < MarkLevel || c.FirstJobOfTerm() < c.NextJob {
		return
	}
	kept := c.Terms[max(len(c.Terms)-maxTerms+1, 0):]
	c.Terms = append(slices.Clone(kept), Term{Number: c.LastTerm, FirstJob: c.NextJob, At: at})
}

// FirstJobOfTerm returns the id that the first job of the present term has, or will get.
func (c *Cluster) FirstJobOfTerm() ID {
	if n := len(c.Terms); n > 0 && c.Terms[n-1].Number == c.LastTerm {
		return c.Terms[n-1].FirstJob
	}
	return c.NextJob
}

func (c *Cluster) termOf(id ID) (_ Term, remembered bool) {
	for _, term := range slices.Backward(c.Terms) {
		if term.FirstJob <= id {
			return term, true
		}
	}
	return Term{}, false
}

// journalID has the time, too, since operators may give two clusters one id.
func (c *Cluster) journalID() string { return fmt.Sprintf("%d-%d", c.ClusterID, int64(c.FormedAt)) }

// MarkOf returns the mark of a job, or nil if its term is not remembered.
func (c *Cluster) MarkOf(r *Record) *AuthorMark {
	term, remembered := c.termOf(r.ID)
	if !remembered {
		return nil
	}
	return &AuthorMark{Journal: c.journalID(), Term: int64(term.At), Job: r.ID, At: int64(r.CreatedAt)}
}

// Lacks reports whether a mark proves that this journal is behind: another copy of it has admitted the job, and no person
// has confirmed the rules since.
func (c *Cluster) Lacks(m AuthorMark) bool {
	if m.Journal != c.journalID() || m.At <= int64(c.ConfirmedAt) {
		return false
	}
	term, remembered := c.termOf(m.Job)
	return m.Job >= c.NextJob || remembered && int64(term.At) != m.Term
}
