package job

import (
	"encoding/json"
	"maps"
	"slices"
)

// The table of index types has two parts. The basic part is what masters of level 1, workers without a protocol and other
// backends know. A job that uses anything beyond it is extended: it needs level 2, and a worker of WorkerProtocol.

// basic returns the type without its extensions.
func (d IndexTypeDef) basic() IndexTypeDef {
	if d.Extended {
		return IndexTypeDef{Name: d.Name}
	}
	d.MoreColumns, d.Params = nil, slices.DeleteFunc(slices.Clone(d.Params), func(p Param) bool { return p.Optional })
	for i := range d.Params {
		d.Params[i].MoreWords, d.Params[i].MoreMin, d.Params[i].MoreMax = nil, 0, 0
	}
	return d
}

// extends reports whether an index on a column, with the properties that a request gives, is beyond the basic part.
func (d IndexTypeDef) extends(given map[string]string, c Column, s Settings) bool {
	basic := d.basic()
	_, refusal := basic.given(given, c, s)
	return !basic.takes(c) || refusal != nil
}

// Define sets the index that ChooseIndex has returned for a request with the given properties.
func (s *Spec) Define(kind IndexType, properties string, given map[string]string, c Column, settings Settings, level int32) *Refusal {
	s.IndexType, s.Column, s.PropertiesJSON = kind, c.Name, properties
	d, _ := findIndexType(string(kind))
	named, _ := d.given(given, c, settings) // ChooseIndex has read them
	if kind == IndexInverted {
		s.openTokenizer(named, level)
	}
	if kind == IndexJSON && s.Mutation == MutationCreate && named[jsonPath.Name] == "" {
		return refuse(CodeInvalid, "a JSON index needs the key whose values it holds", "give it as --set path=KEY")
	}
	if s.Extended = d.extends(named, c, settings); s.Extended && level < 2 {
		return aboveLevel("this index type, column type or parameter", 2, level)
	}
	return nil
}

// openTokenizer leaves the tokenizer and what goes with it to the worker, unless the request names one. It corrects named
// to what the job then asks of the worker.
func (s *Spec) openTokenizer(named map[string]string, level int32) {
	if name := named[tokenizer.Name]; name != "" && name != AutoTokenizer {
		return
	}
	properties := s.Properties()
	if named[tokenizer.Name] == AutoTokenizer && named[stopWords.Name] == stopWords.Default {
		delete(named, stopWords.Name) // LanceDB's clients always send it, and it does not suit every tokenizer
	}
	delete(named, tokenizer.Name)
	properties[tokenizer.Name] = tokenizer.Default
	if level >= 2 {
		maps.DeleteFunc(properties, func(name, _ string) bool {
			return named[name] == "" && (name == tokenizer.Name || name == stemming.Name || name == stopWords.Name)
		})
		if s.Mutation == MutationReplace { // what that leaves out, it inherits
			properties[tokenizer.Name], named[tokenizer.Name] = AutoTokenizer, AutoTokenizer
		}
	}
	text, _ := json.Marshal(properties) // strings always encode
	s.PropertiesJSON = string(text)
}

// level is the feature level of the masters that know the type.
func (t IndexType) level() int32 {
	if d, _ := findIndexType(string(t)); d.Extended {
		return 2
	}
	return 1
}

// level is the feature level of the masters that accept the parameters.
func (x RuleIndex) level() int32 {
	for _, pair := range x.Set {
		var known, basic bool
		for _, d := range indexTypes {
			if x.Type == "" || d.named(string(x.Type)) {
				known, basic = known || d.accepts(pair), basic || d.basic().accepts(pair)
			}
		}
		if known && !basic {
			return 2
		}
	}
	return 1
}
