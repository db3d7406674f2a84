package lancedb

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// renamed are the parameters of theirs that we know by another name.
var renamed = map[string]string{"metric_type": "metric", "distance_type": "metric"}

// defaults are the values that their clients send if nobody has chosen one. They are left out, so that such a request
// stays one that every backend builds, and a rebuild keeps what the old index has.
var defaults = map[string]string{
	"sample_rate": "256", "max_iterations": "50", "min_ngram_length": "3", "max_ngram_length": "3",
	"prefix_only": "false", "block_size": "128", "split_identifiers": "false", "split_on_numerics": "false", "preserve_original": "false",
	"index_operators": "false", "target_index_type": "btree",
}

// tokenizerOptions are always taken over with their tokenizer, whose own defaults may be others.
var tokenizerOptions = map[string][]string{
	"ngram": {"min_ngram_length", "max_ngram_length", "prefix_only"},
	"code":  {"split_identifiers", "split_on_numerics", "preserve_original", "index_operators"},
}

// unwrapPlugin turns the request of a ScalarPlugin into that of the type which it names.
func unwrapPlugin(given map[string]json.RawMessage) error {
	if plainText(given["index_type"]) != "PLUGIN" || given["plugin_type"] == nil {
		return nil
	}
	var params map[string]json.RawMessage
	if raw := given["params"]; raw != nil && json.Unmarshal(raw, &params) != nil {
		return invalid("params is no JSON object")
	}
	for name, raw := range params {
		if !isParameter(name) && defaults[name] == "" {
			return notChosen(name)
		}
		given[name] = raw
	}
	given["index_type"] = given["plugin_type"]
	delete(given, "plugin_type")
	delete(given, "params")
	return nil
}

// choose takes over what a request says of the index.
func choose(s *intake.Submission, given map[string]json.RawMessage) (err error) {
	options := tokenizerOptions[plainText(given["base_tokenizer"])]
	for name, raw := range given {
		switch text := plainText(raw); {
		case name == "column":
			err = errors.Join(err, json.Unmarshal(raw, &s.Column))
		case name == "name":
			err = errors.Join(err, json.Unmarshal(raw, &s.IndexName))
		case name == "replace":
			if text == "false" {
				s.Mutation = mutation.Create
			}
		case name == "index_type", name == "identity", name == "context", slices.Contains(targetFields, name): // see checkFields
		case name == "max_token_length" && string(raw) == "null":
			s.Properties[name] = "65536" // their word for no limit
		case string(raw) == "null", text != "" && defaults[name] == text && !slices.Contains(options, name):
		case renamed[name] != "":
			s.Properties[renamed[name]] = text
		case isParameter(name):
			s.Properties[name] = text
		default:
			return notChosen(name)
		}
	}
	if err != nil {
		return invalid("the request cannot be read: %v", err)
	}
	openTokenizer(s)
	return nil
}

// openTokenizer takes their default tokenizer for none. They always send it, and under it a search finds nothing in
// Chinese text. Wherever it works, the worker chooses it too.
func openTokenizer(s *intake.Submission) {
	if kind, _ := indextype.Parse(s.IndexType); kind == indextype.Inverted && s.Properties["base_tokenizer"] == "simple" {
		s.Properties["base_tokenizer"] = indextype.AutoTokenizer
	}
}

func isParameter(name string) bool {
	return slices.ContainsFunc(indextype.All(), func(d indextype.Def) bool { return d.Name.Takes(name) })
}

func notChosen(name string) error {
	return invalid("%.64s cannot be chosen here", name).
		Then(remedy.Do("leave it out"))
}

// plainText spells a JSON value as a property.
func plainText(raw json.RawMessage) string {
	var text string
	if json.Unmarshal(raw, &text) != nil {
		return strings.TrimSpace(string(raw))
	}
	return text
}
