package job

import (
	"cmp"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// NoteTable changes the facts or the status of a table.
type NoteTable struct {
	Header  `level:"2"`
	Store   string `cbor:"3,keyasint"`
	Locator string `cbor:"4,keyasint"`
	// SetWriters replaces the remembered writers with Writers.
	SetWriters bool     `cbor:"5,keyasint,omitzero"`
	Writers    []Writer `cbor:"6,keyasint,omitzero"`
	Retained   bool     `cbor:"7,keyasint,omitzero"` // it is under the default retention now
	Gone       bool     `cbor:"8,keyasint,omitzero"` // it is not there any more
	// Creations replace the remembered ones, if there are any.
	Creations []Creation `cbor:"9,keyasint,omitzero"`
	// Status replaces the one whose revision is one less. If the table has another by now, the command is refused.
	Status *PlannerStatus `cbor:"10,keyasint,omitzero"`
	// Forget removes all but the writers.
	Forget bool `cbor:"11,keyasint,omitzero"`
	// Point is added to the timeline, if the table has a status.
	Point *Point `cbor:"12,keyasint,omitzero"`
	// SetAppBuilds replaces the remembered builds of the application with AppBuilds.
	SetAppBuilds bool       `cbor:"13,keyasint,omitzero" level:"3"`
	AppBuilds    []AppBuild `cbor:"14,keyasint,omitzero" level:"3"`
}

// Name is the journal's name of the command.
func (NoteTable) Name() string { return "NOTE_TABLE" }

func noteTable(v View, c NoteTable) (Change, *refuse.Refusal) {
	if refusal := cmp.Or(refuse.CheckName("the store identity", c.Store), refuse.CheckName("the URI", c.Locator)); refusal != nil {
		return Change{}, refusal
	}
	table := TableKey{Store: c.Store, Locator: c.Locator}
	if c.Status != nil && c.Status.Revision != v.TableRecord(table).PlannerStatus().Rev()+1 {
		return Change{}, refuse.With(refuse.CodeRevisionMismatch, "the status of the table has changed meanwhile", "read it again")
	}
	var change Change
	change.editTable(v, table, func(stored *TableRecord) {
		f := &stored.Facts
		stored.Status = cmp.Or(c.Status, stored.Status)
		if c.Point != nil && stored.Status != nil {
			stored.Timeline = stored.Timeline.With(*c.Point)
		}
		if c.Forget {
			*stored = TableRecord{Store: c.Store, Locator: c.Locator, Facts: SafetyFacts{Writers: f.Writers}}
		}
		if c.SetWriters {
			f.Writers = slices.Clone(c.Writers)
		}
		if len(c.Creations) > 0 {
			f.Creations = slices.Clone(c.Creations)
		}
		if c.SetAppBuilds {
			f.AppBuilds = slices.Clone(c.AppBuilds)
		}
		if c.Retained {
			f.RetainedSince = cmp.Or(f.RetainedSince, c.At)
		}
		if c.Gone {
			*f = SafetyFacts{Writers: f.Writers} // it may come back, and then nothing else tells of them
		}
	})
	return change, nil
}
