package indextype

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Param is one parameter of a type of index. A request gives it as a property.
type Param struct {
	Name     string
	Help     string
	Words    []string // its values, where it is no number
	Min, Max int64    // of a number
	Setting  string   // holds Max, where it can be changed
	Divides  bool     // the column's dimension
	Default  string   // the value, or how derive finds it
	derive   func(c Column, most int64) int64

	// What follows makes a job extended; see extended.go.

	Optional         bool     // it is among the properties only if a request gives it
	MoreWords        []string // further values, also of a number
	MoreMin, MoreMax int64    // a wider range
	Form             string   // describes the values that parse takes
	parse            func(string) (canonical string, ok bool)
}

// AutoTokenizer has the worker choose a tokenizer that fits a sample of the text.
const AutoTokenizer = "auto"

// The one parameter that is a share, and the one that is a list.
const (
	probability     = "probability"
	customStopWords = "custom_stop_words"
)

// PQCodes is how many codes a product quantizer of 8 bits learns. It needs a row for each.
const PQCodes = 256

// leastEffort is the least ef_construction and the largest m of a job that is not extended: Lance wants the first one to
// be no smaller.
const leastEffort = 100

func optionalNumber(name, help string, least, most int64, standard string) Param {
	return Param{Name: name, Help: help, Min: least, Max: most, Default: standard, Optional: true}
}

func optionalFlag(name, help, standard string) Param {
	return Param{Name: name, Help: help, Words: yesNo, Default: standard, Optional: true}
}

// Parameters of vector indexes.
var (
	metric = Param{
		Name: Metric, Help: "distance metric, which queries that name none adopt; uint8 takes only hamming, and multivectors only cosine",
		Words: []string{"l2", "cosine", "dot"}, MoreWords: []string{"hamming"}, Default: "l2",
	}
	codeBits = Param{
		Name: "num_bits", Help: "bits per sub-vector code; 4 needs an even number of sub-vectors",
		Min: 8, Max: 8, MoreWords: []string{"4"}, Default: "8",
	}
	dimensionBits = Param{Name: "num_bits", Help: "bits per dimension; more raise recall and size", Min: 1, Max: 9, Default: "5"}
	numSubVectors = Param{
		Name: "num_sub_vectors", Help: "PQ sub-vectors per vector; more raise recall and size",
		Min: 1, Setting: "admission.max_num_sub_vectors", Divides: true, Default: "dimension / 16, or the nearest divisor", derive: subVectorsFor,
	}
	neighbours = Param{
		Name: "m", Help: "graph neighbours per vector; more raise recall and size",
		Min: 4, Max: leastEffort, MoreMin: 4, MoreMax: 512, Default: "20",
	}
	effort = Param{
		Name: "ef_construction", Help: "beam width of the graph build, at least m; more raises recall and build time",
		Min: leastEffort, Max: 4096, MoreMin: 4, MoreMax: 4096, Default: "150",
	}
	graphLevels   = optionalNumber("max_level", "layers of the graph", 1, 32, "7")
	partitionSize = optionalNumber("target_partition_size", "rows per partition, instead of num_partitions", 1, 1<<31-1, "none")
	training      = []Param{
		optionalNumber("max_iterations", "k-means iterations", 1, 10_000, "50"),
		optionalNumber("sample_rate", "training rows per partition or code", 1, 1<<20, "256"),
		optionalNumber("streaming_sample_rate", "rows per partition in each batch of streaming training, which saves memory", 1, 1<<20, "all at once"),
		optionalNumber("streaming_coreset_rate", "coreset size per partition in streaming training", 1, 1<<20, "Lance's choice"),
		optionalNumber("streaming_refine_passes", "refinement passes of streaming training", 0, 100, "0"),
		partitionSize,
	}
)

// trained adds the parameters that every vector index has.
func trained(own ...Param) []Param { return slices.Concat(own, training) }

// Rows of a partition, as Lance chooses them. The graph of an HNSW index is over all rows of one.
const (
	PlainPartition = 4096
	codePartition  = 8192
	graphPartition = 1 << 20
)

// partitionsOf is the number of groups, each of about so many rows.
func partitionsOf(rows int64) Param {
	return Param{
		Name: "num_partitions", Help: "number of IVF partitions",
		Min: 1, Setting: "admission.max_num_partitions", Default: fmt.Sprintf("rows / %d, at most 4096", rows),
		derive: func(c Column, most int64) int64 { return partitionsFor(c, rows, most) },
	}
}

// partitionsFor returns at most 4096 partitions, as Lance does. More would slow down training.
func partitionsFor(c Column, rows, most int64) int64 {
	if c.Rows == RowsUnknown {
		return 0
	}
	return max(1, min(c.Rows/rows, 4096, most))
}

// subVectorsFor is LanceDB's default: 16 dimensions to a sub-vector, else 8, which suit the processor. For other
// dimensions LanceDB takes one sub-vector; the widest of up to 16 finds five times as many neighbours.
func subVectorsFor(c Column, most int64) int64 {
	dimension := int64(c.Dimension)
	for _, width := range []int64{16, 8, 15, 14, 13, 12, 11, 10, 9, 7, 6, 5, 4, 3, 2, 1} {
		if dimension%width == 0 && dimension/width <= most {
			return dimension / width
		}
	}
	for n := most; n > 1; n-- {
		if dimension%n == 0 {
			return n
		}
	}
	return 1
}

var (
	yesNo     = []string{"true", "false"}
	languages = []string{
		"Arabic", "Danish", "Dutch", "English", "Finnish", "French", "German", "Greek", "Hungarian", "Italian", "Norwegian",
		"Portuguese", "Romanian", "Russian", "Spanish", "Swedish", "Tamil", "Turkish",
	}
	tokenizer = Param{
		Name: "base_tokenizer", Help: "tokenizer; see below", Default: "simple",
		Words: []string{"simple", "whitespace", "raw"}, MoreWords: []string{"icu", "icu/split", "ngram", "code", AutoTokenizer},
	}
	stemming  = Param{Name: "stem", Help: "stemming: running finds run; off with ngram and code", Words: yesNo, Default: "true"}
	stopWords = Param{Name: "remove_stop_words", Help: "drop stop words; off with ngram and code", Words: yesNo, Default: "true"}

	codeOptions = []Param{
		optionalFlag("index_operators", "code: index operators such as ->", "false"),
		optionalFlag("preserve_original", "code: index a split identifier as a whole, too", "true"),
		optionalFlag("split_identifiers", "code: split identifiers, so that user finds getUserName", "false"),
		optionalFlag("split_on_numerics", "code: split identifiers at digits, too", "true"),
	}
	textParams = slices.Concat([]Param{
		{Name: "ascii_folding", Help: "fold accents: é matches e", Words: yesNo, Default: "true"},
		tokenizer,
		{Name: "language", Help: "language of stemming and stop words", Words: languages, Default: "English"},
		{Name: "lower_case", Help: "match case-insensitively", Words: yesNo, Default: "true"},
		{Name: "max_token_length", Help: "drop longer tokens", Min: 1, Max: 65536, Default: "40"},
		stopWords,
		stemming,
		{Name: "with_position", Help: "store positions for phrase queries; the index grows", Words: yesNo, Default: "false"},
		{Name: "block_size", Help: "documents per posting block", Words: []string{"128", "256"}, Default: "128", Optional: true},
		{
			Name: customStopWords, Help: "stop words that replace the language's", Default: "none", Optional: true,
			Form: "comma-separated words, or a JSON array", parse: wordList,
		},
		{
			Name: "document_granularity", Help: "whether a row is a document, or each string of its list",
			Words: []string{"row", "list_element"}, Default: "row", Optional: true,
		},
		optionalNumber("min_ngram_length", "ngram: minimum token length", 1, 64, "3"),
		optionalNumber("max_ngram_length", "ngram: maximum token length", 1, 64, "3"),
		optionalFlag("prefix_only", "ngram: index only prefixes", "false"),
	}, codeOptions)
)

// Parameters of the other types.
var (
	jsonPath = Param{
		Name: "path", Help: "the key whose values are indexed", Default: "required", Optional: true,
		Form: "a top-level key of letters, digits and _; Lance uses no index for a nested one", parse: topLevelKey,
	}
	bloomParams = []Param{
		optionalNumber("number_of_items", "rows per zone", 1, 1<<31-1, "8192"),
		{Name: probability, Help: "false positive rate", Default: "0.00057", Optional: true, Form: "a number above 0 and below 1", parse: share},
	}
	minHashParams = []Param{
		{Name: tokenizer.Name, Help: "tokenizer", Words: []string{"simple", "whitespace", "icu", "icu/split", "ngram"}, Default: "simple", Optional: true},
		optionalNumber("num_bands", "LSH bands, a divisor of num_hashes; more match less similar texts", 1, 1024, "16"),
		optionalNumber("num_hashes", "hashes per text; more raise accuracy and size", 1, 4096, "128"),
		optionalNumber("shingle_size", "tokens per shingle", 1, 64, "3"),
	}
)

func wordList(text string) (string, bool) {
	words := strings.Split(text, ",")
	if strings.HasPrefix(text, "[") && json.Unmarshal([]byte(text), &words) != nil {
		return "", false
	}
	list, _ := json.Marshal(words) // strings always encode
	return string(list), text != ""
}

func topLevelKey(text string) (string, bool) {
	odd := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '_' }
	return text, text != "" && !strings.ContainsFunc(text, odd)
}

func share(text string) (string, bool) {
	x, err := strconv.ParseFloat(text, 64)
	return strconv.FormatFloat(x, 'g', -1, 64), err == nil && x > 0 && x < 1
}

// Metric is the name of the parameter that says how a vector index compares two vectors.
const Metric = "metric"

// Metrics are the ways in which vector indexes compare two vectors.
func Metrics() (names []string) {
	for _, d := range defs {
		for _, p := range d.Params {
			for _, word := range p.Words {
				if p.Name == Metric && !slices.Contains(names, word) {
					names = append(names, word)
				}
			}
		}
	}
	return names
}
