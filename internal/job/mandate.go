package job

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/rule"
)

// MandateLevel is the first feature level with mandates and permits.
const MandateLevel int32 = 6

// MaxOtherNames bounds Mandate.OtherNames.
const MaxOtherNames = 16

// Mandate is what a job has relied on when it was planned. Only a job that keeps to its table's rule has one: that of a
// rule, of a reclaim, of the role maintain, or with HeedRules. [Rulebook.Forbids] compares it with the rule in force.
type Mandate struct {
	// Rule has the indexes of the job's own column only. It is zero if the table had no rule.
	Rule rule.Rule `cbor:"1,keyasint,omitzero"`
	// AnyHour lets the job begin outside of that rule's hours.
	AnyHour bool `cbor:"2,keyasint,omitzero"`
	// AutoCleanup says that any commit can set off the table's own cleanup.
	AutoCleanup bool `cbor:"3,keyasint,omitzero"`
	// OtherNames and UncertainName are the arguments of [Unprotected].
	OtherNames    []string `cbor:"4,keyasint,omitzero" max:"8192"`
	UncertainName bool     `cbor:"5,keyasint,omitzero"`
}

// Excerpt returns a rule, which may be nil, without what it says of other indexes than the one that the job builds.
func (r *Record) Excerpt(whole *rule.Rule) rule.Rule {
	if whole == nil {
		return rule.Rule{}
	}
	part := *whole
	part.Indexes, part.Learned = nil, nil
	if !r.Spec.Mutation.Builds() {
		return part
	}
	column := rule.Use{Column: r.Spec.Column}
	for _, x := range whole.Indexes {
		if column.IsOf(x.Column) {
			part.Indexes = append(part.Indexes, x)
		}
	}
	if i := slices.IndexFunc(part.Indexes, func(x rule.Index) bool { return x.IndexName() == r.Target.IndexName }); i >= 0 {
		part.Indexes = part.Indexes[i : i+1]
	}
	if use := whole.UseOf(r.Spec.Column); use.Column != "" {
		part.Learned = []rule.Use{use}
	}
	return part
}

// OfRule reports whether a rule has ordered the job, or the one that it retries.
func (s *Spec) OfRule() bool { return s.Origin.Rule != "" }
