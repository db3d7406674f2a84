package planlog

import (
	"bytes"
	"regexp"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/times"
)

const (
	colours = `(?:\x1b\[[0-9;]*m)*`

	// titles are those of the records that have a plan.
	titles = `Executing plan:|(?:Detailed )?(?:[Ii]nput|[Oo]ptimized) physical plan(?: by [\w()]+)?:`

	// maxHeader bounds the length of a header with its colours.
	maxHeader = 256
)

var (
	colour = regexp.MustCompile(`\x1b\[[0-9;]*[mK]`)

	// header matches the start of a record that only our setting has turned on. The colour before it is the logger's grey.
	header = regexp.MustCompile(`(?:\x1b\[0m\x1b\[38;5;8m|\x1b\[90m)?\[` + colours + `\d{4}-[-\d:.T]+Z ` + colours + `DEBUG` + colours + ` ` +
		colours + `(?:lance_datafusion\w*::exec|` + plannerTarget + `)` + colours + `\]` + colours + ` (` + titles + `)?`)

	cutColour = regexp.MustCompile(`\x1b(\[[0-9;]*)?$`)
	fraction  = regexp.MustCompile(`\.\d*`)
)

// recordKind says what a plan is logged for. The planner logs one before, during and after its work.
type recordKind uint8

const (
	executed recordKind = iota
	plannerInput
	plannerStep
)

func recordOf(title string) recordKind {
	switch {
	case strings.HasPrefix(title, "Executing"):
		return executed
	case strings.HasPrefix(title, "Input"):
		return plannerInput
	}
	return plannerStep
}

// blankLines returns how many end the record. One of the planner's has fewer, but the next one always follows it.
func (r recordKind) blankLines() int {
	if r == executed {
		return 1
	}
	return 2
}

// findHeader returns where the last header of a line begins, or -1, and its title if a plan follows it.
func findHeader(line string) (start int, title string) {
	at := max(strings.LastIndex(line, "lance_datafusion"), strings.LastIndex(line, plannerTarget))
	if at < 0 {
		return -1, ""
	}
	from := max(0, at-maxHeader)
	matches := header.FindAllStringSubmatchIndex(line[from:min(len(line), at+maxHeader)], -1)
	if matches == nil {
		return -1, ""
	}
	last := matches[len(matches)-1]
	if last[2] >= 0 {
		title = line[from+last[2] : from+last[3]]
	}
	return from + last[0], title
}

// headerTime returns that of the header with which a text begins, or 0.
func headerTime(text string) times.Millis {
	stamp, _, _ := strings.Cut(strings.TrimPrefix(plain(text[:min(len(text), maxHeader)]), "["), " ")
	at, _ := time.Parse(time.RFC3339, stamp)
	return times.MillisOf(at.Truncate(time.Second))
}

// possibleHeader returns where the end of an unfinished line may be the beginning of a header, or else its length.
func possibleHeader(line []byte) int {
	for i := max(0, len(line)-maxHeader); i < len(line); i++ {
		rest := line[i:]
		isStart := rest[0] == '[' || hasCommonStart(rest, "\x1b[90m") || len(rest) != len("\x1b[0m") && hasCommonStart(rest, "\x1b[0m\x1b[38;5;8m")
		if isStart && (beginsHeader(string(rest), "lance_datafusion") || beginsHeader(string(rest), plannerTarget)) {
			return i
		}
	}
	return len(line)
}

func hasCommonStart(text []byte, start string) bool {
	return bytes.HasPrefix([]byte(start), text[:min(len(text), len(start))])
}

func beginsHeader(text, module string) bool {
	model := "[0000-00-00T00:00:00Z DEBUG " + module
	text = fraction.ReplaceAllString(cutColour.ReplaceAllString(plain(text), ""), ".")
	if seconds := strings.IndexByte(model, 'Z'); len(text) > seconds && text[seconds] == '.' {
		text = text[:seconds] + text[seconds+1:]
	}
	for i := range min(len(text), len(model)) {
		if text[i] != model[i] && (model[i] != '0' || !isDigit(text[i])) {
			return false
		}
	}
	return true
}

// plain removes colours.
func plain(text string) string {
	if strings.IndexByte(text, '\x1b') < 0 {
		return text
	}
	return colour.ReplaceAllString(text, "")
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }
