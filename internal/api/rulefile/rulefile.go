// Package rulefile reads maintenance rules from YAML or JSON.
package rulefile

import (
	"cmp"
	"encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/lenient"
	"github.com/lancemaster/lancemaster/internal/api/yamlfile"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/value"
)

// MaxBytes bounds a file of rules, in bytes.
const MaxBytes = 1 << 20

type document struct {
	// Each rule may give all of its vector indexes a goal, as flags do.
	Rules []struct {
		rule.Rule
		rule.IndexGoal
	} `json:"rules"`
}

// Read reads all documents of a file.
func Read(data []byte) (rules []rule.Rule, err error) {
	nodes, err := yamlfile.Read(data)
	if err != nil {
		return nil, err
	}
	for _, node := range nodes {
		top := node.Content[0]
		if top.ShortTag() == "!!null" { // only comments, or a separator at the end
			continue
		}
		d, err := decode(top)
		if err != nil {
			return nil, err
		}
		if d.Rules == nil {
			return nil, fmt.Errorf(`line %d: each document of a file of rules has to begin with "rules:" and a list`, top.Line)
		}
		for _, r := range d.Rules {
			// The goal must see the canonical names of types and parameters.
			if err := api.RespellRule(&r.Rule); err != nil {
				return nil, err
			}
			if refusal := r.SetDefaults(&r.Rule); refusal != nil {
				return nil, refusal
			}
			rules = append(rules, r.Rule)
		}
	}
	return rules, api.RespellRules(rules)
}

// decode turns a document into JSON, and reads that as the API reads a request.
func decode(top *yaml.Node) (d document, err error) {
	lines := map[string]int{}
	if err := takeLiterally(top, &yaml.Node{Line: top.Line}, "", lines); err != nil {
		return d, err
	}
	var tree any
	err = top.Decode(&tree)
	if fault, ok := errors.AsType[*yaml.LoadError](err); ok {
		return d, fmt.Errorf("line %d: %s", fault.Mark.Line, fault.Message)
	}
	if err != nil {
		return d, err
	}
	text, err := json.Marshal(tree)
	if err != nil {
		return d, err
	}
	text, err = lenient.Rewrite(text, reflect.TypeFor[document]())
	if bad, ok := errors.AsType[*lenient.Error](err); ok {
		return d, fmt.Errorf("line %d: %w", cmp.Or(lines[bad.Path], top.Line), bad)
	}
	if err != nil {
		return d, err
	}
	return d, json.Unmarshal(text, &d, json.RejectUnknownMembers(true))
}

// insteadOfZero has what people may mean by a zero, which would be stored as the default.
var insteadOfZero = map[string]string{
	"lag": "10s", "rows": "1", "rows_share": "rows: 1", "recall": "a target, as 0.9", "max_size": "a size, as 2GB", "max_share": "a share, as 25%",
	"keep_versions": "a short time, as 1h", "verify": "never: [verify]", "verify_bytes": "never: [verify]", "erase_within": "a time, as 30d",
}

var (
	neverZero   = slices.Sorted(maps.Keys(insteadOfZero))
	zero        = regexp.MustCompile(`^0[^1-9]*$`)
	jsonInteger = regexp.MustCompile(`^(0|[1-9]\d*)$`)
)

// takeLiterally marks the scalars in the value of a key as strings, so that YAML gives them no meaning of its own, and
// records their lines by path. A key in double quotes is JSON, as programs write it: there a size may be a number of bytes,
// and a zero stands for the default.
func takeLiterally(n, key *yaml.Node, path string, lines map[string]int) error {
	lines[path] = key.Line
	isJSON := key.Style == yaml.DoubleQuotedStyle
	if !isJSON && zero.MatchString(cmp.Or(n.Alias, n).Value) {
		if name, ok := value.Word(key.Value, neverZero...); ok {
			return fmt.Errorf("line %d: %s: it cannot be 0; leave it out for the default, or write %s", n.Line, name, insteadOfZero[name])
		}
	}
	staysNumber := isJSON && jsonInteger.MatchString(n.Value)
	if n.Kind == yaml.ScalarNode && n.ShortTag() != "!!null" && !staysNumber {
		n.Tag = "!!str"
	}
	for i, child := range n.Content {
		var err error
		switch {
		case n.Kind == yaml.SequenceNode:
			err = takeLiterally(child, &yaml.Node{Line: child.Line}, fmt.Sprintf("%s[%d]", path, i), lines)
		case i%2 == 1:
			err = takeLiterally(child, n.Content[i-1], path+"."+n.Content[i-1].Value, lines)
		case child.Kind != yaml.ScalarNode:
			err = fmt.Errorf("line %d: a key must be a name; put a value that begins with { in quotes", child.Line)
		case child.ShortTag() != "!!merge":
			child.Tag = "!!str"
		}
		if err != nil {
			return err
		}
	}
	return nil
}
