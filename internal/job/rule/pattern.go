package rule

import (
	"cmp"
	"path"
	"regexp"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// stars make a name a pattern.
const stars = `*?[\`

// Pattern reports whether the rule is for all tables that fit, and not for one.
func (r *Rule) Pattern() bool { return strings.ContainsAny(r.Tables, stars) }

// Fits reports whether the rule's pattern fits a table's name.
func (r *Rule) Fits(name string) bool {
	return matches(strings.Split(r.Tables, "/"), strings.Split(name, "/"))
}

// For returns the rule that counts for a table, or nil. The most specific pattern wins: a name before a pattern,
// then the one with more text before its first star, then one for a single folder.
func For(rules []*Rule, name string) *Rule {
	var best *Rule
	for _, r := range rules {
		if r.Fits(name) && (best == nil || MoreSpecific(r.Tables, best.Tables)) {
			best = r
		}
	}
	return best
}

// MoreSpecific reports whether pattern a wins against pattern b where both fit.
func MoreSpecific(a, b string) bool {
	literal := func(pattern string) int {
		if i := strings.IndexAny(pattern, stars); i >= 0 {
			return i
		}
		return safetext.MaxName + 1
	}
	folders := func(pattern string) int { return strings.Count(pattern, "**") }
	return cmp.Or(cmp.Compare(literal(a), literal(b)), cmp.Compare(folders(b), folders(a)), cmp.Compare(len(a), len(b)), cmp.Compare(b, a)) > 0
}

// MayShareTables reports whether a table could fit two patterns, judging by what they begin with.
func MayShareTables(a, b string) bool {
	stem := func(pattern string) string {
		if i := strings.IndexAny(pattern, stars); i >= 0 {
			return pattern[:i]
		}
		return pattern + "\x00"
	}
	return strings.HasPrefix(stem(a), stem(b)) || strings.HasPrefix(stem(b), stem(a))
}

func matches(pattern, name []string) bool {
	switch {
	case len(pattern) == 0:
		return len(name) == 0
	case pattern[0] == "**" && len(pattern) > 1 && matches(pattern[1:], name):
		return true
	case len(name) == 0:
		return false
	case pattern[0] == "**":
		return len(pattern) == 1 || matches(pattern, name[1:])
	}
	same, err := path.Match(pattern[0], name[0])
	return (err == nil && same || pattern[0] == name[0]) && matches(pattern[1:], name[1:])
}

// noName reports whether a part of a pattern fits no name, or could only lead elsewhere.
func noName(part string) bool {
	_, malformed := path.Match(part, "")
	return malformed != nil || part == "" || part == "." || part == ".."
}

// OnlyTable is the pattern of a rule for one table, and no other that its name would fit as a pattern.
func OnlyTable(table string) string {
	var pattern strings.Builder
	for i, c := range []byte(table) {
		if strings.IndexByte(stars, c) >= 0 || i == len(table)-1 && strings.HasSuffix(table, uri.DatasetSuffix) { // or it is cut off
			pattern.WriteByte('\\')
		}
		pattern.WriteByte(c)
	}
	return pattern.String()
}

// Table returns the name of the only table that the rule can fit, or nothing.
func (r *Rule) Table() string {
	switch {
	case !r.Pattern():
		return r.Tables
	case !strings.Contains(r.Tables, `\`):
		return ""
	}
	if name := escaped.ReplaceAllString(r.Tables, "$1"); OnlyTable(name) == r.Tables {
		return name
	}
	return ""
}

// Spelled returns the table of a pattern, or else the folder before its first wildcard.
func Spelled(pattern string) string {
	parts := strings.Split(pattern, "/")
	for i, part := range parts {
		if parts[i] = escaped.ReplaceAllString(part, "$1"); strings.ContainsAny(escaped.ReplaceAllString(part, ""), stars) {
			return strings.Join(parts[:i], "/")
		}
	}
	return strings.Join(parts, "/")
}

var escaped = regexp.MustCompile(`\\(.)`)

// In returns the patterns of the rules that are about a catalog's tables.
func In(v interface{ Rules() []*Rule }, catalog string) (patterns []string) {
	for _, r := range v.Rules() {
		if strings.HasPrefix(r.Tables, catalog+"/") {
			patterns = append(patterns, r.Tables)
		}
	}
	return patterns
}
