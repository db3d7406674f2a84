// Package hint builds the commands on tables and indexes that messages suggest.
package hint

import (
	"encoding/csv"
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// columnWord is a column as an argument. Lance's backticks keep it from being taken for a flag.
func columnWord(column string) string {
	if top, _, _ := strings.Cut(column, "."); strings.HasPrefix(top, "-") {
		column = "`" + top + "`" + column[len(top):]
	}
	return column
}

// CreateCommand is the command that builds an index. Without a name, it gets the usual one.
func CreateCommand(table, column, index string) remedy.Command {
	command := remedy.Lancemaster("index", "create", table, columnWord(column))
	if index != "" && indextype.NormalizeName(index) != indextype.NormalizeName(column+"_idx") {
		command = command.With("--name", index)
	}
	return command
}

// RebuildCommand is the command that builds an index again. With a recall, the worker chooses the type.
func RebuildCommand(table, column, index string, recall float64) remedy.Command {
	command := CreateCommand(table, column, index).With("--replace")
	if recall != 0 {
		command = command.With("--recall", fmt.Sprint(recall))
	}
	return command
}

// KeepCommand is the command that puts one table under a rule.
func KeepCommand(table string) remedy.Command {
	return remedy.Lancemaster("keep", rule.OnlyTable(table))
}

// RetentionCommand is the command that has the rule for some tables compact them and clean them up.
func RetentionCommand(tables string, keep times.Duration) remedy.Command {
	return remedy.Lancemaster("keep", tables, "--keep-versions", keep.AsFlag())
}

// MetricCommand is the command that has the rule for some tables index a column for a metric. has are the indexes that it keeps.
func MetricCommand(tables string, has []rule.Index, column, metric string) remedy.Command {
	if !(&rule.Rule{Indexes: has}).Names(column) {
		has = append(slices.Clip(has), rule.Index{Column: column})
	}
	return remedy.Lancemaster("keep", tables).With(IndexFlags(has)...).With("--metric", metric)
}

// WithoutColumnCommand is the command that takes the indexes on a column out of a rule. The others keep their settings.
func WithoutColumnCommand(r *rule.Rule, column string) remedy.Command {
	others := slices.DeleteFunc(slices.Clone(r.Indexes), func(x rule.Index) bool { return x.Column == column })
	if len(others) == 0 {
		return remedy.Lancemaster("keep", r.Tables, "--index", "")
	}
	return remedy.Lancemaster("keep", r.Tables).With(IndexFlags(others)...)
}

// UnlearnCommand is the command that takes a column out of what was learned of the tables of a pattern.
func UnlearnCommand(tables, column string) remedy.Command {
	return remedy.Lancemaster("keep", tables, "--unlearn", column)
}

// IndexFlags are those that ask for some indexes.
func IndexFlags(indexes []rule.Index) (flags remedy.Command) {
	for _, x := range indexes {
		flags = append(flags, "--index", indexArgument(x))
	}
	return flags
}

// indexArgument writes an index so that it passes the flag's list of comma-separated values, and its trimming.
func indexArgument(x rule.Index) string {
	if strings.TrimSpace(x.Column) != x.Column {
		x.Column = "`" + strings.ReplaceAll(x.Column, ".", "`.`") + "`"
	}
	var field strings.Builder
	_ = csv.NewWriter(&field).WriteAll([][]string{{x.Word()}}) // it writes to memory
	return strings.TrimSuffix(field.String(), "\n")
}

// DropCommand is the command that drops an index.
func DropCommand(table, index string) remedy.Command {
	return remedy.Lancemaster("index", "drop", table, index)
}

// RepairCommand is the command that plans a table's repair, and asks before it changes anything.
func RepairCommand(table string) remedy.Command { return remedy.Lancemaster("repair", table) }

// SeeIndexes is the step of listing the indexes of a table.
func SeeIndexes(table string) remedy.Step {
	return remedy.Run("see the indexes with", remedy.Lancemaster("index", "list", table))
}

// TableArgs are the arguments that name a table. The catalog may be empty.
func TableArgs(table, catalog string) []string {
	if catalog == "" {
		return []string{table}
	}
	return []string{table, "--catalog", catalog}
}
