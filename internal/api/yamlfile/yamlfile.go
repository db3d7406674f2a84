// Package yamlfile parses the YAML and JSON files that people write. The library reads their encodings and line ends.
package yamlfile

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"regexp"

	"go.yaml.in/yaml/v4"
)

// Read returns the documents of a file. Each has its top node as its only content. The nodes have the text as it was
// written, so the caller decides what a value means. An error never quotes the file, which may hold a secret.
func Read(data []byte) (documents []*yaml.Node, err error) {
	// JSON escapes an emoji as a surrogate pair, which YAML forbids. Formatting writes the character itself.
	if bytes.Contains(bytes.ToLower(data), []byte(`\ud`)) {
		formatted, err := jsontext.AppendFormat(nil, data, jsontext.Multiline(true))
		if err == nil {
			data = formatted
		}
	}
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	for {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return documents, nil
		}
		if err != nil {
			return nil, explain(err)
		}
		if err := check(&document); err != nil {
			return nil, err
		}
		documents = append(documents, &document)
	}
}

// explain adds the next step to an error of the library. Only its scanner and its parser never quote the file.
func explain(err error) error {
	fault, ok := errors.AsType[*yaml.LoadError](err)
	switch {
	case !ok || fault.Stage == yaml.ReaderStage:
		return errors.New("it is neither UTF-8 text nor UTF-16 with a byte order mark; save it as UTF-8, without control characters")
	case fault.Stage != yaml.ScannerStage && fault.Stage != yaml.ParserStage:
		return fmt.Errorf("line %d: YAML takes a leading * for an alias and a ! for a tag; put the value in quotes", fault.Mark.Line)
	case fault.Message == "found incompatible YAML document":
		return fmt.Errorf("line %d: remove the %%YAML directive", fault.Mark.Line)
	}
	message := fault.Message
	if fault.ContextMsg != "" && fault.ContextMark.Line != fault.Mark.Line {
		message += fmt.Sprintf(" %s from line %d", fault.ContextMsg, fault.ContextMark.Line)
	}
	return fmt.Errorf(`line %d: %s; use plain spaces and no tabs, check the indentation, close quotes and brackets, and quote a value that has * or ": "`, fault.Mark.Line, message)
}

var (
	// pasted matches what a word processor puts where YAML expects its own quotes and spaces.
	pasted = regexp.MustCompile(`^[“”„‘’«»]|(^-?|:)[\p{Cf}\xa0\x{202f}\x{3000}]|[\p{Cf}\xa0\x{202f}\x{3000}]$`)
	// thousands matches the rest of a number that a comma has split, as in {rows: 100,000}.
	thousands = regexp.MustCompile(`^\d`)
)

// check refuses valid YAML that says something other than its author meant.
func check(n *yaml.Node) error {
	if n.Kind == yaml.ScalarNode && n.Style == 0 && pasted.MatchString(n.Value) {
		return fmt.Errorf("line %d: it has typographic quotes, a no-break space or an invisible character; type it again with plain ones", n.Line)
	}
	for i, child := range n.Content {
		isFlowKey := n.Kind == yaml.MappingNode && n.Style == yaml.FlowStyle && i%2 == 0
		if isFlowKey && thousands.MatchString(child.Value) && n.Content[i+1].ShortTag() == "!!null" {
			return fmt.Errorf("line %d: inside { } a comma ends the value; write the number without commas, or put it in quotes", child.Line)
		}
		if err := check(child); err != nil {
			return err
		}
	}
	return nil
}
