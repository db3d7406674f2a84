// Package predicate reduces a filter to its shape: which columns it compares, and how. It keeps no value.
package predicate

// Operator says how a filter compares a column, as far as that decides which index can answer it.
type Operator string

// The operators. Rules store them, so their spelling stays.
const (
	Equals   Operator = "equals"   // =, IN, IS NULL, and a boolean column by itself
	Range    Operator = "range"    // <, <=, >, >= and BETWEEN
	Prefix   Operator = "prefix"   // LIKE 'abc%' and starts_with
	Contains Operator = "contains" // LIKE '%abc%' and contains
	Labels   Operator = "labels"   // array_has, array_has_any and array_has_all
	Other    Operator = "other"    // no index helps: a negation, a function of the column, or an OR with such a term
)

// Operators returns all of them.
func Operators() []Operator { return []Operator{Equals, Range, Prefix, Contains, Labels, Other} }

// Condition is one comparison in a filter.
type Condition struct {
	Column   string   `cbor:"1,keyasint" json:"column"`
	Operator Operator `cbor:"2,keyasint" json:"operator"`
}
