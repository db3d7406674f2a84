package job

import (
	"encoding/json"
	"slices"
)

// A REPLACE leaves out of its properties what neither the request nor the manifest says. The worker takes that from the
// old index.

// TypeProperty repeats the index type among the properties. Where it is left out, Spec.IndexType is only a guess.
const TypeProperty = "index_type"

// Properties returns the parameters that the job names.
func (s *Spec) Properties() (named map[string]string) {
	_ = json.Unmarshal([]byte(s.PropertiesJSON), &named) // a type without parameters has none
	return named
}

// Inherited returns the properties that the job leaves to the old index.
func (s *Spec) Inherited() (names []string) {
	if s.Mutation != MutationReplace || s.PropertiesJSON == "" {
		return nil
	}
	names = []string{TypeProperty}
	d, _ := findIndexType(string(s.IndexType))
	for _, p := range d.Params {
		if !p.Optional {
			names = append(names, p.Name)
		}
	}
	named := s.Properties()
	return slices.DeleteFunc(names, func(name string) bool { return named[name] != "" })
}

// WorkerProtocol is what the workers of this build announce. Those that announce none ignore the oldest reader and
// the goal, and inherit no parameters.
const WorkerProtocol = 2

// NeedsProtocol reports whether a worker that announces no protocol could harm the table with this job, or miss its goal.
func (s *Spec) NeedsProtocol() bool {
	rewrites := s.Mutation == MutationOptimize || s.Mutation == MutationCompact
	return s.Extended || s.Goal.Binding() || s.needsChoice() || s.NeedsOldTextFormat() ||
		s.KeepSince != 0 || rewrites && s.OldestReader.Before(IndexIVFRQ.since(s.Mutation)) ||
		slices.ContainsFunc(s.Inherited(), func(name string) bool { return name != "num_partitions" })
}

// CheckProtocol refuses such a job while an older master could lead, which would send it to any worker.
func (s *Spec) CheckProtocol(level int32) *Refusal {
	if level < 2 && s.NeedsProtocol() {
		return aboveLevel("doing this job without harm to the table's indexes", 2, level)
	}
	return nil
}
