// Package rulefile reads maintenance rules from YAML or JSON.
package rulefile

import (
	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/lenient"
	"github.com/lancemaster/lancemaster/internal/api/yamlfile"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

// MaxBytes bounds a file of rules, in bytes.
const MaxBytes = 1 << 20

// fileRule is a rule that may give all of its vector indexes a goal, as flags do.
type fileRule struct {
	rule.Rule
	rule.IndexGoal
}

// Read reads all documents of a file.
func Read(data []byte) (rules []rule.Rule, err error) {
	file, err := yamlfile.Read(data)
	if err != nil {
		return nil, err
	}
	for _, node := range file.Documents {
		top := node.Content[0]
		var document struct {
			Rules []fileRule `json:"rules"`
		}
		if err := lenient.Decode(top, &document); err != nil {
			return nil, file.Explain(err)
		}
		if document.Rules == nil && top.ShortTag() != "!!null" { // else only comments, or a separator at the end
			return nil, &yamlfile.Error{Line: top.Line, Message: `each document of a file of rules has to begin with "rules:" and a list`}
		}
		for _, r := range document.Rules {
			if refusal := r.SetDefaults(&r.Rule); refusal != nil {
				return nil, refusal
			}
			rules = append(rules, r.Rule)
		}
	}
	return rules, api.RespellRules(rules)
}
