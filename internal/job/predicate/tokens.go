package predicate

import (
	"regexp"
	"slices"
	"strings"
)

// maxDepth is how deep brackets may nest. What lies deeper counts as cut off.
const maxDepth = 500

type kind int

const (
	syntax kind = iota // a keyword in upper case, or a symbol
	column
	value
	group // brackets
	call  // a function by its name in lower case, or a CASE
)

type token struct {
	kind  kind
	text  string
	inner []token
}

func (t token) is(text string) bool { return t.kind == syntax && t.text == text }

func (t token) syntax() string {
	if t.kind != syntax {
		return ""
	}
	return t.text
}

var keywords = strings.Fields(`AND OR NOT IN IS NULL TRUE FALSE LIKE ILIKE RLIKE SIMILAR BETWEEN ESCAPE DISTINCT FROM AS CASE WHEN THEN ELSE
	CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP`)

var (
	sqlWord     = regexp.MustCompile(`^[\pL\pN\pM_$]+`)
	sqlSymbol   = regexp.MustCompile(`(?s)^(<=>|<=|>=|<>|!=|==|::|.)`)
	logicalWord = regexp.MustCompile(`^[^\s()\[\],]*[\pL\pN_][^\s()\[\],]*`)
)

// lexer reads SQL, or the logical display, which quotes no column and escapes no value.
type lexer struct {
	rest    string
	logical bool
}

func tokenize(text string, logical bool) []token {
	l := lexer{rest: text[:min(len(text), maxText)], logical: logical}
	return l.until("", 0)
}

// until reads tokens up to a closing bracket or keyword.
func (l *lexer) until(closer string, depth int) []token {
	if depth > maxDepth {
		l.rest = ""
	}
	var tokens []token
	for l.skipBlanks(); l.rest != ""; l.skipBlanks() {
		t := l.next(depth)
		if closer != "" && t.is(closer) || closer == "END" && t.kind == column && strings.EqualFold(t.text, closer) {
			break
		}
		tokens = l.add(tokens, t)
	}
	return tokens
}

func (l *lexer) skipBlanks() {
	for {
		l.rest = strings.TrimLeft(l.rest, " \t\r\n")
		switch {
		case strings.HasPrefix(l.rest, "--"):
			_, l.rest, _ = strings.Cut(l.rest, "\n")
		case strings.HasPrefix(l.rest, "/*"):
			_, l.rest, _ = strings.Cut(l.rest, "*/")
		default:
			return
		}
	}
}

func (l *lexer) take(n int) string {
	taken := l.rest[:n]
	l.rest = l.rest[n:]
	return taken
}

func (l *lexer) next(depth int) token {
	switch l.rest[0] {
	case '\'', '"': // Lance takes double quotes for a string, too.
		return token{kind: value, text: l.quoted()}
	case '`':
		return token{kind: column, text: pathPart(l.quoted())}
	case '(':
		l.take(1)
		return token{kind: group, inner: l.until(")", depth+1)}
	case '[':
		l.take(1)
		return token{kind: group, text: "[", inner: l.until("]", depth+1)}
	case ',', ')', ']':
		return token{text: l.take(1)}
	}
	pattern := sqlWord
	if l.logical {
		pattern = logicalWord
	}
	word := pattern.FindString(l.window())
	if word == "" {
		return token{text: l.take(len(sqlSymbol.FindString(l.window())))}
	}
	return l.word(l.take(len(word)), depth)
}

// window bounds the work of a pattern. No name is longer.
func (l *lexer) window() string { return l.rest[:min(len(l.rest), 256)] }

func (l *lexer) word(word string, depth int) token {
	keyword := word
	if !l.logical {
		keyword = strings.ToUpper(word)
	}
	switch {
	case keyword == "CASE":
		return token{kind: call, text: "case", inner: l.until("END", depth+1)}
	case slices.Contains(keywords, keyword):
		return token{text: keyword}
	case l.logical && strings.HasPrefix(l.rest, "(") && typedLiteral.MatchString(word+"("):
		return token{kind: value, text: l.literal()}
	case !l.logical && word[0] >= '0' && word[0] <= '9':
		return token{kind: value}
	case strings.HasPrefix(strings.TrimLeft(l.window(), " "), "("):
		_, l.rest, _ = strings.Cut(l.rest, "(")
		return function(strings.ToLower(word), l.until(")", depth+1))
	}
	return token{kind: column, text: word}
}

// function returns a call, or the nested column that get_field names.
func function(name string, arguments []token) token {
	if name != "get_field" || len(arguments) < 3 || arguments[0].kind != column {
		return token{kind: call, text: name, inner: arguments}
	}
	path := []string{arguments[0].text}
	for _, argument := range arguments {
		if argument.kind == value {
			path = append(path, pathPart(argument.text))
		}
	}
	return token{kind: column, text: strings.Join(path, ".")}
}

// quoted reads up to the closing quote. A doubled quote stands for itself.
func (l *lexer) quoted() string {
	quote := l.take(1)
	var text strings.Builder
	for {
		part, rest, _ := strings.Cut(l.rest, quote)
		text.WriteString(part)
		l.rest = rest
		if !strings.HasPrefix(rest, quote) {
			return text.String()
		}
		text.WriteString(l.take(1))
	}
}

// pathPart quotes a field's name where Lance would take it for a path.
func pathPart(name string) string {
	if strings.ContainsAny(name, ".`") {
		return backticked(name)
	}
	return name
}

func backticked(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

// maxPath bounds a column's path, and the work of joining it.
const maxPath = 1024

// maxList is how many values of a list are kept. They say nothing new, and a list may have a million.
const maxList = 32

// add appends a token. It joins the parts of a name, and takes words for values where no column can stand.
func (l *lexer) add(tokens []token, t token) []token {
	if t.kind == column && t.text == "" {
		t.kind = value
	}
	n := len(tokens)
	if n == 0 {
		return append(tokens, t)
	}
	last := &tokens[n-1]
	isName := last.kind == column && len(last.text) < maxPath
	switch {
	case n > maxList && t.kind == value && follows(tokens, value, ","):
		return tokens[:n-1]
	case t.kind == column && follows(tokens, column, ".") && len(tokens[n-2].text) < maxPath:
		tokens[n-2].text += "." + t.text
		return tokens[:n-1]
	case isName && t.kind == column && l.logical:
		last.text += " " + t.text
		return tokens
	case isNoColumn(t, *last):
		t = token{kind: value}
	case isName && isIntroducedBy(t, last.text):
		tokens = tokens[:n-1]
	case isName && isSubscript(t):
		last.text += "." + pathPart(t.inner[0].text)
		return tokens
	}
	return append(tokens, t)
}

// follows reports whether tokens end with one of a kind and a symbol.
func follows(tokens []token, before kind, symbol string) bool {
	n := len(tokens)
	return n > 1 && tokens[n-2].kind == before && tokens[n-1].is(symbol)
}

// isNoColumn recognizes a unit, a type, or the rest of a string whose quote was not escaped.
func isNoColumn(t, last token) bool {
	return t.kind == column && (last.kind == value || last.is("AS") || last.is("::") || last.is(".")) || t.kind == call && last.is("AS")
}

// isIntroducedBy reports whether the word before t is syntax: timestamp '2020-01-01', extract(year FROM day), ARRAY['a'].
func isIntroducedBy(t token, word string) bool {
	return t.kind == value || t.is("FROM") || t.kind == group && strings.EqualFold(word, "ARRAY")
}

// isSubscript recognizes the brackets of meta['source'].
func isSubscript(t token) bool {
	return t.kind == group && t.text == "[" && len(t.inner) == 1 && t.inner[0].kind == value && t.inner[0].text != ""
}
