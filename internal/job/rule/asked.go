package rule

import (
	"cmp"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Asked is what a run itself says of deletions in some tables, by its flags or its file. Unlike a stored rule, it cannot be
// outdated.
type Asked struct {
	Tables       string         `json:"tables" doc:"as in a rule"`
	KeepVersions times.Duration `json:"keep_versions,omitzero" doc:"versions older than this may go; missing: it asks for no cleanup"`
	EraseWithin  times.Duration `json:"erase_within,omitzero" doc:"missing: it asks for no erasure"`
	Repair       bool           `json:"repair,omitzero"`
}

// AskedBy returns what edits ask for. A whole rule with a deadline for erasure also stands for the retention that follows.
func AskedBy(edits []Edit) (list []Asked) {
	for _, e := range edits {
		a := Asked{Tables: e.StoredPattern(), KeepVersions: e.KeepVersions, EraseWithin: e.EraseWithin, Repair: e.Repair}
		if e.Replace && e.HasRetention() {
			a.KeepVersions = e.Keeps()
		}
		if a != (Asked{Tables: a.Tables}) {
			list = append(list, a)
		}
	}
	return list
}

// AskedFor returns what is asked for a table. For each field the narrowest pattern counts, and of equal ones the last.
func AskedFor(list []Asked, table string) (found Asked) {
	for _, a := range list {
		if !(&Rule{Tables: a.Tables}).Fits(table) {
			continue
		}
		other := found
		if found.Tables != "" && MoreSpecific(found.Tables, a.Tables) {
			a, other = found, a
		}
		found = Asked{
			Tables: a.Tables, KeepVersions: cmp.Or(a.KeepVersions, other.KeepVersions),
			EraseWithin: cmp.Or(a.EraseWithin, other.EraseWithin), Repair: a.Repair || other.Repair,
		}
	}
	return found
}

// Covers reports whether a job under the rule in force deletes no more than is asked for.
func (a Asked) Covers(inForce *Rule, kind mutation.Kind, erase bool) bool {
	switch {
	case kind == mutation.Repair:
		return a.Repair
	case erase:
		return a.EraseWithin > 0 && a.EraseWithin <= inForce.EraseWithin
	}
	return a.KeepVersions > 0 && a.KeepVersions <= inForce.Keeps()
}
