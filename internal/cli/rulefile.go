package cli

import (
	"fmt"
	"io"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/lenient"
	"github.com/lancemaster/lancemaster/internal/api/yamlfile"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

// maxRuleFile bounds a file of rules, in bytes.
const maxRuleFile = 1 << 20

// readRules reads a file of rules. A word that means nothing is an error.
func (a *cli) readRules(path string) ([]rule.Rule, error) {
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
	rules, err := rulesOf(data)
	switch {
	case err != nil:
		return nil, usagef("%s: %v", path, err)
	case len(rules) == 0:
		return nil, usagef("%s has no rules", path)
	}
	return rules, nil
}

// fileRule is a rule that may give all of its vector indexes a goal, as flags do.
type fileRule struct {
	rule.Rule
	rule.IndexGoal
}

// rulesOf reads all documents of a file.
func rulesOf(data []byte) (rules []rule.Rule, err error) {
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
				return nil, fmt.Errorf("%s; %s", refusal.Message, refusal.Next)
			}
			rules = append(rules, r.Rule)
		}
	}
	return rules, api.RespellRules(rules)
}
