package job_test

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
)

// The page is made from the table: go test ./internal/job -run TestIndexTypesPage -rewrite
func TestIndexTypesPage(t *testing.T) {
	const file = "../../docs/reference/index-types.md"
	var b strings.Builder
	b.WriteString(pageStart)
	for _, d := range indextype.All() {
		name := strings.Join(append([]string{string(d.Name)}, d.Aliases...), ", also ")
		if d.Extended {
			name += "†"
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", name, d.Help, columnsOf(d), readers.Since(d.Name, mutation.Create).Number())
	}
	fmt.Fprintf(&b, pageNotes, typesThat(func(d indextype.Def) bool { return !d.Announced }))
	writeProperties(&b)
	b.WriteString(pageEnd)
	unsupported := readPylance(t).Unsupported
	for _, name := range slices.Sorted(maps.Keys(unsupported)) {
		fmt.Fprintf(&b, "| %s | %s |\n", name, unsupported[name])
	}
	if *rewrite {
		if err := os.WriteFile(file, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if page, err := os.ReadFile(file); err != nil || string(page) != b.String() {
		t.Errorf("%s is not what the table says (%v); run with -rewrite\n%s", file, err, jobtest.FirstDifference(string(page), b.String()))
	}
}

// floatVectors are the columns that every vector index takes.
var floatVectors = regexp.MustCompile(`vectors of float16 or float32, vectors of float64†?, multivectors of floats†?`)

func columnsOf(d indextype.Def) string {
	var columns []string
	for _, kind := range d.Columns {
		columns = append(columns, kind.Name)
	}
	for _, kind := range d.MoreColumns {
		columns = append(columns, kind.Name+"†")
	}
	if d.Multiple > 0 {
		columns = append(columns, fmt.Sprintf("with a multiple of %d dimensions", d.Multiple))
	}
	if d.MinRows > 1 {
		columns = append(columns, fmt.Sprintf("with at least %d rows", d.MinRows))
	}
	return floatVectors.ReplaceAllString(strings.Join(columns, ", "), "float vectors")
}

func typesThat(match func(indextype.Def) bool) string {
	var names []string
	for _, d := range indextype.All() {
		if match(d) {
			names = append(names, string(d.Name))
		}
	}
	return strings.Join(names, ", ")
}

const pageStart = `# Index types

<!-- Generated from internal/job/indextype by TestIndexTypesPage. -->

| type | use | columns | oldest Lance |
|---|---|---|---|
`

const pageNotes = `
"Float vectors" are vectors of float16, float32 or float64†, and multivectors† of floats. A type is built only if the table's oldest reader has
at least the Lance in the last column. Some tables, columns and parameters need a [newer Lance](older-applications.md).

Without ` + "`--type`" + `, the worker [chooses the type](builds.md#how-the-type-is-chosen). Set parameters with ` + "`--set NAME=VALUE`" + `.

Only lancemaster's workers build what is marked †. A third-party backend builds %s, and any other type that it announces.
Without ` + "`--type`" + `, such a backend gets the first type that fits the column.
`

const pageEnd = `
## Tokenizers

| base_tokenizer | splits | for |
|---|---|---|
| simple | at spaces and punctuation | languages with spaces between words |
| whitespace | at spaces | words with punctuation in them |
| raw | not at all | exact values |
| icu | by Unicode's rules and dictionaries | Chinese, Japanese, Thai and mixed text |
| icu/split | like icu, and at all punctuation | such text with paths or identifiers in it |
| ngram | into n-grams | substrings |
| code | into identifiers | source code |
| auto | as the worker chooses, also in a rebuild | text whose language has changed; it may turn remove_stop_words off |

By default, a rebuild keeps the old tokenizer. For a new index, the worker samples the column, and normally chooses simple. If over 2 % of the
texts are in a script without spaces between words, the worker chooses icu and keeps stop words. If most texts are in such a script,
and the table's oldest reader predates Lance 8, the worker chooses ngram with 1 to 2 characters. The job's result names the tokenizer,
and warns if a search would miss words of the sample.

## Unsupported features of pylance

| feature | reason |
|---|---|
`

// writeProperties lists each property once for the types that have it in the same form.
func writeProperties(b *strings.Builder) {
	for _, vector := range []bool{true, false} {
		var rows []string
		types := map[string][]string{}
		count := 0
		for _, d := range indextype.All() {
			if d.Name.Takes("metric") != vector {
				continue
			}
			count++
			for _, p := range d.Params {
				row := fmt.Sprintf("| `%s`%s | %%s | %s | %s | %s |\n", p.Name, map[bool]string{true: "†"}[p.Optional], p.Help, valuesOf(p), p.Default)
				if types[row] = append(types[row], string(d.Name)); len(types[row]) == 1 {
					rows = append(rows, row)
				}
			}
		}
		title := "other"
		if vector {
			title = "vector"
			slices.Sort(rows)
		}
		fmt.Fprintf(b, "\n## Parameters of %s indexes\n\n| parameter | types | meaning | values | default |\n|---|---|---|---|---|\n", title)
		for _, row := range rows {
			of := strings.Join(types[row], ", ")
			switch {
			case len(types[row]) == count:
				of = "all"
			case of == typesThat(func(d indextype.Def) bool { return strings.Contains(string(d.Name), "HNSW") }):
				of = "all with HNSW"
			}
			b.WriteString(strings.Replace(row, "%s", of, 1))
		}
	}
}

func valuesOf(p indextype.Param) (text string) {
	switch most := fmt.Sprint(p.Max); {
	case p.Form != "":
		text = p.Form
	case p.Words != nil:
		text = strings.Join(p.Words, ", ")
	case p.Min == p.Max:
		text = most
	case p.Divides:
		text = fmt.Sprintf("%d to `%s`, a divisor of the dimension", p.Min, p.Setting)
	case p.Setting != "":
		text = fmt.Sprintf("%d to `%s`", p.Min, p.Setting)
	default:
		text = fmt.Sprintf("%d to %s", p.Min, most)
	}
	for _, word := range p.MoreWords {
		text += ", " + word + "†"
	}
	if p.MoreMax > 0 {
		text += fmt.Sprintf(", or %d to %d†", p.MoreMin, p.MoreMax)
	}
	return text
}

func TestParseIndexType(t *testing.T) {
	for text, want := range map[string]indextype.Type{
		"ivf_pq": indextype.IVFPQ, "IVF_PQ": indextype.IVFPQ, "Ivf_Pq": indextype.IVFPQ, "btree": indextype.BTree,
		"Bitmap": indextype.Bitmap, "inverted": indextype.Inverted, "fts": indextype.Inverted, "": "", "ivfpq": "", " btree": "",
	} {
		if got, ok := indextype.Parse(text); got != want || ok != (want != "") {
			t.Errorf("%q: %q, %v", text, got, ok)
		}
	}
}
