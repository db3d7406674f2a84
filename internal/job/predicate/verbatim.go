package predicate

import (
	"regexp"
	"slices"
	"strings"
)

var (
	verbatimTerm = regexp.MustCompile(`^(.{1,128}?) (=|[<>]=?|IN|BETWEEN|IS|!=|NOT|I?LIKE) `)
	plainName    = regexp.MustCompile(`^[a-z_][\w.]*$`)
	quotedValue  = regexp.MustCompile(`(?s)\(".*?("\)|$)`)
)

// Verbatim returns the comparisons in the logical display whose left side Logical does not read as one column, although it may be a
// name such as `price (usd)`. Only a table's schema can tell.
func Verbatim(filter string) (found []Condition) {
	const most = 4096 // bytes
	filter = quotedValue.ReplaceAllString(filter[:min(len(filter), most)], "()")
	for _, text := range connective.Split(filter, -1) {
		term := verbatimTerm.FindStringSubmatch(text)
		if term == nil || typedLiteral.MatchString(term[1]) {
			continue
		}
		name := term[1]
		for name[0] == '(' && len(name) > 1 && strings.Count(name, "(") > strings.Count(name, ")") {
			name = name[1:]
		}
		if !IsPlain(name) {
			found = append(found, Condition{Column: backticked(name), Operator: verbatimOperators[term[2]].orOther()})
		}
	}
	return found
}

var verbatimOperators = map[string]Operator{"=": Equals, "IN": Equals, "<": Range, "<=": Range, ">": Range, ">=": Range, "BETWEEN": Range}

// IsPlain reports whether Logical reads a column's name as it is.
func IsPlain(name string) bool {
	return plainName.MatchString(name) || slices.Equal(Logical(name+" = Int64(1)"), []Condition{{Column: name, Operator: Equals}})
}
