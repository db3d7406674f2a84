package report

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// Profile is what tells whether a table is like others.
type Profile struct {
	Name    string
	Schema  string     // see [health.SchemaOf]
	Rule    *rule.Rule // in force; may be nil
	Indexed []string   // the columns that have an index
}

// ProfileOf returns that of a table.
func ProfileOf(name string, h health.Report, inForce *rule.Rule) Profile {
	p := Profile{Name: name, Schema: h.Schema, Rule: inForce}
	for _, x := range h.Indexes {
		p.Indexed = append(p.Indexed, x.Columns...)
	}
	return p
}

// Similar are tables with the same columns, of which some were seen to be searched. That is only a hint of how
// the others are searched, so a person decides.
type Similar struct {
	Searched  []string
	Unindexed []string       // they have no index for such searches, and no rule asks for one
	Command   remedy.Command // gives all of them one rule; nil if their metrics differ, or that would reach other tables
	use       rule.Use
}

// FindSimilar returns the groups among some tables.
func FindSimilar(all []Profile) (groups []Similar) {
	slices.SortFunc(all, func(a, b Profile) int { return cmp.Compare(a.Name, b.Name) })
	alike := map[string][]Profile{}
	for _, p := range all {
		catalog, _, _ := strings.Cut(p.Name, "/")
		alike[catalog+p.Schema] = append(alike[catalog+p.Schema], p)
	}
	for _, key := range slices.Sorted(maps.Keys(alike)) {
		if group := alike[key]; len(group) > 1 && group[0].Schema != "" && len(groups) < namedTables {
			groups = append(groups, similarIn(group, all)...)
		}
	}
	return groups
}

func similarIn(group, all []Profile) (list []Similar) {
	var uses []rule.Use
	for _, p := range group {
		uses = rule.Union(uses, cmp.Or(p.Rule, &rule.Rule{}).Learned)
	}
	for _, use := range uses {
		if len(use.Metrics) == 0 {
			continue
		}
		s := Similar{use: use}
		for _, p := range group {
			switch {
			case p.Rule.Names(use.Column):
			case p.Rule.UseOf(use.Column).IsSearched():
				s.Searched = append(s.Searched, p.Name)
			case !slices.ContainsFunc(p.Indexed, use.IsOf):
				s.Unindexed = append(s.Unindexed, p.Name)
			}
		}
		switch {
		case len(s.Searched) == 0:
		case len(use.Metrics) == 1 && len(s.Searched)+len(s.Unindexed) > 1:
			s.Command = s.command(all)
			list = append(list, s)
		case len(s.Unindexed) > 0:
			list = append(list, s)
		}
	}
	return list
}

func (s Similar) command(all []Profile) remedy.Command {
	names := slices.Sorted(slices.Values(slices.Concat(s.Searched, s.Unindexed)))
	shared := rule.Rule{Tables: patternOf(names)}
	for _, p := range all {
		_, member := slices.BinarySearch(names, p.Name)
		if !member && shared.Fits(p.Name) {
			return nil
		}
		if member && p.Rule != nil {
			shared.Indexes = p.Rule.Indexes
		}
	}
	command := hint.MetricCommand(shared.Tables, shared.Indexes, s.use.Column, s.use.Metrics[0])
	for _, column := range s.use.Filters {
		command = command.With("--filter", hint.IndexFlags([]rule.Index{{Column: column}})[1])
	}
	return command
}

// patternOf returns one that fits some sorted names, and the next of their kind: a star stands from the first word on that differs.
func patternOf(names []string) string {
	parts := strings.Split(names[0], "/")
	differs := make([]bool, len(parts))
	for _, name := range names[1:] {
		others := strings.Split(name, "/")
		if len(others) != len(parts) {
			return parts[0] + "/**"
		}
		for i, other := range others {
			differs[i] = differs[i] || other != parts[i]
			for !strings.HasPrefix(other, parts[i]) {
				parts[i] = parts[i][:len(parts[i])-1]
			}
		}
	}
	for i, part := range parts {
		parts[i] = rule.OnlyTable(part)
		if end := strings.LastIndexAny(part, "_-."); differs[i] && end >= 0 {
			parts[i] = rule.OnlyTable(part[:end+1]) + "*"
		} else if differs[i] {
			parts[i] = rule.OnlyTable(strings.TrimRight(strings.ToValidUTF8(part, ""), "0123456789")) + "*"
		}
	}
	return strings.Join(parts, "/")
}

// Notice names the tables, and offers the rule.
func (s Similar) Notice() reason.Notice {
	why := reason.SimilarTables.Withf("these tables have the same schema, and their column %s is searched with %s", s.use.Column, s.use.Metrics[0])
	subject := s.Searched
	if len(s.Unindexed) > 0 {
		why = reason.SimilarTables.Withf("column %s has no index here, but is searched with %s in tables of the same schema: %s",
			s.use.Column, strings.Join(s.use.Metrics, " and "), FirstNames(s.Searched))
		subject = s.Unindexed
	}
	step := remedy.Run("if all these tables are searched the same way, one rule can index them, and future ones too", s.Command)
	if s.Command == nil {
		step = remedy.Do("keep running the application under lancemaster learn --yes; each table is indexed once learn sees it searched")
	}
	return why.Then(step).As(reason.Note).About(FirstNames(subject))
}
