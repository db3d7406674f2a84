package job_test

import (
	"encoding/json"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
)

// pylance is the list that the engine's tests hold against pylance and against the engine.
type pylance struct {
	Types       map[string][]string `json:"types"`
	Vectors     []string            `json:"every vector index"`
	Tokenizers  []string            `json:"tokenizers"`
	Unsupported map[string]string   `json:"unsupported"`
}

func readPylance(t *testing.T) (list pylance) {
	t.Helper()
	text, err := os.ReadFile("../worker/engine/tests/pylance.json")
	if err == nil {
		err = json.Unmarshal(text, &list)
	}
	if err != nil {
		t.Fatal(err)
	}
	return list
}

func TestIndexTypesAreThoseOfPylance(t *testing.T) {
	list := readPylance(t)
	if got := len(indextype.All()); got != len(list.Types) {
		t.Errorf("%d types, want %v", got, slices.Sorted(maps.Keys(list.Types)))
	}
	for _, d := range indextype.All() {
		want, listed := list.Types[string(d.Name)]
		if d.Name.Takes("metric") {
			want = slices.Concat(want, list.Vectors)
		}
		var got []string
		for _, p := range d.Params {
			got = append(got, p.Name)
			words := slices.Sorted(slices.Values(slices.Concat(p.Words, p.MoreWords)))
			if d.Name == indextype.Inverted && p.Name == "base_tokenizer" && !slices.Equal(words, append([]string{indextype.AutoTokenizer}, list.Tokenizers...)) {
				t.Errorf("the tokenizers are %v", words)
			}
		}
		slices.Sort(got)
		if slices.Sort(want); !listed || !slices.Equal(got, want) {
			t.Errorf("%s takes %v, want %v", d.Name, got, want)
		}
	}
}

const floatVector = "fixed_size_list of float32"

func define(m mutation.Kind, asked, columnType, set string) (job.Spec, *refuse.Refusal) {
	settings, _ := settings.New(nil)
	c := indextype.Column{Name: "c", Type: columnType, Rows: 1000}
	if strings.Contains(columnType, " of ") {
		c.Dimension = 48
	}
	given := rule.Index{Set: strings.Fields(set)}.Properties()
	spec := job.Spec{Mutation: m}
	kind, properties, refusal := indextype.Choose(asked, given, c, settings, true)
	if refusal == nil {
		refusal = spec.Define(kind, properties, given, c, settings)
	}
	return spec, refusal
}

func TestExtendedJobsNeedAWorker(t *testing.T) {
	for _, tt := range []struct{ asked, column, set, want string }{
		{"", "fixed_size_list of float64", "", `"index_type":"IVF_PQ"`},
		{"", "fixed_size_list of uint8", "", `"index_type":"IVF_FLAT","metric":"hamming"`},
		{"", "multivector of float32", "", `"metric":"cosine"`},
		{"ivf_pq", floatVector, "num_bits=4", `"num_sub_vectors":"6"`},
		{"ivf_pq", floatVector, "sample_rate=9", `"sample_rate":"9"`},
		{"ivf_sq", floatVector, "target_partition_size=99", `"metric":"l2","target_partition_size":"99"`},
		{"ivf_hnsw_sq", floatVector, "ef_construction=40", `"ef_construction":"40"`},
		{"ivf_hnsw_rq", floatVector, "", `"num_bits":"5"`},
		{"fts", "utf8", "base_tokenizer=ICU", `"base_tokenizer":"icu"`},
		{"fts", "utf8", "base_tokenizer=ngram", `"remove_stop_words":"false","stem":"false"`},
		{"fts", "utf8", "custom_stop_words=a,b", `"custom_stop_words":"[\"a\",\"b\"]"`},
		{"fts", "list<utf8>", "", `"language"`},
		{"btree", "int64", "zone_size=100", `{"index_type":"BTREE","zone_size":"100"}`},
		{"bloomfilter", "int64", "probability=.010", `"probability":"0.01"`},
		{"json", "json", "path=Key", `"path":"Key"`},
		{"btree", "bool", "", ""},
		{"", "binary", "", ""},
		{"", "geometry", "", ""},
		{"fm", "utf8", "", ""},
	} {
		spec, refusal := define(mutation.Create, tt.asked, tt.column, tt.set)
		if refusal != nil || !spec.Extended || job.LevelOf(spec) != 2 || !strings.Contains(spec.PropertiesJSON, tt.want) {
			t.Errorf("%v: %+v, %v", tt, spec, refusal)
		}
	}
}

func TestBasicJobsKeepTheirProperties(t *testing.T) {
	for _, tt := range []struct {
		asked, column, set string
		kind               indextype.Type
		want               string
	}{
		{"", floatVector, "", indextype.IVFPQ, `{"index_type":"IVF_PQ","metric":"l2","num_bits":"8","num_partitions":"1","num_sub_vectors":"3"}`},
		{"ivf_rq", floatVector, "num_bits=4", indextype.IVFRQ, `{"index_type":"IVF_RQ","metric":"l2","num_bits":"4","num_partitions":"1"}`},
		{"", "bool", "", indextype.Bitmap, ""},
		{"", "int64", "", indextype.BTree, ""},
		{"", "list<utf8>", "", indextype.LabelList, ""},
		{"zonemap", "int64", "", indextype.ZoneMap, ""},
	} {
		spec, refusal := define(mutation.Replace, tt.asked, tt.column, tt.set)
		if refusal != nil || spec.Extended || job.LevelOf(spec) != 1 || spec.IndexType != tt.kind || spec.PropertiesJSON != tt.want {
			t.Errorf("%v: %+v, %v", tt, spec, refusal)
		}
	}
}

func TestTheWorkerChoosesAnUnnamedTokenizer(t *testing.T) {
	for _, tt := range []struct {
		mutation   mutation.Kind
		set        string
		want       string
		anyBackend bool
	}{
		{mutation.Create, "", "", true},
		{mutation.Create, "base_tokenizer=auto", "", true},
		{mutation.Create, "base_tokenizer=simple", "simple", true},
		{mutation.Replace, "base_tokenizer=auto", "auto", false},
	} {
		spec, refusal := define(tt.mutation, "fts", "utf8", tt.set)
		if refusal != nil || spec.Properties()["base_tokenizer"] != tt.want || spec.Extended == tt.anyBackend {
			t.Errorf("%v: %+v, %v", tt, spec, refusal)
		}
	}
}

func TestContradictionsAreRefused(t *testing.T) {
	for _, tt := range [][4]string{
		{"", floatVector, "metric=hamming", "is for vectors of uint8"},
		{"", "fixed_size_list of uint8", "metric=l2", "only by hamming"},
		{"ivf_pq", "fixed_size_list of uint8", "", "choose IVF_FLAT or IVF_HNSW_FLAT"},
		{"", "multivector of float32", "metric=dot", "only by cosine"},
		{"", "fixed_size_list of int8", "", "no index can be built"},
		{"ivf_pq", floatVector, "num_bits=4 num_sub_vectors=3", "even"},
		{"ivf_pq", floatVector, "num_bits=6", "8 or 4"},
		{"ivf_hnsw_sq", floatVector, "m=200", "less than m"},
		{"fts", "utf8", "base_tokenizer=ngram with_position=true", "no positions"},
		{"fts", "utf8", "base_tokenizer=ngram max_ngram_length=2", "less than"},
		{"fts", "utf8", "document_granularity=list_element", "no list"},
		{"fts", "utf8", "custom_stop_words=" + strings.Repeat("word,", 1000), "more than"},
		{"bloomfilter", "int64", "probability=NaN", "above 0"},
		{"json", "json", "", "path=KEY"},
		{"json", "json", "path=a.b", "top-level"},
	} {
		if _, refusal := define(mutation.Create, tt[0], tt[1], tt[2]); refusal == nil || !strings.Contains(refusal.Error(), tt[3]) {
			t.Errorf("%.60v: %v", tt, refusal)
		}
	}
}

func TestRulesWithExtensionsNeedLevel2(t *testing.T) {
	for _, tt := range []struct {
		kind  indextype.Type
		set   string
		level int32
	}{
		{"", "metric=cosine", 1},
		{"", "num_bits=4", 1}, // IVF_RQ takes it
		{"", "nonsense=1", 1}, // it is refused as before
		{"fts", "base_tokenizer=raw", 1},
		{"", "metric=hamming", 2},
		{"", "sample_rate=9", 2},
		{"ivf_pq", "num_bits=4", 2},
		{"fts", "base_tokenizer=icu", 2},
		{"fm", "", 2},
	} {
		rule := rule.Rule{Indexes: []rule.Index{{Column: "c", Type: tt.kind, Set: strings.Fields(tt.set)}}}
		if got := job.LevelOf(rule); got != tt.level {
			t.Errorf("%v: level %d", tt, got)
		}
	}
}

func checkFeatures(s *job.Spec, snapshot job.Snapshot) *refuse.Refusal {
	return s.Features(snapshot).Check(s.OldestReader, s.Mutation, s.IndexType)
}

func TestFeaturesThatOldReadersLack(t *testing.T) {
	doubles := job.Snapshot{SchemaContract: `{"flds":[{"nt":"fixed_size_list","vet":"float64"}]}`}
	flat := job.Spec{Mutation: mutation.Create, IndexType: indextype.IVFFlat, Options: job.Options{OldestReader: readers.Lance(4, 0)}}
	if checkFeatures(&flat, doubles) == nil || checkFeatures(&flat, job.Snapshot{}) != nil {
		t.Error("IVF_FLAT needs Lance 6 on float64 alone")
	}
	if types := flat.UnreadableTypes(doubles); types["IVF_FLAT"] == "" || types["IVF_SQ"] != "" {
		t.Errorf("a worker must avoid %v", types)
	}
	icu := job.Spec{Mutation: mutation.Create, IndexType: indextype.Inverted, PropertiesJSON: `{"base_tokenizer":"icu"}`}
	for reader, refused := range map[readers.LanceVersion]bool{readers.Lance(7, 0): true, readers.Lance(8, 0): false, 0: false} {
		if icu.OldestReader = reader; (checkFeatures(&icu, job.Snapshot{}) != nil) != refused {
			t.Errorf("icu for %v: refused must be %t", reader, refused)
		}
	}
}
