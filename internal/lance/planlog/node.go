package planlog

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
)

// node is one operator of a plan, such as `ANNSubIndex: name=vector_idx, k=5`.
type node struct {
	name     string
	text     []byte // what follows the name; a value may give it several lines
	depth    int
	children []*node
}

// nodeName returns the name with which text begins, if it has the form of a node.
func nodeName(text string) string {
	end := strings.IndexFunc(text, func(r rune) bool { return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') })
	if end < 0 {
		end = len(text)
	}
	rest := text[end:]
	if end < 3 || text[0] < 'A' || text[0] > 'Z' || rest != "" && rest != ":" && rest[0] != '(' && !strings.HasPrefix(rest, ": ") {
		return ""
	}
	return text[:end]
}

// parseNode reads a line without the logger's indent, or returns nil.
func parseNode(line string) *node {
	text := strings.TrimLeft(line, " ")
	blanks := len(line) - len(text)
	name := nodeName(text)
	if name == "" || blanks%2 != 0 {
		return nil
	}
	return &node{name: strings.Clone(name), text: []byte(strings.TrimPrefix(text[len(name):], ": ")), depth: blanks / 2}
}

func (n *node) is(names ...string) bool { return slices.Contains(names, n.name) }

func (n *node) has(text string) bool { return bytes.Contains(n.text, []byte(text)) }

func (n *node) isScan() bool { return n.is("LanceRead", "LanceScan", "LancePushdownScan") }

func (n *node) isIndexQuery() bool { return n.is("ScalarIndexQuery", "MaterializeIndex") }

func (n *node) isVectorIndex() bool { return n.is("ANNSubIndex", "ANNIvfBatch", "Warp") }

func (n *node) isVectorSearch() bool { return n.is("KNNVectorDistance") || n.isVectorIndex() }

func (n *node) isTextSearch() bool {
	return strings.Contains(n.name, "Fts") || strings.Contains(n.name, "CombinedFields") ||
		n.is("MatchQuery", "FlatMatchQuery", "PhraseQuery", "BooleanQuery", "BoostQuery")
}

func (n *node) isSearch() bool { return n.isVectorSearch() || n.isTextSearch() }

// isUnary reports whether the node has exactly one input.
func (n *node) isUnary() bool {
	return n.is("ProjectionExec", "FilterExec", "SortExec", "SortPreservingMergeExec", "GlobalLimitExec", "LocalLimitExec", "AggregateExec",
		"RepartitionExec", "CoalesceBatchesExec", "CoalescePartitionsExec", "CooperativeExec", "AddRowAddrExec", "Take", "KNNVectorDistance") ||
		n.is("LanceRead") && bytes.HasSuffix(n.text, []byte("source=stream(_rowid)"))
}

func (n *node) isLeaf() bool { return n.isIndexQuery() || n.is("LanceScan", "ANNIvfPartition") }

// isKnown tells a node from a line of the application, such as "ValueError: ...".
func (n *node) isKnown() bool {
	return strings.HasSuffix(n.name, "Exec") || n.isUnary() || n.isScan() || n.isIndexQuery() || n.isSearch() || n.is("ANNIvfPartition")
}

func (n *node) lacksInput() bool {
	if n.is("UnionExec") {
		return len(n.children) < 2
	}
	return len(n.children) == 0 &&
		(n.isUnary() || n.is("ANNSubIndex", "CountFromMask", "MatchCorpus", "MultivectorScoring", "FlatMatchQuery", "FlatFts"))
}

var (
	namedIndexQuery = regexp.MustCompile(`^query=((AND|OR|NOT)\()*\[`)
	namedIndexEnd   = regexp.MustCompile(`\]@[^\[\]\n]+$`)
	distanceIsKnown = regexp.MustCompile(`^_distance@\d+ IS NOT NULL$`)
)

// isFreeText reports whether the node may end in an unquoted value, so that nothing tells if the next line continues it.
func (n *node) isFreeText() bool {
	switch {
	case n.is("FilterExec"):
		return !distanceIsKnown.Match(n.text)
	case n.isIndexQuery():
		return !namedIndexQuery.Match(n.text)
	}
	return n.isTextSearch() || !n.isScan() && n.has("query=")
}

// isOpen reports whether the text stops within a value.
func (n *node) isOpen() bool {
	tail := n.text[max(0, len(n.text)-512):]
	switch {
	case n.is("LanceRead"):
		return !n.isUnary() && n.isWithinFilter()
	case n.is("LancePushdownScan"):
		return !bytes.Contains(tail, []byte(", ordered="))
	case n.is("ProjectionExec"):
		return !bytes.HasSuffix(tail, []byte("]"))
	case n.is("MatchQuery"):
		return n.has(", query=[") && !n.has("]")
	case n.isIndexQuery():
		return namedIndexQuery.Match(n.text) && !namedIndexEnd.Match(tail)
	}
	return false
}

const refineFilter = ", refine_filter="

func (n *node) isWithinFilter() bool {
	at := bytes.LastIndex(n.text, []byte(refineFilter))
	if at < 0 {
		return n.has("full_filter=") || !n.has("source=")
	}
	if bytes.Count(n.text, []byte(`Utf8("`)) > bytes.Count(n.text, []byte(`")`)) {
		return true
	}
	// The second filter repeats values of the first, which shows where they go on.
	refine := n.text[at+len(refineFilter):]
	end := string(refine[max(0, len(refine)-8):])
	return end != "--" && bytes.Contains(n.text[:at], []byte(end+"\n"))
}

// filters returns the whole filter of a scan, and the part that no index answers.
func (n *node) filters() (full, refine string) {
	text := string(n.text)
	if n.is("LancePushdownScan") {
		_, full, _ = strings.Cut(text, "], predicate=")
		full = full[:max(0, strings.LastIndex(full, ", row_id="))]
		return full, full
	}
	_, both, _ := strings.Cut(text, ", full_filter=")
	at := strings.LastIndex(both, refineFilter)
	if half := (len(both) - len(refineFilter)) / 2; half > 0 && both == both[:half]+refineFilter+both[:half] {
		at = half
	}
	if at < 0 || both[:at] == "--" {
		return "", ""
	}
	return both[:at], both[at+len(refineFilter):]
}

// find returns the text of a pattern's first group.
func (n *node) find(pattern *regexp.Regexp) string {
	match := pattern.FindSubmatch(n.text)
	if match == nil {
		return ""
	}
	return string(match[1])
}

// all appends the node and all below it, in the order of the log.
func (n *node) all(nodes []*node) []*node {
	nodes = append(nodes, n)
	for _, child := range n.children {
		nodes = child.all(nodes)
	}
	return nodes
}
