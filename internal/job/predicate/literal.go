package predicate

import (
	"regexp"
	"strings"
)

// typedLiteral matches the start of a value in the logical display.
var typedLiteral = regexp.MustCompile(
	`\b(Large|FixedSize)?(Utf8|Binary|List|U?Int\d|Float\d|Boolean|Decimal\d|Date\d|Time\d|Dictionary|Struct|Map|(Timestamp|Duration|Interval)[A-Z])\w*\(`)

// afterLiteral matches what can follow a value.
var afterLiteral = regexp.MustCompile(
	`^[)\]]*($|, [A-Z]\w*\(|, NULL| (AND|OR|IS|IN|NOT|I?LIKE|ESCAPE|AS|WHEN|THEN|ELSE|FieldMetadata|[!<>=|~*]+) | END\b)`)

// literal reads the brackets of a typed value, and returns the text of a string.
func (l *lexer) literal() string {
	text := ""
	for depth := 0; l.rest != ""; {
		switch {
		case strings.HasPrefix(l.rest, `("`):
			text = l.unescaped(`")`)
		case strings.HasPrefix(l.rest, `([`):
			l.unescaped(`])`)
		case strings.HasPrefix(l.rest, `({`):
			l.unescaped(`})`)
		default:
			bracket := l.take(1)
			depth += strings.Count(bracket, "(") - strings.Count(bracket, ")")
		}
		if depth == 0 {
			break
		}
	}
	if strings.HasPrefix(l.rest, " FieldMetadata {") {
		_, l.rest, _ = strings.Cut(l.rest, "} }")
	}
	return text
}

// unescaped reads a value that may contain its own closer. It ends where the expression can go on.
func (l *lexer) unescaped(closer string) string {
	l.take(len(closer))
	all := l.rest
	for {
		_, rest, found := strings.Cut(l.rest, closer)
		l.rest = rest
		if !found {
			return all
		}
		if afterLiteral.MatchString(l.window()) {
			return all[:len(all)-len(rest)-len(closer)]
		}
	}
}
