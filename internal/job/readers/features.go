package readers

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// Features are what is known of a table and an index, by their names in the table of findings. Those that only the rows
// show, such as NULLs, are for the worker to find.
type Features []string

// ByName is the feature of a job that a person has asked for, and no rule. It is not refused for faults that the
// application's own call has, too. The worker warns of those.
const ByName = "by_name"

// The features that follow from a table's rows, which only a worker reads.
const (
	Nulls            = "nulls"
	LeadingNulls     = "leading_nulls"
	RewrittenColumns = "rewritten_columns"
)

// Chosen is the feature of a build whose type is left to the worker. Such a type must be safe to list and to maintain, too.
const Chosen = "chosen"

// DistanceRanges is the feature of a column unless its application is known to send no such queries.
const DistanceRanges = "distance_ranges"

const (
	stableRowIDs   = "stable_row_ids"
	manySegments   = "segments"
	multivectors   = "column=multivector"
	oldTextFormat  = "format_version=1"
	newTextFormat  = "format_version=2"
	stableRowIDBit = 2 // in a manifest's feature flags

	compactUnindexed = "compact_unindexed" // the job of a compaction that leaves out the fragments of an index
)

var (
	featureWords = map[string]string{
		stableRowIDs: "stable row ids", manySegments: "several segments", Nulls: "NULLs in the column",
		LeadingNulls: "NULLs in a column before it", RewrittenColumns: "partial upserts of the column",
		DistanceRanges: "an application that may send distance ranges",
	}
	measuredJobs = map[mutation.Kind]string{
		mutation.Create: "build", mutation.Replace: "build", mutation.Optimize: "optimize", mutation.Compact: "compact", mutation.Cleanup: "cleanup",
		mutation.Erase: "compact", mutation.Find: "compact",
	}
	// listedSince has the types that older LanceDB searches, but leaves out of list_indices(). An application that looks there
	// takes its table for unindexed.
	listedSince = map[indextype.Type]LanceVersion{
		indextype.IVFSQ: Lance(1, 0), indextype.IVFHNSWFlat: Lance(6, 0), indextype.BloomFilter: Lance(13, 0),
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
	for _, each := range needs {
		if each.since > n.since && applies(each.Finding) {
			n = each
		}
	}
	return n
}

// needs has one for each finding. Each plan of a table goes through them, so their versions are parsed only once.
var needs = func() (all []need) {
	for _, f := range measured.Findings {
		all = append(all, need{f.Since(), f})
	}
	return all
}()

// need returns what a job needs of a reader on a table with these features and indexes of these types.
func (have Features) need(reader LanceVersion, m mutation.Kind, types ...indextype.Type) need {
	job := measuredJobs[m]
	n := worst(func(f Finding) bool {
		if f.Job != job || f.Type != "" && !slices.Contains(types, f.Type) {
			return false
		}
		// The index that a rebuild replaces has the same fault with distance ranges, and with multivectors.
		had := m == mutation.Replace && (slices.Contains(f.Features, DistanceRanges) || slices.Contains(f.Features, multivectors))
		if f.sharedBy(reader) && (had || slices.Contains(have, ByName)) {
			return false
		}
		return have.meet(f, reader)
	})
	if m.Builds() && slices.Contains(have, Chosen) {
		n = have.withMaintenance(n, reader, types)
	}
	if oldest := measured.Releases[0].Lance.Version(); n.since < oldest && m != mutation.Cleanup && job != "" {
		return need{oldest, Finding{Symptoms: []string{"not measured"}}}
	}
	return n
}

// withMaintenance raises the need of a build to that of a rule which optimizes and compacts the new index, and of an
// application that lists it.
func (have Features) withMaintenance(build need, reader LanceVersion, types []indextype.Type) need {
	later := worst(func(f Finding) bool {
		rewrites := f.Job == measuredJobs[mutation.Optimize] || f.Job == measuredJobs[mutation.Compact]
		return rewrites && slices.Contains(types, f.Type) && have.meet(f, reader)
	})
	for _, t := range types {
		if listedSince[t] > later.since {
			later = need{listedSince[t], Finding{Job: "list", Type: t}}
		}
	}
	if later.since > build.since {
		return later
	}
	return build
}

// meet reports whether these are all the features that a finding asks for.
func (have Features) meet(f Finding, reader LanceVersion) bool {
	format := newTextFormat
	if reader.NeedsOldTextFormat() {
		format = oldTextFormat
	}
	return !slices.ContainsFunc(f.Features, func(feature string) bool { return feature != format && !slices.Contains(have, feature) })
}

// CompactsAround reports whether a compaction must not rewrite an index of a type, but can merge the fragments outside of it.
func (have Features) CompactsAround(reader LanceVersion, t indextype.Type) bool {
	around := worst(func(f Finding) bool { return f.Job == compactUnindexed && f.Type == t && have.meet(f, reader) })
	return have.Check(reader, mutation.Compact, t) != nil && !cmp.Or(reader, CurrentLance).Before(around.since)
}

// Check refuses work after which an application would be worse off. types are those of the indexes that the work writes.
// One that is not known passes: the worker finds it out, and checks the same table.
func (have Features) Check(reader LanceVersion, m mutation.Kind, types ...indextype.Type) *refuse.Refusal {
	reader = cmp.Or(reader, CurrentLance)
	n := have.need(reader, m, types...)
	if !reader.Before(n.since) {
		return nil
	}
	what := "this job"
	if n.Type != "" {
		what = fmt.Sprintf("the %s index that this writes", n.Type)
	}
	if m.Builds() && n.Type != "" && n.Job != measuredJobs[m] {
		what = "maintaining " + what
	}
	if shown := slices.DeleteFunc(slices.Clone(n.Features), isTextFormat); len(shown) > 0 {
		what += ", with " + shown.String() + ","
	}
	if n.since == Unreleased {
		faults := strings.Join(n.Symptoms, ", ")
		return refuse.With(refuse.CodeReaderTooOld, fmt.Sprintf("%s has faults in every release of Lance: %s", what, faults), "use another type of index")
	}
	return refuse.With(refuse.CodeReaderTooOld, fmt.Sprintf("the table is used with %s, and %s needs %s or newer", reader, what, n.since),
		"upgrade the application")
}

// Needs returns the oldest Lance for which [Features.Check] would pass the same work, or [Unreleased].
func (have Features) Needs(reader LanceVersion, m mutation.Kind, types ...indextype.Type) LanceVersion {
	return have.need(cmp.Or(reader, CurrentLance), m, types...).since
}

func isTextFormat(feature string) bool { return feature == oldTextFormat || feature == newTextFormat }

// IndexFeatures returns the features of an index on a column.
func IndexFeatures(c indextype.Column, properties map[string]string) Features {
	have := Features(c.Features())
	for name, text := range properties { //order: sorted below
		have = append(have, name+"="+safetext.Lower(text))
	}
	slices.Sort(have)
	return have
}

// UnreadableTypes returns the types that a reader cannot use after a mutation, and which Lance each needs.
func (have Features) UnreadableTypes(reader LanceVersion, m mutation.Kind) map[string]string {
	types := map[string]string{}
	for _, d := range indextype.All() {
		if since := have.need(reader, m, d.Name).since; reader.Before(since) {
			types[string(d.Name)] = since.String()
		}
	}
	return types
}

// Since is the oldest Lance that can use a plain index of a type after a mutation.
func Since(t indextype.Type, m mutation.Kind) LanceVersion {
	return Features{}.need(AncientLance, m, t).since
}

// NeedsOldTextFormat reports whether the version lacks the default format of full-text indexes.
func (v LanceVersion) NeedsOldTextFormat() bool { return v.Before(newTextFormatSince) }
