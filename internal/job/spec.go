package job

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/estimate"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/settings"
)

// Properties returns the parameters that the job names.
func (s *Spec) Properties() map[string]string { return indextype.DecodeProperties(s.PropertiesJSON) }

// Define sets the index that indextype.Choose has returned for a request with the given properties.
func (s *Spec) Define(kind indextype.Type, properties string, given map[string]string, c indextype.Column, set settings.Settings) *refuse.Refusal {
	x, refusal := indextype.Define(indextype.Definition{Type: kind, Properties: properties}, s.Mutation, given, c, set)
	s.IndexType = x.Type
	s.Column = c.Name
	s.PropertiesJSON = x.Properties
	s.Extended = x.Extended
	return refusal
}

// Inherited returns the properties that a REPLACE leaves to the old index: those that neither the request nor the manifest
// says. The worker takes them from there.
func (s *Spec) Inherited() (names []string) {
	if s.Mutation != mutation.Replace || s.PropertiesJSON == "" {
		return nil
	}
	names = []string{indextype.TypeProperty}
	d, _ := indextype.Find(string(s.IndexType))
	for _, p := range d.Params {
		if !p.Optional {
			names = append(names, p.Name)
		}
	}
	named := s.Properties()
	return slices.DeleteFunc(names, func(name string) bool { return named[name] != "" })
}

// The protocols that workers announce. A new one says what a worker must be able to do before it gets some kind of job.
const (
	// OldestProtocol is that of release 0.8.0. A leader refuses a worker that announces less.
	OldestProtocol = 6
	// WorkerProtocol is that of this build.
	WorkerProtocol = 6
)

// CheckGoalFits refuses a recall target or filter columns for an index that is exact.
func CheckGoalFits(spec Spec) *refuse.Refusal {
	if len(spec.Goal.Filters) > 0 && spec.Mutation.Builds() && !spec.IndexType.IsVector() {
		return refuse.With(refuse.CodeInvalid, fmt.Sprintf("filter columns go with vector indexes only, and column %+q gets none", safetext.Clipped(spec.Column)),
			"leave them out: other indexes are exact under any filter")
	}
	if spec.Goal.Recall != 0 && !spec.IndexType.IsVector() {
		return refuse.With(refuse.CodeInvalid, fmt.Sprintf("a recall target goes with vector indexes only, and column %+q gets none", safetext.Clipped(spec.Column)),
			"leave it out: other indexes are exact")
	}
	return nil
}

// Features returns those of the job's column and properties.
func (s *Spec) Features(snapshot Snapshot) readers.Features {
	return readers.IndexFeatures(snapshot.column(), s.Properties())
}

// column reads the type in the contract, if there is one.
func (s Snapshot) column() (c indextype.Column) {
	var contract struct {
		Fields []struct {
			Type    string `json:"nt"`
			Element string `json:"vet"`
		} `json:"flds"`
	}
	if json.Unmarshal([]byte(s.SchemaContract), &contract) == nil && len(contract.Fields) == 1 {
		c.Type = contract.Fields[0].Type
		if contract.Fields[0].Element != "" {
			c.Type += " of " + contract.Fields[0].Element
		}
	}
	return c
}

// UnreadableTypes returns the types of the indexes that a job must not write, and which Lance each needs.
func (s *Spec) UnreadableTypes(snapshot Snapshot) map[string]string {
	return s.Judged(snapshot).UnreadableTypes(s.OldestReader, s.Mutation)
}

// Erases reports whether the job is a part of an erasure of either kind: of removed values, or of chosen rows.
func (s *Spec) Erases() bool { return s.Erase || s.Mutation.ChoosesRows() }

// ByName reports whether a person has asked for a build, an optimize or a compaction, and no rule. A deadline for
// erasure counts as that: the application would have to do the same work itself.
func (s *Spec) ByName() bool {
	return s.Erases() || s.Origin.Rule == "" && (s.Mutation.Builds() || s.Mutation == mutation.Optimize || s.Mutation == mutation.Compact)
}

// Judged returns the features by which the job is refused for an old reader.
func (s *Spec) Judged(snapshot Snapshot) readers.Features {
	have := s.Features(snapshot)
	if s.ByName() {
		have = append(have, readers.ByName)
	}
	if s.Goal.Choose || s.GuardsKeys {
		have = append(have, readers.Chosen)
	}
	return have
}

// NeedsOldTextFormat reports whether the job builds a full-text index for a reader that lacks the default format.
func (s *Spec) NeedsOldTextFormat() bool {
	return s.IndexType == indextype.Inverted && s.OldestReader.NeedsOldTextFormat()
}

// Estimate estimates the job's build on a column, or returns nil if its rows are not known.
func (s *Spec) Estimate(c indextype.Column, setting estimate.Setting) *estimate.Estimate {
	return estimate.Of(estimate.Build{
		Setting: setting, Mutation: s.Mutation, Type: s.IndexType, Properties: s.Properties(), Goal: s.Goal, OldestReader: s.OldestReader,
	}, c)
}
