package rule

import (
	"fmt"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// Scope is the pattern of the tables to which a token is limited, written as a rule's. The empty one has all tables.
type Scope string

// ParseScope checks a pattern, and returns it as the journal spells it.
func ParseScope(pattern string) (Scope, *refuse.Refusal) {
	if pattern == "" {
		return "", nil
	}
	r, refusal := Check(Rule{Tables: pattern})
	return Scope(r.Tables), refusal
}

// Has reports whether a table's name is in the scope.
func (s Scope) Has(table string) bool { return s == "" || (&Rule{Tables: string(s)}).Fits(table) }

// HasCatalog reports whether the scope can have tables of a catalog.
func (s Scope) HasCatalog(name string) bool { return s == "" || strings.HasPrefix(string(s), name+"/") }

// Meets reports whether the rule for a pattern may apply to a table in the scope.
func (s Scope) Meets(pattern string) bool {
	switch r := (&Rule{Tables: pattern}); {
	case s == "":
		return true
	case !r.Pattern():
		return s.Has(pattern)
	case !(&Rule{Tables: string(s)}).Pattern():
		return r.Fits(string(s))
	}
	return MayShareTables(string(s), pattern)
}

// Excludes refuses a table outside of the scope. It does not tell whether there is such a table.
func (s Scope) Excludes(table string) *refuse.Refusal {
	return refuse.With(refuse.CodePermission,
		fmt.Sprintf("this token is limited to the tables %s, and %+q is none of them; nothing was changed", s, safetext.Clipped(table)),
		"use a token for that table")
}
