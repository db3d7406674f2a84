package job

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// Features are what is known of a table and an index, by their names in the table of findings. Those that only the rows
// show, such as NULLs, are for the worker to find.
type Features []string

const (
	stableRowIDs   = "stable_row_ids"
	manySegments   = "segments"
	oldTextFormat  = "format_version=1"
	newTextFormat  = "format_version=2"
	stableRowIDBit = 2 // in a manifest's feature flags
)

var (
	columnFeatures = map[string]ColumnKind{
		"column=float64": doubleVectors, "column=uint8": bitVectors, "column=multivector": multivectors,
		"column=json": documents, "column=list": textLists, "column=float": floats, "column=timestamp": timestamps,
	}
	featureWords = map[string]string{
		stableRowIDs: "stable row ids", manySegments: "several segments", "nulls": "NULLs in the column",
		"leading_nulls": "NULLs in a column before it", "rewritten_columns": "partial upserts of the column",
	}
	measuredJobs = map[Mutation]string{
		MutationCreate: "build", MutationReplace: "build", MutationOptimize: "optimize", MutationCompact: "compact", MutationCleanup: "cleanup",
	}
	// newTextFormatSince works with the default format of full-text indexes. Older readers get format 1.
	newTextFormatSince = worst(func(f Finding) bool { return f.Job == "build" && slices.Contains(f.Features, newTextFormat) }).since
)

// TableFeatures returns the features that the reader flags of a manifest show.
func TableFeatures(flags uint64) Features {
	if flags&stableRowIDBit != 0 {
		return Features{stableRowIDs}
	}
	return nil
}

func (have Features) String() string {
	words := make([]string, len(have))
	for i, feature := range have {
		words[i] = cmp.Or(featureWords[feature], feature)
	}
	return strings.Join(words, " and ")
}

// need is the Lance that some work needs, and the finding that says so.
type need struct {
	since LanceVersion
	Finding
}

func worst(applies func(Finding) bool) (n need) {
	for _, f := range measured.Findings {
		if applies(f) && f.Since() > n.since {
			n = need{f.Since(), f}
		}
	}
	return n
}

// need returns what a job needs of a reader on a table with these features and indexes of these types.
func (have Features) need(reader LanceVersion, m Mutation, types ...IndexType) need {
	format := newTextFormat
	if reader.Before(newTextFormatSince) {
		format = oldTextFormat
	}
	lacks := func(feature string) bool { return feature != format && !slices.Contains(have, feature) }
	n := worst(func(f Finding) bool {
		return f.Job == measuredJobs[m] && (f.Type == "" || slices.Contains(types, f.Type)) && !slices.ContainsFunc(f.Features, lacks)
	})
	if oldest := measured.Releases[0].Lance.Version(); n.since < oldest && m != MutationCleanup && measuredJobs[m] != "" {
		return need{oldest, Finding{Symptoms: []string{"not measured"}}}
	}
	return n
}

// Check refuses work after which an application would be worse off. types are those of the indexes that the work writes.
// One that is not known passes: the worker finds it out, and checks the same table.
func (have Features) Check(reader LanceVersion, m Mutation, types ...IndexType) *Refusal {
	reader = cmp.Or(reader, CurrentLance)
	n := have.need(reader, m, types...)
	if !reader.Before(n.since) {
		return nil
	}
	what := "this job"
	if n.Type != "" {
		what = fmt.Sprintf("the %s index that this writes", n.Type)
	}
	if shown := slices.DeleteFunc(slices.Clone(n.Features), isTextFormat); len(shown) > 0 {
		what += ", with " + shown.String() + ","
	}
	faults := strings.Join(n.Symptoms, ", ")
	if n.since == Unreleased {
		return refuse(CodeReaderTooOld, fmt.Sprintf("%s has faults in every release of Lance: %s", what, faults), "use another type of index")
	}
	return refuse(CodeReaderTooOld, fmt.Sprintf("the table is used with %s, and %s needs %s or newer (faults before that: %s)", reader, what, n.since, faults),
		"upgrade the application; if you have, say so with --oldest-reader lance-"+n.since.Number())
}

func isTextFormat(feature string) bool { return feature == oldTextFormat || feature == newTextFormat }

// CheckReader is Check for a table of which no feature is known.
func CheckReader(reader LanceVersion, m Mutation, types ...IndexType) *Refusal {
	return Features{}.Check(reader, m, types...)
}

// Features returns those of the job's column and properties.
func (s *Spec) Features(snapshot Snapshot) (have Features) {
	column := snapshot.column()
	for feature, kind := range columnFeatures { //order: sorted below
		if kind.has(column) {
			have = append(have, feature)
		}
	}
	for name, value := range s.Properties() { //order: sorted below
		have = append(have, name+"="+lower(value))
	}
	slices.Sort(have)
	return have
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

// UnreadableTypes returns the types of the indexes that a job must not write, and which Lance each needs.
func (s *Spec) UnreadableTypes(snapshot Snapshot) map[string]string {
	types := map[string]string{}
	have := s.Features(snapshot)
	for _, d := range indexTypes {
		if since := have.need(s.OldestReader, s.Mutation, d.Name).since; s.OldestReader.Before(since) {
			types[string(d.Name)] = since.String()
		}
	}
	return types
}

// Since is the oldest Lance for which a plain index of this type may be built.
func (t IndexType) Since() LanceVersion { return t.since(MutationCreate) }

// since is the oldest Lance that can use an index of this type after a mutation.
func (t IndexType) since(m Mutation) LanceVersion { return Features{}.need(AncientLance, m, t).since }

// NeedsOldTextFormat reports whether the job builds a full-text index for a reader that lacks the default format.
func (s *Spec) NeedsOldTextFormat() bool {
	return s.IndexType == IndexInverted && s.OldestReader.Before(newTextFormatSince)
}
