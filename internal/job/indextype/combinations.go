package indextype

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/settings"
)

// impliedBy returns the defaults that follow from the given properties and the column. An empty one is left to the worker.
func impliedBy(given map[string]string, kind ColumnKind, c Column, s settings.Settings) map[string]string {
	implied := map[string]string{}
	if kind.Metric != "" {
		implied[Metric] = kind.Metric
	}
	if given[partitionSize.Name] != "" {
		implied["num_partitions"] = ""
	}
	if name := given[tokenizer.Name]; name == "ngram" || name == "code" {
		implied[stemming.Name] = "false"
		implied[stopWords.Name] = "false"
	}
	if given[codeBits.Name] == "4" && c.Dimension > 0 && c.Dimension%2 == 0 { // two codes share a byte
		half := Column{Dimension: c.Dimension / 2}
		implied[numSubVectors.Name] = strconv.FormatInt(2*subVectorsFor(half, numSubVectors.most(s)/2), 10)
	}
	return implied
}

// contradiction refuses properties that are each right, and that Lance does not take together or on this column.
func contradiction(values map[string]string, kind ColumnKind, c Column) *refuse.Refusal {
	number := func(name string) int {
		n, _ := strconv.Atoi(values[name]) // 0 if it is not there
		return n
	}
	switch asked := values[Metric]; {
	case kind.Metric != "" && asked != kind.Metric:
		return refuse.With(refuse.CodeColumn, fmt.Sprintf("column %+q is %s, which Lance compares only by %s", safetext.Clipped(c.Name), c.typeText(), kind.Metric),
			"ask for the metric "+kind.Metric)
	case kind.Metric == "" && asked == bitVectors.Metric:
		return refuse.With(refuse.CodeColumn, fmt.Sprintf("the metric hamming is for vectors of uint8, and column %+q is %s", safetext.Clipped(c.Name), c.typeText()),
			"choose one of "+strings.Join(metric.Words, ", "))
	case number(codeBits.Name) == 4 && number(numSubVectors.Name)%2 != 0:
		return refuse.With(refuse.CodeInvalid, "codes of 4 bits need an even num_sub_vectors", "choose an even divisor of the dimension, or 8 bits")
	case number(effort.Name) < number(neighbours.Name):
		return refuse.With(refuse.CodeInvalid, "ef_construction is less than m", "give both, and ef_construction at least as large as m")
	case number("max_ngram_length") > 0 && number("max_ngram_length") < cmp.Or(number("min_ngram_length"), 3):
		return refuse.With(refuse.CodeInvalid, "max_ngram_length is less than min_ngram_length, which is 3 by default", "give both")
	case values[tokenizer.Name] == "ngram" && values["with_position"] == "true":
		return refuse.With(refuse.CodeInvalid, "the tokenizer ngram keeps no positions", "leave with_position out, or choose icu")
	case values["document_granularity"] == "list_element" && !textLists.has(c):
		return refuse.With(refuse.CodeColumn, fmt.Sprintf("column %+q is no list", safetext.Clipped(c.Name)), "leave document_granularity out")
	}
	return nil
}
