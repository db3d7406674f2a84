//go:build nextlevel

package job

import (
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// The highest level of this build is that of no release. It has one new field and one new command, which is what
// upgrades are tested with.

// later has the fields that the next feature level adds.
type later struct {
	Version string `cbor:"100,keyasint,omitzero" level:"next"` // of the leader's build
}

// Annotate adds an operator's note to a job's history.
type Annotate struct {
	Header `level:"next"`
	Job    ID     `cbor:"3,keyasint"`
	Note   string `cbor:"4,keyasint"`
}

// Name is the journal's name of the command.
func (Annotate) Name() string { return "ANNOTATE" }

// EventAnnotated is the event of Annotate.
const EventAnnotated EventKind = "ANNOTATED"

func applyLater(v View, p Position, c Command) (Change, *refuse.Refusal) {
	if c, ok := c.(Annotate); ok {
		return annotate(v, p, c)
	}
	return Change{}, unknownCommand(c)
}

// annotate changes nothing of a job but its revision.
func annotate(v View, p Position, c Annotate) (Change, *refuse.Refusal) {
	if refusal := refuse.CheckNote("the note", c.Note); refusal != nil {
		return Change{}, refusal
	}
	r, refusal := find(v, c.Job)
	if refusal != nil {
		return Change{}, refusal
	}
	return one(transition(r, p, c.Header, EventAnnotated, safetext.FirstLine(c.Note), func(*Record) {})), nil
}
