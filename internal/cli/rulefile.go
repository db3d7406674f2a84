package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
)

// maxRuleFile bounds a file of rules, in bytes.
const maxRuleFile = 1 << 20

// yaml12 is a directive that the library refuses, although it reads such documents.
var yaml12 = regexp.MustCompile(`(?m)^(\x{FEFF}?%YAML +)1\.2\b`)

// readRules reads a file of rules. A word that means nothing is an error.
func (a *cli) readRules(path string) ([]job.Rule, error) {
	var data []byte
	var err error
	if path == "-" {
		data, err = io.ReadAll(io.LimitReader(a.In, maxRuleFile+1))
	} else {
		data, err = readFile("FILE", path, maxRuleFile)
	}
	if err != nil {
		return nil, err
	}
	if len(data) > maxRuleFile {
		return nil, usagef("%s has more than %d bytes; split it", path, maxRuleFile)
	}
	data = yaml12.ReplaceAll(data, []byte("${1}1.1"))
	var rules []job.Rule
	for documents := yaml.NewDecoder(bytes.NewReader(data)); ; {
		var document any
		switch err := documents.Decode(&document); {
		case errors.Is(err, io.EOF) && len(rules) == 0:
			return nil, usagef("%s has no rules", path)
		case errors.Is(err, io.EOF):
			return rules, nil
		case err != nil:
			return nil, usagef("%s: %v", path, err)
		case document == nil: // only comments, or a separator at the end
			continue
		}
		more, err := rulesOf(document, data)
		if err != nil {
			return nil, usagef("%s: %v", path, err)
		}
		rules = append(rules, more...)
	}
}

// rulesOf reads one YAML document of a file.
func rulesOf(document any, file []byte) ([]job.Rule, error) {
	top, _ := document.(map[string]any)
	if top["rules"] == nil {
		return nil, errors.New(`each document of a file of rules has to begin with "rules:"`)
	}
	list, _ := top["rules"].([]any)
	for _, item := range list {
		rule, _ := item.(map[string]any)
		if words, ok := rule["never"].(string); ok {
			rule["never"] = strings.FieldsFunc(words, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
		}
		if err := readSizes(rule); err != nil {
			return nil, err
		}
	}
	text, err := json.Marshal(document)
	if err != nil {
		return nil, err
	}
	var rules api.Rules
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&rules); err != nil {
		return nil, errors.New(fileError(err, file))
	}
	if err := repeatedKey(document); err != nil {
		return nil, err
	}
	return rules.Rules, nil
}

// readSizes turns sizes such as 500MB into bytes.
func readSizes(rule map[string]any) (err error) {
	indexes, _ := rule["indexes"].([]any)
	for _, item := range indexes {
		index, _ := item.(map[string]any)
		if size, ok := index["max_size"].(string); ok {
			if index["max_size"], err = text.ParseSize(size); err != nil {
				return fmt.Errorf("max_size: %w", err)
			}
		}
	}
	return nil
}

// repeatedKey finds keys that differ only in case. The JSON decoder takes them for one, and would drop a value.
func repeatedKey(node any) error {
	children, _ := node.([]any)
	mapping, _ := node.(map[string]any)
	seen := map[string]bool{}
	for key, value := range mapping {
		if key = strings.ToLower(key); seen[key] {
			return fmt.Errorf("%s stands twice, in different case; keep one", key)
		}
		seen[key], children = true, append(children, value)
	}
	for _, child := range children {
		if err := repeatedKey(child); err != nil {
			return err
		}
	}
	return nil
}

// examples are what people write otherwise than the file has it.
var examples = map[string]string{
	"rules":         "rules: [{tables: lake/**}]",
	"indexes":       "indexes: [{column: vector}]",
	"set":           "set: [metric=cosine]",
	"recall":        "indexes: [{column: vector, recall: 0.95}]",
	"max_size":      "indexes: [{column: vector, max_size: 500MB}]",
	"never":         "never: [WORK, ...], with any of optimize, replace, compact, cleanup and check",
	"oldest_reader": "oldest_reader: lancedb-0.30.0",
}

// fileError says what does not fit into a file, in the file's words, and in which line.
func fileError(err error, file []byte) string {
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		text := strings.TrimPrefix(err.Error(), "json: ")
		word := strings.Trim(strings.TrimPrefix(text, "unknown field "), `"`)
		if example := examples[word]; example != "" { // in the wrong place
			return lineOf(file, word) + text + "; write it as " + example
		}
		return lineOf(file, word) + text + didYouMean(word)
	}
	word := wrong.Field[strings.LastIndexByte(wrong.Field, '.')+1:]
	line := lineOf(file, word)
	if example := examples[word]; example != "" {
		return line + "write it as " + example
	}
	switch {
	case wrong.Type == reflect.TypeFor[job.Duration]():
		return line + word + " takes a time with its unit, as 30m"
	case wrong.Type.Kind() == reflect.Int64:
		return line + word + " takes a number"
	}
	return line + word + " takes a text"
}

// lineOf names the first line of a file with a word and a colon.
func lineOf(file []byte, word string) string {
	if i := bytes.Index(file, []byte(word+":")); i >= 0 && word != "" {
		return fmt.Sprintf("line %d: ", 1+bytes.Count(file[:i], []byte("\n")))
	}
	return ""
}

// didYouMean names the word of a rule that is like another.
func didYouMean(word string) string {
	for _, of := range []reflect.Type{reflect.TypeFor[job.Rule](), reflect.TypeFor[job.RuleIndex]()} {
		for field := range of.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if d := job.EditDistance(word, name); d > 0 && d <= 2 {
				return "; did you mean " + name + "?"
			}
		}
	}
	return ""
}
