package planlog

import (
	"regexp"
	"strings"
)

// maxPrefix bounds what a log collector puts before each line.
const maxPrefix = 512

var (
	// changing matches the numbers that differ from line to line: dates, times, and a leading line number. Others, such as the 2 of
	// web-2 or a process ID, tell the sources of a log apart.
	changing = regexp.MustCompile(`\d+[-/]\d\d[-/]\d+|\d+:\d\d(:\d\d)?([.,]\d+)?|\d+\.\d{3,}|\d{10,}|^ *\d+[:\t]`)

	number = regexp.MustCompile(`\d+`)
)

// prefix is what stands before each line of one source: the fixed parts, between which numbers change.
type prefix []string

func newPrefix(sample string) prefix {
	var parts prefix
	start := 0
	for _, span := range changing.FindAllStringIndex(sample, -1) {
		for _, digits := range number.FindAllStringIndex(sample[span[0]:span[1]], -1) {
			parts = append(parts, strings.TrimRight(sample[start:span[0]+digits[0]], " "))
			start = span[0] + digits[1]
		}
	}
	return append(parts, sample[start:])
}

// cut returns a line without the prefix. A line that ends with the prefix may have lost its last blanks.
func (p prefix) cut(line string) (string, bool) {
	for _, part := range p[:len(p)-1] {
		rest, found := strings.CutPrefix(line, part)
		rest = strings.TrimLeft(rest, " ") // numbers may be aligned
		line = strings.TrimLeft(rest, "0123456789")
		if !found || line == rest {
			return "", false
		}
	}
	last := p[len(p)-1]
	if line == strings.TrimRight(last, " \t") {
		return "", true
	}
	return strings.CutPrefix(line, last)
}

func (p prefix) isEmpty() bool { return len(p) == 1 && p[0] == "" }

// commonPrefix finds the prefix from a plan's first node and what stood before its header. The remainder of that lead is an unfinished
// line of the application, such as a progress bar.
func commonPrefix(lead, line string) (p prefix, remainder string, found bool) {
	for i := 0; i <= min(maxPrefix, len(line)); i++ {
		text, isIndented := strings.CutPrefix(line[i:], indent)
		if !isIndented || nodeName(text) == "" {
			continue
		}
		p = newPrefix(strings.Clone(line[:i]))
		if remainder, found = p.cut(lead); found {
			return p, remainder, true
		}
	}
	return nil, "", false
}
