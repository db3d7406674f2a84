package output

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// unbroken marks the place in a line from which on it is not wrapped. No value has it, since [Clean] escapes it.
const unbroken = "\x00"

var (
	spacedWord = regexp.MustCompile(` *[^ ]+`)
	// firstColumn is what stands before the text in a line of a card.
	firstColumn = regexp.MustCompile(`^ +\S.*?  +`)
)

// Wrap breaks a line between words. Its unbroken end gets a line of its own. A width of 0 breaks nothing.
func Wrap(line string, width int) string {
	prose, end, _ := strings.Cut(line, unbroken)
	end = strings.ReplaceAll(end, unbroken, "")
	onlyLabel := len(strings.Fields(prose)) <= 1
	if width <= 0 || onlyLabel || utf8.RuneCountInString(prose+end) <= width {
		return prose + end
	}
	depth := utf8.RuneCountInString(firstColumn.FindString(prose))
	if depth == 0 || depth > width/2 {
		depth = len(prose) - len(strings.TrimLeft(prose, " ")) + 2
	}
	indent := strings.Repeat(" ", depth)
	if end == "" {
		return Fill(prose, indent, width)
	}
	return Fill(prose, indent, width) + "\n" + indent + end
}

// Fill breaks prose between words, and indents all lines but the first.
func Fill(prose, indent string, width int) string {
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
