package planlog

import (
	"encoding/json"
	"regexp"
	"strings"
)

// criLine matches the start of a line in a container's log file. P marks a part of a long line, and F its end.
var criLine = regexp.MustCompile(`^(\S+ (stdout|stderr)) ([PF]) `)

// envelopes takes lines out of the records of collectors that encode or split them.
type envelopes struct {
	field string            // the field of JSON records in which a header was seen
	parts map[string][]byte // by stream, a line that goes on in the next record
}

// open returns the lines that a record completes. It reports false for a line that is no such record.
func (e *envelopes) open(record string) ([]string, bool) {
	if strings.HasPrefix(record, "{") && (e.field != "" || strings.Contains(record, "lance_datafusion")) {
		return e.openJSON(record)
	}
	head := record[:min(len(record), 64)]
	if !strings.Contains(head, " P ") && len(e.parts) == 0 {
		return nil, false
	}
	match := criLine.FindStringSubmatch(head)
	if match == nil {
		return nil, false
	}
	text, isWhole := e.join(match[2], record[len(match[0]):], match[3] == "F")
	if !isWhole {
		return nil, true
	}
	return []string{match[1] + " F " + text}, true
}

func (e *envelopes) openJSON(record string) ([]string, bool) {
	var fields map[string]any
	if json.Unmarshal([]byte(record), &fields) != nil {
		return nil, false
	}
	for name, value := range fields {
		text, _ := value.(string)
		if start, _ := findHeader(text); start >= 0 {
			e.field = name
		}
	}
	text, found := fields[e.field].(string)
	if !found {
		return nil, false
	}
	stream := "stderr"
	if fields["stream"] == "stdout" {
		stream = "stdout"
	}
	// Docker splits a line at 16 KiB, and only the last part has the newline.
	text, isWhole := e.join(stream, text, len(text) < 16000 || strings.HasSuffix(text, "\n"))
	if !isWhole {
		return nil, true
	}
	var lines []string
	for line := range strings.SplitSeq(strings.TrimSuffix(text, "\n"), "\n") {
		lines = append(lines, stream+" "+line)
	}
	return lines, true
}

func (e *envelopes) join(stream, text string, isLast bool) (string, bool) {
	earlier := e.parts[stream]
	if isLast {
		delete(e.parts, stream)
		return string(earlier) + text, true
	}
	if e.parts == nil {
		e.parts = map[string][]byte{}
	}
	if len(earlier) <= maxPlan {
		e.parts[stream] = append(earlier, text...)
	}
	return "", false
}
