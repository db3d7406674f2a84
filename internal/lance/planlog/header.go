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

	// maxHeader bounds the length of a header with its colours.
	maxHeader = 256
)

var (
	colour = regexp.MustCompile(`\x1b\[[0-9;]*[mK]`)

	// header matches the start of a record that only our setting has turned on. The colour before it is the logger's grey.
	header = regexp.MustCompile(`(?:\x1b\[0m\x1b\[38;5;8m|\x1b\[90m)?\[` + colours + `\d{4}-[-\d:.T]+Z ` + colours + `DEBUG` + colours + ` ` +
		colours + `lance_datafusion\w*::exec` + colours + `\]` + colours + ` (Executing plan:)?`)

	cutColour = regexp.MustCompile(`\x1b(\[[0-9;]*)?$`)
	fraction  = regexp.MustCompile(`\.\d*`)
)

// findHeader returns where the last header of a line begins, or -1, and whether a plan follows it.
func findHeader(line string) (start int, isPlan bool) {
	at := strings.LastIndex(line, "lance_datafusion")
	if at < 0 {
		return -1, false
	}
	from := max(0, at-maxHeader)
	matches := header.FindAllStringSubmatchIndex(line[from:min(len(line), at+maxHeader)], -1)
	if matches == nil {
		return -1, false
	}
	last := matches[len(matches)-1]
	return from + last[0], last[2] >= 0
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
		if isStart && beginsHeader(string(rest)) {
			return i
		}
	}
	return len(line)
}

func hasCommonStart(text []byte, start string) bool {
	return bytes.HasPrefix([]byte(start), text[:min(len(text), len(start))])
}

func beginsHeader(text string) bool {
	const model = "[0000-00-00T00:00:00Z DEBUG lance_datafusion"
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
