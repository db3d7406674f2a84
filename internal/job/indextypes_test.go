package job_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
)

// The page is made from the table: go test ./internal/job -run TestIndexTypesPage -rewrite
func TestIndexTypesPage(t *testing.T) {
	const file = "../../docs/reference/index-types.md"
	var b strings.Builder
	b.WriteString("# Index types\n\nThis page is generated from `internal/job/indextypes.go`, against which requests are validated.\n\n" +
		"| type | use | columns | minimum rows | oldest Lance | built by |\n|---|---|---|---|---|---|\n")
	for _, d := range job.IndexTypes() {
		name, builders, columns := string(d.Name), "every backend", []string{}
		for _, alias := range d.Aliases {
			name += ", also " + alias
		}
		if d.Announced {
			builders = "workers that support it"
		}
		for _, kind := range d.Columns {
			columns = append(columns, kind.Name)
		}
		for _, kind := range d.MoreColumns {
			columns = append(columns, kind.Name+"†")
		}
		if d.Extended {
			name += "†"
		}
		if d.Multiple > 0 {
			columns = append(columns, fmt.Sprintf("with a multiple of %d dimensions", d.Multiple))
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %d | %s | %s |\n", name, d.Help, strings.Join(columns, ", "), d.MinRows, d.Name.Since().Number(), builders)
	}
	b.WriteString(pageNotes)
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
		t.Errorf("%s is not what the table says (%v); run with -rewrite\n%s", file, err, firstDifference(string(page), b.String()))
	}
}

const pageNotes = `
† requires feature level 2 and a worker of this release. Other backends never receive such a job.

Without ` + "`--type`" + `, the worker [chooses one](builds.md#how-the-type-is-chosen). Other backends get the first that fits the column.

"Oldest Lance" is the oldest version for which the type is built. Some tables, columns and parameters need a
[newer one](older-applications.md).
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

By default, a rebuild keeps the old tokenizer, and for a new index the worker samples the column. It chooses simple, unless
over 2 % of the texts are in a script without spaces between words. Then it chooses icu and keeps stop words. If most texts are,
and the table's oldest reader predates Lance 8, it chooses ngram with 1 to 2 characters. The job's result reports the choice,
and warns if words of the sample would not be found.

## Unsupported features of pylance 15

| feature | reason |
|---|---|
`

// writeProperties lists each property once for the types that have it in the same form.
func writeProperties(b *strings.Builder) {
	for _, vector := range []bool{true, false} {
		var rows []string
		types := map[string][]string{}
		count := 0
		for _, d := range job.IndexTypes() {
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
		fmt.Fprintf(b, "\n## Parameters of %s indexes\n\nSet them with `--set NAME=VALUE`.\n\n| parameter | types | meaning | values | default |\n|---|---|---|---|---|\n", title)
		for _, row := range rows {
			of := strings.Join(types[row], ", ")
			if len(types[row]) == count {
				of = "all"
			}
			b.WriteString(strings.Replace(row, "%s", of, 1))
		}
	}
}

func valuesOf(p job.Param) (text string) {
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
	for text, want := range map[string]job.IndexType{
		"ivf_pq": job.IndexIVFPQ, "IVF_PQ": job.IndexIVFPQ, "Ivf_Pq": job.IndexIVFPQ, "btree": job.IndexBTree,
		"Bitmap": job.IndexBitmap, "inverted": job.IndexInverted, "fts": job.IndexInverted, "": "", "ivfpq": "", " btree": "",
	} {
		if got, ok := job.ParseIndexType(text); got != want || ok != (want != "") {
			t.Errorf("%q: %q, %v", text, got, ok)
		}
	}
}

// FuzzChooseIndex: a chosen index has one stored form within the bounds. Asking for that form chooses it again.
func FuzzChooseIndex(f *testing.F) {
	f.Add("", "fixed_size_list of float32", int32(768), int64(1000), "num_partitions", "2", "metric", "L2")
	f.Add("IVF_PQ", "fixed_size_list of float16", int32(8), int64(-1), "NUM_SUB_VECTORS", "4", "num_partitions", "09")
	f.Add("fts", "utf8", int32(0), int64(1), "language", "german", "", "\"}")
	f.Add("btree", "int64", int32(0), int64(0), "", "", "", "")
	f.Add("", strings.Repeat("\x18", 1000), int32(0), int64(-1), "", "", "", "")
	f.Add("fts", "utf8", int32(0), int64(88), "language", "german", strings.Repeat("\xc1", 100), "")
	f.Add("fts", "utf8", int32(0), int64(88), "language", "german", strings.Repeat(`\`, 100), "")
	settings, _ := job.NewSettings(nil)
	f.Fuzz(func(t *testing.T, asked, kind string, dimension int32, rows int64, key1, value1, key2, value2 string) {
		vector := strings.HasPrefix(kind, "fixed_size_list")
		if vector != (dimension > 0) || rows < job.RowsUnknown {
			return // no column is like that
		}
		c := job.Column{Name: "c", Type: kind, Dimension: dimension, Rows: rows}
		given := map[string]string{key1: value1, key2: value2}
		if key1 == "" && key2 == "" {
			given = nil
		}
		got, text, refusal := job.ChooseIndex(asked, given, c, settings, true)
		if refusal != nil {
			if text != "" || got != "" && refusal.Code != job.CodeInvalid && refusal.Code != job.CodeColumn || len(refusal.Error()) > 500 {
				t.Errorf("%q, %q, %v", got, text, refusal)
			}
			return
		}
		i := slices.IndexFunc(job.IndexTypes(), func(d job.IndexTypeDef) bool { return d.Name == got })
		if i < 0 || len(text) > job.MaxProperties || text == "" && given != nil {
			t.Fatalf("%q: %q", got, text)
		}
		if text == "" {
			return
		}
		var stored map[string]string
		if err := json.Unmarshal([]byte(text), &stored); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		lacks := func(p job.Param) bool {
			return !p.Optional && stored[p.Name] == "" && (p.Name != "num_partitions" || stored["target_partition_size"] == "")
		}
		if stored["index_type"] != string(got) || slices.ContainsFunc(job.IndexTypes()[i].Params, lacks) {
			t.Errorf("%s of %s", text, got)
		}
		delete(stored, "index_type")
		if _, again, refusal := job.ChooseIndex(string(got), stored, c, settings, true); refusal != nil || again != text {
			t.Errorf("%s becomes %s, %v", text, again, refusal)
		}
	})
}
