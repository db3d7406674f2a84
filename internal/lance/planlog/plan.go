package planlog

import (
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/times"
)

const (
	// indent follows every newline of a record, also those in values. A plan ends with a line of only that.
	indent = "    "

	// blanks are what a terminal or an editor may add to the end of a line.
	blanks = " \t"

	maxPlan  = 4 << 20 // bytes
	maxDepth = 128

	// maxWork bounds the bytes that are searched for the ends of a plan's values.
	maxWork = 16 * maxPlan
)

// plan collects the lines of one record.
type plan struct {
	lead   string // what stood before the header
	unsent string // the part of that which the application may have written, and is held back
	prefix prefix // nil before the first node

	at     times.Millis // by its header
	record recordKind

	root *node
	path []*node // from the root to the last node
	size int
	work int

	isOpen      bool // the last node stops within a value
	hasFreeText bool // so any later line may be part of a value
	hasEnd      bool // the last line was blank
	hasHeader   bool // in the last line
	isLast      bool // the log ends with it
	isGarbled   bool
	isTooLarge  bool
	blankLines  int // at its end
	otherLines  int // since its last line
}

func (p *plan) last() *node { return p.path[len(p.path)-1] }

// counts reports whether the plan stands for a call. Of the planner's, that is only the first one of an upsert.
func (p *plan) counts() bool {
	return p.record == executed || p.record == plannerInput && p.root != nil && p.root.is("MergeInsert")
}

// add takes a line without the indent, and reports false if the application wrote it.
func (p *plan) add(line string) bool {
	line = strings.TrimRight(line, blanks)
	p.size += len(line) + 64
	if p.size > maxPlan || p.work > maxWork {
		p.discard()
	}
	n := parseNode(line)
	switch {
	case p.isTooLarge:
	case n != nil && p.fits(n):
		p.attach(n)
	case p.isOpen || p.last().isFreeText():
		last := p.last()
		last.text = append(append(last.text, '\n'), line...)
		p.work += len(last.text)
		p.isOpen = last.isOpen()
	case n != nil && n.isKnown():
		p.isGarbled = true
		p.hasFreeText = true
	case line != "" && !p.hasFreeText:
		return false
	}
	p.hasEnd = line == ""
	p.blankLines++
	if !p.hasEnd {
		p.blankLines = 0
	}
	p.otherLines = 0
	return true
}

// noteHeader notes whether the last line had a header. The plan was cut there, or a value holds a log, whose lines look like nodes.
func (p *plan) noteHeader(hasHeader bool) {
	p.hasHeader = hasHeader
	if hasHeader {
		p.isGarbled = true
		p.hasFreeText = true
	}
}

func (p *plan) likelyPrefix() prefix {
	if p.prefix == nil {
		return newPrefix(p.lead)
	}
	return p.prefix
}

func (p *plan) discard() {
	p.isTooLarge = true
	p.isOpen = false
	p.root = nil
	p.path = nil
}

func (p *plan) fits(n *node) bool {
	if p.root == nil {
		return true
	}
	if p.last().is("FilterExec") {
		return n.depth == len(p.path) && n.depth <= maxDepth
	}
	if p.isOpen || n.depth == 0 || n.depth > min(len(p.path), maxDepth) {
		return false
	}
	parent := p.path[n.depth-1]
	return !parent.isLeaf() && (!parent.isUnary() || len(parent.children) == 0)
}

func (p *plan) attach(n *node) {
	if p.root == nil {
		p.root = n
		n.depth = 0
	} else {
		parent := p.path[n.depth-1]
		parent.children = append(parent.children, n)
	}
	p.path = append(p.path[:n.depth], n)
	p.isOpen = n.isOpen()
	p.hasFreeText = p.hasFreeText || n.isFreeText()
}

// isRestOfLine recognizes the second part of a long line that a collector or another writer has split.
func (p *plan) isRestOfLine(text string) bool {
	return p.isOpen && !p.hasEnd && (strings.Contains(text, `Utf8("`) || strings.Contains(text, refineFilter))
}

// mayEnd reports whether the last node can be the last of a plan.
func (p *plan) mayEnd() bool {
	return p.isTooLarge || !p.isOpen && !slices.ContainsFunc(p.path, (*node).lacksInput)
}

// mustEnd reports whether a blank line here cannot be part of a value.
func (p *plan) mustEnd() bool {
	if p.isTooLarge || !p.mayEnd() {
		return false
	}
	return !p.hasFreeText || !p.isGarbled && p.last().isKnown() && !p.last().isFreeText()
}

func (p *plan) isWhole() bool {
	return p.root != nil && !p.isGarbled && !p.isOpen && !slices.ContainsFunc(p.root.all(nil), (*node).lacksInput)
}

// isSealed reports whether no line can be missing at the end: a chain of nodes that ends in a scan without an index.
func (p *plan) isSealed() bool {
	for _, n := range p.path[:len(p.path)-1] {
		if !n.isUnary() {
			return false
		}
	}
	full, refine := p.last().filters()
	return p.last().isScan() && full == refine && (full == "" || strings.HasSuffix(full, ")"))
}
