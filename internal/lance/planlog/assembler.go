package planlog

import (
	"slices"
	"strings"
)

const (
	// maxSources bounds the plans that are collected at once, and maxCollected their bytes.
	maxSources   = 256
	maxCollected = 4 * maxPlan

	// A plan is given up after so many other lines of its source, or fewer if it had a blank line last.
	maxOtherLines    = 1000
	maxLinesAfterEnd = 3
)

// assembler sorts lines into plans, one for each source of the log.
type assembler struct {
	plans      []*plan // the oldest first
	isPrefixed bool    // the last plan had a prefix, so that a collector wrote the log, and no line is a prompt
	finished   func(*plan)
	release    func(string) // text that was held back, and is no part of a plan
}

// line reports whether a line belongs to a plan. Its first sent bytes were passed on already.
func (a *assembler) line(raw string, sent int) bool {
	line := plain(strings.TrimRight(raw, "\r\n"))
	start, title := findHeader(raw)
	isPlan := title != ""
	if a.begin(line, isPlan) {
		return true
	}
	p, text := a.source(line)
	if p != nil && a.continues(p, text, isPlan) {
		return true
	}
	if start < 0 {
		return false
	}
	unsent := raw[min(sent, start):start]
	if !isPlan {
		if !a.isPrefixed {
			a.release(unsent)
		}
		return true
	}
	lead := plain(raw[:start])
	p = &plan{record: recordOf(title), at: headerTime(raw[start:]), lead: strings.Clone(lead[:min(len(lead), 2*maxPrefix)]), unsent: strings.Clone(unsent)}
	p.hasFreeText = p.record != executed // the conditions of an upsert have unquoted values
	a.open(p)
	return true
}

func (a *assembler) open(p *plan) {
	a.plans = append(a.plans, p)
	if len(a.plans) > maxSources || a.collected() > maxCollected {
		a.finish(a.plans[0])
	}
}

// begin takes a line as the first node of the latest header that it fits.
func (a *assembler) begin(line string, hasHeader bool) bool {
	for _, p := range slices.Backward(a.plans) {
		if p.prefix != nil {
			continue
		}
		found, remainder, fits := commonPrefix(p.lead, line)
		if !fits {
			continue
		}
		if !found.isEmpty() {
			p.unsent = p.unsent[len(p.unsent)-min(len(p.unsent), len(remainder)):]
		}
		a.finishIf(func(other *plan) bool { return other != p && slices.Equal(other.likelyPrefix(), found) })
		a.release(p.unsent)
		p.unsent = ""
		p.prefix = found
		a.isPrefixed = !found.isEmpty()
		text, _ := found.cut(line)
		p.add(text[len(indent):])
		p.noteHeader(hasHeader)
		return true
	}
	return false
}

// source returns the plan with the longest prefix of a line, and the rest of the line.
func (a *assembler) source(line string) (*plan, string) {
	var best *plan
	var shortest string
	for _, p := range a.plans {
		if p.prefix == nil {
			continue
		}
		if text, found := p.prefix.cut(line); found && (best == nil || len(text) < len(shortest)) {
			best = p
			shortest = text
		}
	}
	return best, shortest
}

// continues offers a plan the next line of its source.
func (a *assembler) continues(p *plan, text string, hasHeader bool) bool {
	line, isIndented := strings.CutPrefix(text, indent)
	if root := parseNode(line); isIndented && p.hasHeader && root != nil && root.depth == 0 {
		a.finish(p)
		p = &plan{prefix: p.prefix}
		a.open(p)
	}
	switch {
	case isIndented && (p.add(line) || hasHeader):
		p.noteHeader(hasHeader)
		if a.collected() > maxCollected {
			p.discard()
		}
		if p.blankLines >= p.record.blankLines() && p.mustEnd() {
			a.finish(p)
		}
		return true
	case strings.TrimRight(text, blanks) == "" && !p.hasEnd && p.mayEnd():
		p.hasEnd = true // a collector has trimmed the line, or the application wrote it
		return true
	case p.isRestOfLine(text):
		p.isGarbled = true
		return true
	}
	p.otherLines++
	if p.otherLines > maxOtherLines || p.hasEnd && (p.mayEnd() || p.otherLines > maxLinesAfterEnd) {
		a.finish(p)
	}
	return false
}

// collected returns the bytes that the plans hold.
func (a *assembler) collected() int {
	bytes := 0
	for _, p := range a.plans {
		if !p.isTooLarge {
			bytes += p.size + len(p.unsent)
		}
	}
	return bytes
}

// mayClaim reports whether an unfinished line may turn out to belong to a plan.
func (a *assembler) mayClaim(line []byte) bool {
	isIndented := hasCommonStart(line, indent)
	return a.isPrefixed || slices.ContainsFunc(a.plans, func(p *plan) bool {
		return isIndented || p.prefix == nil && p.lead != "" || p.isOpen && !p.hasEnd
	})
}

func (a *assembler) finish(p *plan) {
	a.plans = slices.DeleteFunc(a.plans, func(other *plan) bool { return other == p })
	a.release(p.unsent)
	if p.counts() {
		a.finished(p)
	}
}

func (a *assembler) finishIf(condition func(*plan) bool) {
	for _, p := range slices.Clone(a.plans) {
		if condition(p) {
			a.finish(p)
		}
	}
}
