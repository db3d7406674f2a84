package lancedb

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/intake"
)

func TestParametersBecomeProperties(t *testing.T) {
	for body, want := range map[string]string{
		`{"index_type":"IVF_PQ","metric_type":"l2","sample_rate":256,"max_iterations":50,"num_bits":8}`:              "IVF_PQ map[metric:l2 num_bits:8]",
		`{"index_type":"IVF_PQ","sample_rate":9,"max_iterations":5,"target_partition_size":100}`:                     "IVF_PQ map[max_iterations:5 sample_rate:9 target_partition_size:100]",
		`{"index_type":"FTS","lance_tokenizer":null,"base_tokenizer":"simple","preserve_original":false}`:            "FTS map[base_tokenizer:auto]",
		`{"index_type":"FTS","base_tokenizer":"code","preserve_original":false,"min_ngram_length":3}`:                "FTS map[base_tokenizer:code preserve_original:false]",
		`{"index_type":"FTS","max_token_length":null,"custom_stop_words":["a,b"]}`:                                   `FTS map[custom_stop_words:["a,b"] max_token_length:65536]`,
		`{"index_type":"PLUGIN","plugin_type":"JSON","params":{"path":"null","target_index_type":"btree"}}`:          "JSON map[path:null]",
		`{"index_type":"PLUGIN","plugin_type":"JSON","params":{"path":"a","target_index_type":"bitmap"}}`:            "refused",
		`{"index_type":"PLUGIN","plugin_type":"BLOOMFILTER","column":"a","params":{"column":"b","probability":0.1}}`: "refused",
	} {
		var given map[string]json.RawMessage
		if err := json.Unmarshal([]byte(body), &given); err != nil {
			t.Fatal(err)
		}
		got := "refused"
		if unwrapPlugin(given) == nil {
			s := intake.Submission{IndexType: plainText(given["index_type"]), Properties: map[string]string{}}
			if choose(&s, given) == nil {
				got = fmt.Sprint(s.IndexType, " ", s.Properties)
			}
		}
		if got != want {
			t.Errorf("%s becomes %s, want %s", body, got, want)
		}
	}
}
