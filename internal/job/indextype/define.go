package indextype

import (
	"encoding/json"
	"maps"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/settings"
)

// Definition is the index that a job builds.
type Definition struct {
	Type       Type
	Properties string // JSON
	Extended   bool
}

// Define completes the index that Choose has returned for a request with the given properties.
func Define(x Definition, m mutation.Kind, given map[string]string, c Column, s settings.Settings) (Definition, *refuse.Refusal) {
	d, _ := Find(string(x.Type))
	named, _ := d.given(given, c, s) // Choose has read them
	if x.Type == Inverted {
		x.Properties = openTokenizer(x.Properties, named, m)
	}
	if x.Type == JSON && m == mutation.Create && named[jsonPath.Name] == "" {
		return x, refuse.With(refuse.CodeInvalid, "a JSON index needs the key whose values it holds", "give it as --set path=KEY")
	}
	x.Extended = d.extends(named, c, s)
	return x, nil
}

// openTokenizer leaves the tokenizer and what goes with it to the worker, unless the request names one. It corrects named
// to what the job then asks of the worker, and returns the job's properties.
func openTokenizer(stored string, named map[string]string, m mutation.Kind) string {
	if name := named[tokenizer.Name]; name != "" && name != AutoTokenizer {
		return stored
	}
	properties := DecodeProperties(stored)
	if named[tokenizer.Name] == AutoTokenizer && named[stopWords.Name] == stopWords.Default {
		delete(named, stopWords.Name) // LanceDB's clients always send it, and it does not suit every tokenizer
	}
	delete(named, tokenizer.Name)
	maps.DeleteFunc(properties, func(name, _ string) bool {
		return named[name] == "" && (name == tokenizer.Name || name == stemming.Name || name == stopWords.Name)
	})
	if m == mutation.Replace { // what that leaves out, it inherits
		properties[tokenizer.Name] = AutoTokenizer
		named[tokenizer.Name] = AutoTokenizer
	}
	text, _ := json.Marshal(properties) // strings always encode
	return string(text)
}
