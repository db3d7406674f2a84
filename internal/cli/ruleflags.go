package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lancemaster/lancemaster/internal/job/rule"
)

// ruleFlags are the flags of keep and run that change a rule.
type ruleFlags struct {
	indexes []string
	goal    rule.IndexGoal
}

func (a *cli) addRuleFlags(cmd *cobra.Command, k *ruleFlags) {
	a.goalFlags(cmd, &k.goal)
	flags := cmd.Flags()
	flags.StringSliceVar(&k.indexes, "index", nil, "COLUMN or COLUMN:TYPE, an index that each table gets; COLUMN may have colons; may be repeated, and replaces all that the rule has")
	for _, f := range rule.Fields() {
		switch f.Kind {
		case rule.Text:
			flags.String(f.Flag(), "", f.Help+"; default: "+f.Default)
		case rule.Switch:
			flags.Bool(f.Flag(), false, f.Help+"; --"+f.Flag()+"=false takes that back")
		case rule.List:
			flags.StringSlice(f.Flag(), nil, f.Help+": "+strings.Join(f.Choices, ", "))
			a.complete(cmd, f.Flag(), f.Choices...)
		case rule.Nested: // --index and the goal's flags
		}
	}
}

// read returns the flags that were given as an edit, which still lacks its tables.
func (k *ruleFlags) read(flags *pflag.FlagSet) (rule.Edit, error) {
	e := rule.Edit{Vectors: k.goal}
	if flags.Changed("index") {
		e.Columns = append([]string{}, k.indexes...) // an empty list is given, too
	}
	for _, f := range rule.Fields() {
		if f.Kind == rule.Nested || !flags.Changed(f.Flag()) {
			continue
		}
		if err := e.Set(f, flagText(flags.Lookup(f.Flag()))); err != nil {
			return e, usagef("--%s: %v", f.Flag(), err)
		}
	}
	return e, nil
}

func flagText(flag *pflag.Flag) string {
	if list, ok := flag.Value.(pflag.SliceValue); ok {
		return strings.Join(list.GetSlice(), ",")
	}
	return flag.Value.String()
}
