package cli

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// quotedName is one in the quotes of a shell or of Go.
const quotedName = `\$'(?:[^'\\]|\\.)*'|'[^']*'(?:\\''[^']*')*|"(?:[^"\\]|\\.)*"`

var (
	quoted = regexp.MustCompile(quotedName)
	// spacedWord is a word with the spaces before it. A quoted name is one word.
	spacedWord = regexp.MustCompile(` *(?:` + quotedName + `|[^ ])[^ ]*`)
	// commandEnd is where the prose goes on. A comma alone may be part of a name.
	commandEnd = regexp.MustCompile(`^(;|, (and|or|then)) `)
	// firstColumn is what stands before the text in a line of a card.
	firstColumn = regexp.MustCompile(`^ +\S.*?  +`)
)

// clauses splits a message at the semicolons outside of quotes and parentheses.
func clauses(message string) []string {
	list := []string{""}
	depth := 0
	for _, word := range spacedWord.FindAllString(message, -1) {
		bare := quoted.ReplaceAllString(word, "")
		depth = max(depth+strings.Count(bare, "(")-strings.Count(bare, ")"), 0)
		last := &list[len(list)-1]
		*last = strings.TrimLeft(*last+word, " ")
		if clause, ends := strings.CutSuffix(*last, ";"); ends && depth == 0 {
			*last = clause
			list = append(list, "")
		}
	}
	return list
}

// cutCommand finds the first command in a line. One begins the line or follows a colon, and ends with its clause.
func cutCommand(line string) (before, command, after string) {
	start := -1
	for _, at := range spacedWord.FindAllStringIndex(line, -1) {
		word := strings.TrimLeft(line[at[0]:at[1]], " ")
		setOff := at[0] == 0 || line[at[0]-1] == ':' || strings.HasPrefix(line[at[0]:], "  ")
		switch {
		case start < 0 && word == "lancemaster" && setOff:
			start = at[1] - len(word)
		case start >= 0 && commandEnd.MatchString(line[at[1]-1:]):
			return line[:start], line[start : at[1]-1], strings.TrimLeft(line[at[1]:], " ")
		}
	}
	if start < 0 {
		return line, "", ""
	}
	return line[:start], line[start:], ""
}

// wrapped breaks a line between words. A command gets a line of its own and stays whole, so that it can be copied.
// A width of 0 breaks nothing.
func wrapped(line string, width int) string {
	if width <= 0 || utf8.RuneCountInString(line) <= width {
		return line
	}
	depth := utf8.RuneCountInString(firstColumn.FindString(line))
	if depth == 0 || depth > width/2 {
		depth = len(line) - len(strings.TrimLeft(line, " ")) + 2
	}
	indent := strings.Repeat(" ", depth)
	var lines []string
	for strings.TrimSpace(line) != "" {
		before, command, after := cutCommand(line)
		switch {
		case command == "":
			lines = append(lines, fill(before, indent, width))
		case len(strings.Fields(before)) <= 1: // a label, as "next:"
			lines = append(lines, before+command)
		default:
			lines = append(lines, fill(before, indent, width), indent+command)
		}
		line = indent + after
	}
	return strings.Join(lines, "\n")
}

// fill breaks prose between words, and indents all lines but the first.
func fill(prose, indent string, width int) string {
	lines := []string{""}
	for _, word := range spacedWord.FindAllString(prose, -1) {
		last := &lines[len(lines)-1]
		if *last == "" || utf8.RuneCountInString(*last+word) <= width {
			*last += word
		} else {
			lines = append(lines, indent+strings.TrimLeft(word, " "))
		}
	}
	return strings.Join(lines, "\n")
}
