package job

import (
	"encoding/json"
	"fmt"
	"slices"
)

// What an application's Lance must be at least, as measured with pylance 15 in the worker. The table of index types has
// the same for each type.
var (
	// CurrentLance reads all that workers write.
	CurrentLance = Lance(15, 0)
	// textFormat2Since works with the default format of full-text indexes. Older ones get format 1.
	textFormat2Since = Lance(6, 0)
	optimizeSince    = Lance(0, 39)
	compactSince     = Lance(0, 33)
)

// CheckReader refuses work whose result an application on an old Lance could not use. types are those of the indexes
// that the work writes. One that is not known passes: the worker, which can find it out, checks UnreadableTypes.
func CheckReader(reader LanceVersion, m Mutation, types ...IndexType) *Refusal {
	var what string
	var need LanceVersion
	switch m {
	case MutationOptimize:
		what, need = "an optimized index", optimizeSince
	case MutationCompact:
		what, need = "a compaction", compactSince
	default:
	}
	for _, t := range types {
		if since := t.since(m); since > need {
			what, need = fmt.Sprintf("the %s index that this writes", t), since
		}
	}
	return tooOld(reader, what, need)
}

func tooOld(reader LanceVersion, what string, need LanceVersion) *Refusal {
	if !reader.Before(need) {
		return nil
	}
	return refuse(CodeReaderTooOld, fmt.Sprintf("the table is used with %s, and %s needs %s or newer", reader, what, need),
		"upgrade the application; if you have, say so with --oldest-reader lance-"+need.Number())
}

// Feature is a column type or a parameter that needs a newer Lance than its type of index does.
type Feature struct {
	Types           []IndexType
	Column          *ColumnKind
	Property, Value string
	Since           LanceVersion
}

var features = []Feature{
	{Types: []IndexType{IndexIVFFlat, IndexIVFHNSWFlat}, Column: &doubleVectors, Since: Lance(6, 0)},
	{Types: []IndexType{IndexIVFHNSWFlat}, Column: &bitVectors, Since: Lance(15, 0)},
	{Types: []IndexType{IndexInverted}, Column: &documents, Since: Lance(11, 0)},
	{Types: []IndexType{IndexInverted}, Property: tokenizer.Name, Value: "icu", Since: Lance(8, 0)},
	{Types: []IndexType{IndexInverted}, Property: tokenizer.Name, Value: "icu/split", Since: Lance(9, 0)},
	{Types: []IndexType{IndexInverted}, Property: tokenizer.Name, Value: "code", Since: Lance(9, 0)},
	{Types: []IndexType{IndexInverted}, Property: "block_size", Value: "256", Since: Lance(9, 0)},
	{Types: []IndexType{IndexInverted}, Property: "document_granularity", Value: "list_element", Since: Lance(15, 0)},
}

// Features returns all of them.
func Features() []Feature { return slices.Clone(features) }

func (f Feature) String() string {
	if f.Column != nil {
		return "on " + f.Column.Name
	}
	return "with " + f.Property + "=" + f.Value
}

// need returns the Lance that an index of a type needs with the job's column and properties, and the feature that does.
func (s *Spec) need(t IndexType, snapshot Snapshot) (need Feature) {
	need.Since = t.since(s.Mutation)
	column, properties := snapshot.column(), s.Properties()
	for _, f := range features {
		has := f.Column != nil && f.Column.has(column) || f.Column == nil && properties[f.Property] == f.Value
		if has && f.Since > need.Since && slices.Contains(f.Types, t) {
			need = f
		}
	}
	return need
}

// column reads the type in the contract, if there is one.
func (s Snapshot) column() (c Column) {
	var contract struct {
		Fields []struct {
			Type    string `json:"nt"`
			Element string `json:"vet"`
		} `json:"flds"`
	}
	if json.Unmarshal([]byte(s.SchemaContract), &contract) == nil && len(contract.Fields) == 1 {
		if c.Type = contract.Fields[0].Type; contract.Fields[0].Element != "" {
			c.Type += " of " + contract.Fields[0].Element
		}
	}
	return c
}

// CheckFeatures refuses a build with a feature that the job's oldest reader lacks. A worker with a choice avoids them.
func CheckFeatures(s *Spec, snapshot Snapshot) *Refusal {
	f := s.need(s.IndexType, snapshot)
	if f.Types == nil || s.Goal.Choose {
		return nil
	}
	return tooOld(s.OldestReader, fmt.Sprintf("%s %s", s.IndexType, f), f.Since)
}

// UnreadableTypes returns the types of the indexes that a job must not write, and which Lance each needs.
func (s *Spec) UnreadableTypes(snapshot Snapshot) map[string]string {
	types := map[string]string{}
	for _, d := range indexTypes {
		if since := s.need(d.Name, snapshot).Since; s.OldestReader.Before(since) {
			types[string(d.Name)] = since.String()
		}
	}
	return types
}

// since is the oldest Lance that can use an index of this type after a mutation.
func (t IndexType) since(m Mutation) LanceVersion {
	d, _ := findIndexType(string(t))
	// A compaction only remaps the row addresses in an index, which leaves the early formats readable.
	if m == MutationDrop || m == MutationCleanup || m == MutationCompact && d.Since <= optimizeSince {
		return 0
	}
	return d.Since
}

// NeedsOldTextFormat reports whether the job builds a full-text index for a reader that lacks the default format.
func (s *Spec) NeedsOldTextFormat() bool {
	return s.IndexType == IndexInverted && s.OldestReader.Before(textFormat2Since)
}
