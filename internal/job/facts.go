package job

import (
	"cmp"
	"slices"
	"time"
)

// Facts are what must be remembered of a table to do it no harm. They outlive its jobs and its old versions.
type Facts struct {
	// Writers are the recent ones on an older Lance than the workers', the oldest version first.
	Writers []Writer `cbor:"1,keyasint,omitzero"`
	// RetainedSince is when the table was first seen under the default retention.
	RetainedSince Millis `cbor:"2,keyasint,omitzero"`
	// Creations are those of indexes under a rule. A second one shows that the first index vanished.
	Creations []Creation `cbor:"3,keyasint,omitzero"`
	// AppBuilds are the recent times at which the application itself built an index.
	AppBuilds []AppBuild `cbor:"4,keyasint,omitzero" level:"3"`
}

// IsZero reports whether there is nothing to remember.
func (f Facts) IsZero() bool {
	return len(f.Writers)+len(f.Creations)+len(f.AppBuilds) == 0 && f.RetainedSince == 0
}

// Writer is a version of Lance with which an application has committed to a table.
type Writer struct {
	Version LanceVersion `cbor:"1,keyasint"`
	At      Millis       `cbor:"2,keyasint"` // of its latest commit
}

// Creation has the last two times at which an index was created.
type Creation struct {
	Key      string `cbor:"1,keyasint"`
	At       Millis `cbor:"2,keyasint"`
	Previous Millis `cbor:"3,keyasint,omitzero"`
}

// Known returns the facts of a table, which may have no record.
func (c *Care) Known() Facts {
	if c == nil {
		return Facts{}
	}
	return c.Facts
}

// State returns the status of a table, or nil.
func (c *Care) State() *TableStatus {
	if c == nil {
		return nil
	}
	return c.Status
}

// CreatedTwice reports whether an index was created twice after a time, with no job between that dropped it.
func (f Facts) CreatedTwice(index string, after Millis) bool {
	return slices.ContainsFunc(f.Creations, func(c Creation) bool { return c.Key == NormalizeIndexName(index) && c.Previous > after })
}

// WriterMemory is how long a writer counts after its last commit, once a newer Lance writes the table.
const WriterMemory = 31 * 24 * time.Hour

// RecentWriters returns the writers that limit what may be written, the oldest version first. The last one to commit
// counts for ever, since an application may go on reading for long.
func RecentWriters(seen []Writer, now Millis) (recent []Writer) {
	steps := WriterSteps(seen)
	for i, w := range steps {
		if w.Version < CurrentLance && (i == len(steps)-1 || now-w.At < Millis(WriterMemory.Milliseconds())) {
			recent = append(recent, w)
		}
	}
	return recent
}

// Remembers reports whether these are the remembered writers. The time of a last commit may lag by a day, which keeps the
// journal quiet.
func (f Facts) Remembers(recent []Writer) bool {
	return slices.EqualFunc(recent, f.Writers, func(a, b Writer) bool { return a.Version == b.Version && a.At.Time().Sub(b.At.Time()) < day })
}

// WriterSteps leaves out each writer after which the same or an older version has committed. The rest ascend in version
// and in time.
func WriterSteps(seen []Writer) (steps []Writer) {
	for _, w := range slices.SortedFunc(slices.Values(seen), func(a, b Writer) int {
		return cmp.Or(cmp.Compare(a.Version, b.Version), cmp.Compare(b.At, a.At))
	}) {
		if len(steps) == 0 || w.At > steps[len(steps)-1].At {
			steps = append(steps, w)
		}
	}
	return steps
}

// OldestReader returns the oldest Lance that a table is known to be used with, or 0. The rule may be nil.
func OldestReader(recent []Writer, rule *Rule) (oldest LanceVersion) {
	if rule != nil {
		oldest = rule.OldestReader
	}
	for _, w := range recent {
		oldest = Older(oldest, w.Version)
	}
	return oldest
}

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
	Status *TableStatus `cbor:"10,keyasint,omitzero"`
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

func noteTable(v View, c NoteTable) (Change, *Refusal) {
	if refusal := cmp.Or(checkName("the store identity", c.Store), checkName("the URI", c.Locator)); refusal != nil {
		return Change{}, refusal
	}
	table := TableKey{Store: c.Store, Locator: c.Locator}
	if c.Status != nil && c.Status.Revision != v.Care(table).State().Rev()+1 {
		return Change{}, refuse(CodeRevisionMismatch, "the status of the table has changed meanwhile", "read it again")
	}
	var change Change
	change.editCare(v, table, func(care *Care) {
		f := &care.Facts
		care.Status = cmp.Or(c.Status, care.Status)
		if c.Point != nil && care.Status != nil {
			care.Timeline = care.Timeline.With(*c.Point)
		}
		if c.Forget {
			*care = Care{Store: c.Store, Locator: c.Locator, Facts: Facts{Writers: f.Writers}}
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
			*f = Facts{Writers: f.Writers} // it may come back, and then nothing else tells of them
		}
	})
	return change, nil
}

// countCreation keeps Facts.Creations current when a job has ended.
func (c *Change) countCreation(v View, r *Record) {
	m := r.Spec.Mutation
	if v.Cluster().Level < 2 || r.State != StateCommitted || m != MutationCreate && m != MutationDrop ||
		RuleOf(v.Rules(), v.Catalogs(), r.Target) == nil {
		return
	}
	c.editCare(v, r.Target.TableKey(), func(care *Care) {
		f := &care.Facts
		now := Creation{Key: r.Target.IndexKey, At: r.UpdatedAt}
		var list []Creation
		for _, old := range f.Creations {
			if old.Key == now.Key {
				now.Previous = old.At
			} else {
				list = append(list, old)
			}
		}
		if m == MutationCreate {
			list = append(list, now)
		}
		f.Creations = list[max(len(list)-maxRuleIndexes, 0):]
	})
}

// editCare adds an edit of a table's record to a change that is about this table alone.
func (c *Change) editCare(v View, table TableKey, edit func(*Care)) {
	old := v.Care(table)
	if len(c.Care) > 0 {
		old = c.Care[0].New
	}
	next := cmp.Or(clone(old), &Care{Store: table.Store, Locator: table.Locator})
	edit(next)
	if len(next.Days) == 0 {
		next = next.onlyFacts()
	}
	if old != nil || next != nil {
		c.Care = []CareChange{{Table: table, New: next}}
	}
}

// onlyFacts returns what is left of the record when the table's jobs are forgotten, or nil.
func (c *Care) onlyFacts() *Care {
	if c.Facts.IsZero() && c.Status == nil {
		return nil
	}
	return &Care{Store: c.Store, Locator: c.Locator, Facts: c.Facts, Status: c.Status, Timeline: c.Timeline}
}
