package predicate

import (
	"regexp"
	"strings"
)

var (
	connective = regexp.MustCompile(` (AND|OR) `)

	// physicalTerm matches a term up to its first column: brackets and negations, functions, and the name.
	physicalTerm = regexp.MustCompile(`^((?:\(|NOT |Use )*)((?:\w+\(+)*)(?:CASE (?:WHEN )?)?([^@(),=<>'"\n]+)@\d+($|[ ,)])`)

	physicalOperator = regexp.MustCompile(`^ (=|<=?|>=?|IN|LIKE|IS NULL|IS NOT DISTINCT FROM)( |\)*$)`)
)

// Physical is Conditions for DataFusion's display of a physical expression: `tenant@0 = t1`. It quotes no value, so that `bob@1` may be a
// column or an address. Only the first column of each term is taken for one.
func Physical(filter string) []Condition {
	filter = filter[:min(len(filter), maxText)]
	var sql strings.Builder
	start := 0
	joints := connective.FindAllStringIndex(filter, -1)
	for i, joint := range joints {
		end := len(filter)
		if i+1 < len(joints) {
			end = joints[i+1][0]
		}
		if physicalTerm.MatchString(filter[joint[1]:end]) {
			sql.WriteString(termAsSQL(filter[start:joint[0]]))
			sql.WriteString(filter[joint[0]:joint[1]])
			start = joint[1]
		}
	}
	sql.WriteString(termAsSQL(filter[start:]))
	return fromSQL(sql.String())
}

// termAsSQL rewrites one term, with the brackets that it opens and closes.
func termAsSQL(text string) string {
	match := physicalTerm.FindStringSubmatch(text)
	if match == nil {
		return "TRUE"
	}
	opening := strings.ReplaceAll(match[1], "Use ", "")
	calls := match[2]
	path := backticked(match[3])
	rest := text[len(match[0])-len(match[4]):]
	for strings.HasSuffix(calls, "get_field(") && strings.HasPrefix(rest, ", ") {
		calls = strings.TrimSuffix(calls, "get_field(")
		var keys string
		keys, rest, _ = strings.Cut(rest[2:], ")")
		for key := range strings.SplitSeq(keys[:min(len(keys), maxPath)], ", ") {
			path += "." + backticked(key)
		}
	}

	trailing := len(rest) - len(strings.TrimRight(rest, ")"))
	unmatched := strings.Count(rest, ")") - strings.Count(rest, "(") - strings.Count(calls, "(")
	closed := max(0, min(trailing, unmatched))
	return opening + comparisonAsSQL(calls, path, rest[:len(rest)-closed]) + strings.Repeat(")", closed)
}

// comparisonAsSQL rewrites a comparison from the functions before its column and the text after it.
func comparisonAsSQL(calls, path, rest string) string {
	operator := physicalOperator.FindStringSubmatch(rest)
	switch {
	case calls == "" && rest == "":
		return path
	case calls == "" && operator != nil && operator[1] == "LIKE":
		return path + " LIKE '" + strings.ReplaceAll(rest[len(operator[0]):], "'", "''") + "'"
	case calls == "" && operator != nil && operator[1] == "IS NULL":
		return path + " IS NULL"
	case calls == "" && operator != nil:
		return path + " " + operator[1] + " 0"
	case strings.Count(calls, "(") == 1 && strings.HasSuffix(rest, ")"):
		return calls + path + ", 0)"
	}
	return path + " != 0"
}
