package rule

import (
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// maxTables bounds the tables that an Unprotected names.
const maxTables = 1000

// Unprotected is a rule that overrides an edited one, and lacks protections that the edit gave.
type Unprotected struct {
	Rule        string   `json:"rule" doc:"its pattern"`
	Overrides   []string `json:"overrides" doc:"the patterns of the edited rules"`
	Protections []string `json:"protections" doc:"that it lacks"`
	Tables      []string `json:"tables,omitzero" doc:"where the patterns only overlap: the first 1000 tables that fit both"`
	Flags       string   `json:"flags" doc:"of lancemaster keep, which give the rule these protections; quoted for a shell"`
}

// Catalog is what Unprotected needs to know of a catalog.
type Catalog struct {
	// Inner has the catalogs whose roots lie below this one's, with the name that each root has here, as lake/archive.
	Inner map[string]string
	// Tables are whole names. They are needed only for the catalogs that Overlapping returns.
	Tables []string
	// Listed says that Tables is complete. Otherwise patterns that may overlap are taken to.
	Listed bool
}

// Overlapping returns the catalogs in which only the tables can tell whether some are left unprotected. It needs no tables.
func (m *Merged) Overlapping(catalogs map[string]Catalog) (names []string) {
	all := m.all()
	for _, q := range m.requests {
		for _, r := range all {
			if len(q.lackedBy(r)) > 0 && q.values.overlap(r, catalogs) == partly {
				names = appendNew(names, r.catalog())
			}
		}
	}
	return names
}

// Unprotected returns the rules that keep a given protection from some of the tables that it was given for.
func (m *Merged) Unprotected(catalogs map[string]Catalog) (list []Unprotected) {
	all := m.all()
	for _, r := range all {
		u := Unprotected{Rule: r.Tables}
		protected := *r
		for _, q := range m.requests {
			if len(q.lackedBy(r)) == 0 {
				continue
			}
			tables, overridden := q.values.overriddenBy(r, all, catalogs)
			if !overridden {
				continue
			}
			u.Overrides = appendNew(u.Overrides, q.values.Tables)
			u.Protections = appendNew(u.Protections, q.lackedBy(r)...)
			u.Tables = appendNew(u.Tables, tables...)
			q.enforce(&protected)
		}
		if len(u.Protections) > 0 {
			u.Tables = u.Tables[:min(len(u.Tables), maxTables)]
			u.Flags = flagsBetween(r, &protected)
			list = append(list, u)
		}
	}
	return list
}

// all returns every rule as it is after the edits.
func (m *Merged) all() (all []*Rule) {
	for i := range m.Rules {
		all = append(all, &m.Rules[i])
	}
	for i := range m.stored {
		if Find(m.Rules, m.stored[i].Tables) == nil {
			all = append(all, &m.stored[i])
		}
	}
	return all
}

// overlap says for how many of the tables of one rule another one counts instead.
type overlap int

const (
	never  overlap = iota
	partly         // for those that fit both patterns, if there are any
	surely
)

func (r *Rule) overlap(other *Rule, catalogs map[string]Catalog) overlap {
	renamed := Rule{Tables: r.nameOf(other.Tables, catalogs)}
	nested := renamed.Tables != other.Tables
	// A table belongs to the innermost catalog, whose rules win however wide they are.
	wins := nested || MoreSpecific(other.Tables, r.Tables)
	switch {
	case wins && r.Fits(renamed.Tables), nested && renamed.Fits(r.Tables):
		return surely
	case wins && r.Pattern() && other.Pattern() && MayShareTables(r.Tables, renamed.Tables):
		return partly
	}
	return never
}

// nameOf turns a name or pattern of a nested catalog into the one that it has in the rule's catalog. Others stay.
func (r *Rule) nameOf(name string, catalogs map[string]Catalog) string {
	catalog, rest, _ := strings.Cut(name, "/")
	if root, nested := catalogs[r.catalog()].Inner[catalog]; nested {
		return root + "/" + rest
	}
	return name
}

// overriddenBy reports whether another rule counts for tables that this one fits. It names them if the patterns only overlap.
func (r *Rule) overriddenBy(other *Rule, all []*Rule, catalogs map[string]Catalog) (tables []string, overridden bool) {
	if how := r.overlap(other, catalogs); how != partly {
		return nil, how == surely
	}
	in := catalogs[other.catalog()]
	for _, name := range in.Tables {
		if len(tables) < maxTables && r.Fits(r.nameOf(name, catalogs)) && other.Fits(name) && For(all, name) == other {
			tables = append(tables, name)
		}
	}
	return tables, len(tables) > 0 || !in.Listed
}

func (q *request) lackedBy(r *Rule) (lacked []string) {
	for _, f := range q.fields {
		lacked = append(lacked, f.lacks(r, &q.values)...)
	}
	return lacked
}

// enforce gives a rule the protections that it lacks, also in place of its own values.
func (q *request) enforce(r *Rule) {
	before := *r
	for _, f := range q.fields {
		if len(f.lacks(&before, &q.values)) == 0 {
			continue
		}
		if f.inherit != nil {
			f.inherit(r, &q.values)
		}
		if len(f.lacks(r, &q.values)) > 0 {
			f.stored.copy(r, &q.values)
		}
	}
}

// flagsBetween returns the flags that turn one rule into another, quoted for a shell.
func flagsBetween(from, to *Rule) string {
	var flags []string
	for _, f := range fields {
		switch {
		case f.stored.equal(from, to):
		case f.Kind != Switch:
			flags = append(flags, "--"+f.Flag()+" "+safetext.Quoted(f.Format(to)))
		case f.IsDefault(to):
			flags = append(flags, "--"+f.Flag()+"=false")
		default:
			flags = append(flags, "--"+f.Flag())
		}
	}
	return strings.Join(flags, " ")
}

func appendNew(list []string, items ...string) []string {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}
