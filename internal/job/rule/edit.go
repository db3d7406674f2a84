package rule

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// NeverMode says what a given list of forbidden work does to the list that the rule has. An empty one always clears it.
type NeverMode string

// The modes of never.
const (
	NeverAddToInherited NeverMode = "add_to_inherited" // it adds to the list of a new rule, and replaces that of a stored one
	NeverAdd            NeverMode = "add"
	NeverReplace        NeverMode = "replace"
)

// Edit is a partial rule: the fields that somebody gave, and how they are to be merged. In JSON, a field that is left out
// stays as it is, and one that is null or has its zero value returns to the default.
type Edit struct { //nolint:recvcheck // MarshalJSON must also work on a value
	Rule
	// Reset names the fields that return to the default.
	Reset []string `json:"-"`

	Columns []string  `json:"index_columns,omitzero" doc:"in place of indexes: COLUMN or COLUMN:TYPE; what the rule already says of such an index stays"`
	Vectors IndexGoal `json:"vector_indexes,omitzero" doc:"for each vector index of the rule; a rule for one table without any begins to ask for the table's"`
	Unlearn []string  `json:"unlearn,omitzero" doc:"columns to take out of what this rule and the narrower ones have learned, also as filters"`

	Replace         bool          `json:"replace,omitzero" doc:"the given fields are the whole rule: nothing stays, and nothing is inherited"`
	CopyOf          string        `json:"copy_of,omitzero" doc:"a new rule starts as a copy of the rule with this pattern, and inherits nothing"`
	NeverMode       NeverMode     `json:"never_mode,omitzero" enum:"add_to_inherited,add,replace" doc:"what never does to the rule's list; default: add_to_inherited, which replaces the list of a stored rule"`
	ProtectNarrower bool          `json:"protect_narrower,omitzero" doc:"narrower rules get the given protections, too, but keep their own keep_versions, hours and fresh_handles, and one without a retention gets none"`
	IfUpdatedAt     *times.Millis `json:"if_updated_at,omitzero" doc:"refuse to change a rule that was last changed at another time; empty: one that exists"`
}

// Set gives a field, as text. Empty text returns it to the default.
func (e *Edit) Set(f Field, text string) error {
	err := f.Parse(&e.Rule, text)
	if f.IsDefault(&e.Rule) {
		e.Reset = append(e.Reset, f.Name)
	}
	return err
}

func (e *Edit) gives(f Field) bool { return !f.IsDefault(&e.Rule) || slices.Contains(e.Reset, f.Name) }

// settle says whether the edit's result is implied, and what becomes of the learned uses. earlier is that of an earlier edit, or nil.
func (e *Edit) settle(r, earlier *Rule) {
	r.written(e.Learned != nil || slices.Contains(e.Reset, "learned") || earlier != nil && earlier.Learned != nil)
	if e.Replace && e.IsIntactCopy() {
		r.Implied = e.Implied
	}
}

// isStale reports whether the edit was made for another state of the rule. Nobody has written an implied one, so nothing is lost there.
func (e *Edit) isStale(next, old *Rule) bool {
	return e.IfUpdatedAt != nil && *e.IfUpdatedAt != next.UpdatedAt && next.Changes(old) && !old.IsImplied()
}

// StoredPattern is the pattern of the rule that the edit makes or changes.
func (e *Edit) StoredPattern() string { return strings.TrimSuffix(e.Tables, uri.DatasetSuffix) }

// plainEdit is Edit without its JSON methods.
type plainEdit Edit

// MarshalJSON writes null for the fields that return to the default.
func (e Edit) MarshalJSON() ([]byte, error) {
	data, err := json.Marshal(plainEdit(e))
	if err != nil {
		return nil, err
	}
	var keys map[string]json.RawMessage
	if err := json.Unmarshal(data, &keys); err != nil {
		return nil, err
	}
	for _, name := range e.Reset {
		keys[name] = nil
	}
	return json.Marshal(keys)
}

// UnmarshalJSON tells a field that is given as its default from one that is left out.
func (e *Edit) UnmarshalJSON(data []byte) error {
	var keys map[string]json.RawMessage
	if err := json.Unmarshal(data, &keys); err != nil {
		return err
	}
	if err := json.Unmarshal(data, (*plainEdit)(e)); err != nil {
		return err
	}
	given := slices.Sorted(maps.Keys(keys))
	for _, f := range fields {
		if slices.ContainsFunc(given, f.hasKey) && !e.gives(f) {
			e.Reset = append(e.Reset, f.Name)
		}
	}
	return nil
}
