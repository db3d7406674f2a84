package predicate

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// indexLeaf matches a comparison up to the end of its column: operators, a function, and the path.
	indexLeaf = regexp.MustCompile("^((?:(?:AND|OR|NOT)\\()*)(\\[?)(\\w+\\()?((?:`[^`\n]+`|[^`(),=<>'\"\\[\\]\n])+?)(,| (?:=|[<>]=?|IN|IS|LIKE) )")

	// namedEnd matches the end of a comparison in brackets: `]@id_idx(BTree)`, and the operators that it closes.
	namedEnd = regexp.MustCompile(`\]@([^\[\](),\n]+)(?:\(\w+\))?(\)*)(,|$)`)

	// bareEnd is the same for older releases of Lance, which print no brackets and name no index.
	bareEnd = regexp.MustCompile(`()(\)*)(,|$)`)
)

// IndexQuery reads the part of a filter that scalar indexes answer, as Lance prints it: `AND([id = a]@id_idx(BTree),NOT([n > 1]@n_idx(BTree)))`.
// It returns the conditions and the names of the indexes, both sorted.
func IndexQuery(query string) ([]Condition, []string) {
	query = query[:min(len(query), maxText)]
	var found []Condition
	var names []string
	var open []string // the operators around the next comparison
	for {
		leaf := matchLeaf(query)
		if leaf == nil {
			break
		}
		open = append(open, strings.FieldsFunc(leaf[1], func(r rune) bool { return r == '(' })...)
		if len(open) > maxDepth {
			break
		}
		end := leafEnd(query[len(leaf[0]):], leaf[2] != "", len(open) > 0)
		operator := leafOperator(leaf)
		if slices.Contains(open, "NOT") {
			operator = Other
		}
		found = append(found, Condition{Column: plainPath(leaf[4]), Operator: operator})
		if end.index != "" {
			names = append(names, end.index)
		}
		open = open[:len(open)-min(len(open), end.closed)]
		query = end.rest
	}
	slices.Sort(names)
	return Sorted(found), slices.Compact(names)
}

func matchLeaf(text string) []string {
	leaf := indexLeaf.FindStringSubmatch(text[:min(len(text), 4*maxDepth+maxPath)])
	if leaf == nil || (leaf[3] != "") != (leaf[5] == ",") {
		return nil
	}
	return leaf
}

type ending struct {
	index  string
	closed int
	rest   string
}

// leafEnd skips the value of a comparison. The value is not quoted, so it ends only where the query ends or another comparison begins.
func leafEnd(text string, named, nested bool) ending {
	pattern := bareEnd
	if named {
		pattern = namedEnd
	}
	for {
		at := pattern.FindStringSubmatchIndex(text)
		if at == nil {
			return ending{}
		}
		rest := text[at[1]:]
		if rest == "" || nested && !isListed(rest) && matchLeaf(rest) != nil {
			return ending{index: text[at[2]:at[3]], closed: at[5] - at[4], rest: rest}
		}
		text = rest
	}
}

// isListed reports whether text is the rest of a list of values, or follows a comma in prose.
func isListed(text string) bool {
	next := strings.IndexAny(text, ", (")
	return next <= 0 || text[next] == ','
}

func leafOperator(leaf []string) Operator {
	if leaf[3] != "" {
		return functions[strings.TrimSuffix(leaf[3], "(")].orOther()
	}
	switch word := strings.TrimSpace(leaf[5]); word {
	case "IN", "IS":
		return Equals
	case "LIKE":
		return Prefix
	default:
		return symbols[word]
	}
}

var quotedPart = regexp.MustCompile("`[^`]+`")

// plainPath removes the quotes that a path does not need.
func plainPath(path string) string {
	return quotedPart.ReplaceAllStringFunc(path, func(part string) string { return pathPart(strings.Trim(part, "`")) })
}
