package planlog

import (
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/predicate"
)

var (
	uriField        = regexp.MustCompile(`^uri=(.*?)/?data, projection=\[`)
	projectionField = regexp.MustCompile(`, projection=\[(.*?)\](?:, |$)`)
	keyField        = regexp.MustCompile(`^on=\[(.*?)\], when_matched=`)
	takenField      = regexp.MustCompile(`^columns="(.*)"`)
	metricField     = regexp.MustCompile(`\bmetric=(\w+)(?:, |$)`)
	indexField      = regexp.MustCompile(`^name=(.*?), k=\d`)
	columnField     = regexp.MustCompile(`^column=(.*?), query=`)
	uuidField       = regexp.MustCompile(`^uuid=([-0-9a-f]{36})`)
	kField          = regexp.MustCompile(`(?:^TopK\(fetch|^k|, k)=(\d+)`)
	skipField       = regexp.MustCompile(`^skip=(\d+)`)
	fetchField      = regexp.MustCompile(`(?:^|, )fetch=(\d+)$`)
	rangeField      = regexp.MustCompile(`, range_after=Some\(\d+\.\.(\d+)\), row_id=`)
	onlyRowIDs      = regexp.MustCompile(`^expr=\[(_row(id|addr)@\d+ as _row(id|addr)(, )?)+\]$`)
)

var metrics = []string{"l2", "cosine", "dot", "hamming"}

type verdict int

const (
	isQuery verdict = iota
	isNoQuery
	isUnreadable
)

// shape reads a whole plan.
func shape(root *node) (Query, verdict) {
	nodes := root.all(nil)
	if slices.ContainsFunc(nodes, readsInput) {
		return Query{}, isNoQuery
	}
	q := Query{Kind: kind(nodes), Count: 1}
	q.MinLimit = limit(nodes, q.Kind)
	q.readTable(nodes)
	q.readFilters(nodes)
	switch {
	case q.Kind == Search:
		q.readSearch(nodes)
		if !slices.Contains(metrics, q.Metric) && (q.Metric != "" || q.Index == "") {
			return q, isUnreadable
		}
	case q.Kind == Text:
		q.readText(nodes)
	case len(q.Conditions)+len(q.Verbatim) == 0 || isTraining(q, nodes):
		return q, isNoQuery
	}
	q.MaxLimit = q.MinLimit
	return q, isQuery
}

// upsertShape reads the plan of an upsert. Lance reads from the table each column that its source lacks.
func upsertShape(root *node) (Query, verdict) {
	nodes := root.all(nil)
	source := first(nodes, func(n *node) bool { return n.is("ProjectionExec") && n.has(", true as __merge_source_sentinel]") })
	q := Query{Kind: Upsert, Count: 1}
	q.readTable(nodes)
	if source == nil || q.Table == "" || !root.has(", when_matched=Update") {
		return Query{}, isNoQuery
	}
	q.Key = strings.Split(root.find(keyField), ", ")
	q.Partial = slices.ContainsFunc(columnsRead(nodes), func(column string) bool { return !source.has(" as " + column + ", ") })
	return q, isQuery
}

// readsInput reports whether a node belongs to a write, such as the join of an upsert.
func readsInput(n *node) bool {
	return strings.Contains(n.name, "Join") || n.is("OneShotStream", "StreamingTableExec", "IndexedLookup")
}

// isTraining recognizes an index build, which reads or counts one column where it is not NULL.
func isTraining(q Query, nodes []*node) bool {
	return len(q.Conditions) == 1 && q.Conditions[0].Operator == predicate.Other && len(columnsRead(nodes)) == 1 &&
		slices.ContainsFunc(nodes, func(n *node) bool { return n.has(" IS NOT NULL") })
}

func kind(nodes []*node) Kind {
	if search := first(nodes, (*node).isSearch); search != nil {
		if search.isVectorSearch() {
			return Search
		}
		return Text
	}
	output := first(nodes, func(n *node) bool {
		return n.is("AggregateExec", "ProjectionExec", "Take", "GlobalLimitExec", "MaterializeIndex") || n.isScan()
	})
	switch {
	case slices.ContainsFunc(nodes, func(n *node) bool { return n.is("AggregateExec") && n.has("aggr=[count") }):
		return Count
	case output == nil || limit(nodes, Lookup) > 0:
		return Lookup
	case onlyRowIDs.Match(output.text), output.is("MaterializeIndex"), output.isScan() && output.find(projectionField) == "":
		return Delete
	}
	return Lookup
}

// limit returns the outermost limit. Those further in are multiplied by the refine factor.
func limit(nodes []*node, kind Kind) int64 {
	if kind == Search {
		for _, n := range nodes {
			if k := integer(n, kField); k > 0 && (n.is("SortExec", "MultivectorScoring", "BatchRefine") || n.isVectorSearch()) {
				return k
			}
		}
	}
	for _, n := range nodes {
		var rows int64
		switch {
		case n.is("LanceRead"):
			rows = integer(n, rangeField)
		case n.is("SortExec"):
			rows = integer(n, kField)
		case n.isUnary() && integer(n, fetchField) > 0:
			rows = integer(n, skipField) + integer(n, fetchField)
		}
		if rows > 0 {
			return rows
		}
	}
	return 0
}

func integer(n *node, field *regexp.Regexp) int64 {
	number, err := strconv.ParseInt(n.find(field), 10, 48)
	if err != nil {
		return 0
	}
	return number
}

func (q *Query) readTable(nodes []*node) {
	scan := first(nodes, (*node).isScan)
	if scan == nil {
		return
	}
	logged := scan.find(uriField)
	q.Table = logged
	// A path with a blank or a letter outside ASCII was not encoded.
	isEncoded := !strings.ContainsFunc(logged, func(r rune) bool { return r <= ' ' || r > '~' })
	if decoded, err := url.PathUnescape(logged); err == nil && isEncoded && decoded != logged {
		q.Table = decoded
		q.Logged = logged
	}
}

func (q *Query) readSearch(nodes []*node) {
	if index := first(nodes, (*node).isVectorIndex); index != nil {
		q.Index = Unnamed
		if name := index.find(indexField); name != "" {
			q.Index = name
		}
		q.Metric = strings.ToLower(index.find(metricField))
	}
	if partition := first(nodes, func(n *node) bool { return n.is("ANNIvfPartition") }); partition != nil && q.Table == "" {
		q.Segment = partition.find(uuidField)
	}
	if flat := first(nodes, func(n *node) bool { return n.is("KNNVectorDistance") }); flat != nil {
		q.Metric = strings.ToLower(flat.find(metricField))
		q.Read = columnsRead(flat.all(nil))
		q.readOuterLimit(nodes, flat)
	}
}

// readText notes the columns of flat searches. Where older releases name none, the scan below reads it beside those of the filter.
func (q *Query) readText(nodes []*node) {
	for _, n := range nodes {
		if !n.isTextSearch() || n.is("BooleanQuery", "BoostQuery") { // those only combine others
			continue
		}
		if !strings.HasPrefix(n.name, "Flat") {
			q.TextIndexed = true
			if named := n.find(columnField); named != "" {
				q.IndexedTexts = sorted(append(q.IndexedTexts, named))
			}
			continue
		}
		read := columnsRead(n.all(nil))
		if named := n.find(columnField); named != "" {
			read = []string{named}
		} else if len(read) > 1 {
			read = slices.DeleteFunc(read, func(column string) bool {
				return slices.ContainsFunc(q.Conditions, func(c predicate.Condition) bool { return c.Column == column })
			})
		}
		q.Texts = sorted(append(q.Texts, read...))
	}
}

// readOuterLimit reads the limit that LanceDB puts above each search. Since Lance 15, the k below it is at most the table's rows,
// and the plan of an empty table has neither.
func (q *Query) readOuterLimit(nodes []*node, flat *node) {
	outer := first(nodes, func(n *node) bool { return n.isUnary() && integer(n, fetchField) > 0 })
	switch {
	case outer != nil:
		q.MinLimit = max(q.MinLimit, integer(outer, skipField)+integer(outer, fetchField))
	case q.Index != "" || flat.has("queries="):
	case slices.ContainsFunc(nodes, func(n *node) bool { return n.isScan() && n.has(", num_fragments=0, ") }):
		q.MinLimit = 0
	default:
		q.Pylance = true
	}
}

// columnsRead returns the table's columns that some nodes read.
func columnsRead(nodes []*node) []string {
	var columns []string
	for _, n := range nodes {
		switch {
		case n.isScan():
			columns = append(columns, strings.Split(n.find(projectionField), ", ")...)
		case n.is("Take"):
			for column := range strings.SplitSeq(n.find(takenField), ", ") {
				columns = append(columns, strings.Trim(column, "()"))
			}
		}
	}
	return sorted(slices.DeleteFunc(columns, func(column string) bool { return column == "" || isVirtual(column) }))
}

func isVirtual(column string) bool {
	return slices.Contains([]string{"_rowid", "_rowaddr", "_rowoffset", "_row_created_at_version", "_row_last_updated_at_version",
		"_distance", "_score"}, column)
}

func first(nodes []*node, condition func(*node) bool) *node {
	if i := slices.IndexFunc(nodes, condition); i >= 0 {
		return nodes[i]
	}
	return nil
}

func sorted(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}
