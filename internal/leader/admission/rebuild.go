package admission

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// defineOver is define for a table that was read. A REPLACE is the index that is there, but for what the request names.
func (s *Service) defineOver(p *plan, d *lance.Dataset, column lance.Column, contract lance.Contract) error {
	if p.sub.Mutation == mutation.Replace && p.sub.IndexName == "" {
		p.sub.IndexName = searchIndex(d, column, p.sub.IndexType)
	}
	key := indextype.NormalizeName(cmp.Or(p.sub.IndexName, column.Path+"_idx"))
	old, found, _ := d.FindIndex(key) // an ambiguous name is refused later
	if p.sub.Mutation != mutation.Replace || !found || !slices.Equal(old.FieldIDs, []int32{column.ID}) {
		p.spec.Goal.Choose = p.leavesChoice()
		return s.define(p, column.Path, contract, d.Rows)
	}
	if err := s.rebuildGoal(p, d, old, contract.Fields[0].Dimension > 0); err != nil {
		return err
	}
	p.sub.IndexType = cmp.Or(p.sub.IndexType, string(old.Type))
	named := map[string]bool{indextype.TypeProperty: p.sub.IndexType != ""}
	for name := range p.sub.Properties {
		named[strings.ToLower(name)] = true
	}
	if err := s.define(p, column.Path, contract, d.Rows); err != nil {
		return err
	}
	kind := p.spec.IndexType
	switch vector := kind.Takes("metric"); {
	case !named[indextype.TypeProperty] && (!vector || p.onlyOthers):
		return unknown(old, "is of a type that is not known here", "--type")
	case vector && p.onlyOthers && old.Metric == "" && !named["metric"]:
		return unknown(old, "has a metric that only a lancemaster worker can find out", "--set metric=METRIC")
	case p.spec.PropertiesJSON == "", !vector && !old.MayBe(kind):
		return nil
	}
	inherit(p, old, named)
	return nil
}

// searchIndex returns the name of a column's vector or full-text index, unless an index has the default name. A search uses
// only one such index, so a second one with default parameters could take the place of the first.
func searchIndex(d *lance.Dataset, column lance.Column, asked string) string {
	if _, found, _ := d.FindIndex(indextype.NormalizeName(column.Path + "_idx")); found {
		return ""
	}
	kind, _ := indextype.Parse(asked)
	for _, x := range d.Indexes {
		if slices.Equal(x.FieldIDs, []int32{column.ID}) && (x.Vector() || x.Type == indextype.Inverted && kind == x.Type) {
			return x.Name
		}
	}
	return ""
}

// inherit puts what the manifest says of the old index in the place of the defaults. Our workers read the rest from the
// index itself, so for them the other defaults are left out.
func inherit(p *plan, old lance.Index, named map[string]bool) {
	properties, kind := p.spec.Properties(), p.spec.IndexType
	if !p.onlyOthers {
		maps.DeleteFunc(properties, func(name, _ string) bool { return !named[name] })
	}
	for name, value := range stored(old) {
		if value != "" && !named[name] && kind.Takes(name) && (kind == old.Type || name == "metric") {
			properties[name] = value
		}
	}
	text, _ := json.Marshal(properties) // strings always encode
	p.spec.PropertiesJSON = string(text)
}

func unknown(old lance.Index, what, flag string) error {
	return &refuse.Refusal{
		Code:    refuse.CodeIndexExists,
		Message: fmt.Sprintf("index %q is not replaced: it %s", old.Name, what),
		Step:    remedy.Do("rebuild it with Lance itself, or say what it is to become with " + flag),
	}
}
