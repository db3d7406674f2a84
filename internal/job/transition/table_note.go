package transition

import (
	"cmp"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

func noteTable(v job.View, c job.NoteTable) (job.Change, *refuse.Refusal) {
	if refusal := cmp.Or(refuse.CheckName("the store identity", c.Store), refuse.CheckName("the URI", c.Locator)); refusal != nil {
		return job.Change{}, refusal
	}
	table := job.TableKey{Store: c.Store, Locator: c.Locator}
	if c.Status != nil && c.Status.Revision != v.TableRecord(table).PlannerStatus().Rev()+1 {
		return job.Change{}, refuse.With(refuse.CodeRevisionMismatch, "the status of the table has changed meanwhile", "read it again")
	}
	var change job.Change
	if c.Forget {
		change = forgetGone(v, c.Header, table)
	}
	change.EditTable(v, table, func(stored *job.TableRecord) {
		f := &stored.Facts
		stored.Status = cmp.Or(c.Status, stored.Status)
		if c.Point != nil && stored.Status != nil {
			stored.Timeline = stored.Timeline.With(*c.Point)
		}
		if c.Forget {
			*stored = job.TableRecord{Store: c.Store, Locator: c.Locator, Facts: job.SafetyFacts{Writers: f.Writers}}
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
			*f = job.SafetyFacts{Writers: f.Writers} // it may come back, and then nothing else tells of them
		}
	})
	return change, nil
}
