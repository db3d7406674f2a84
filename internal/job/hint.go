package job

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"unicode"
)

// Quoted is a word as a shell takes it.
func Quoted(word string) string {
	if word != "" && !strings.ContainsFunc(word, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("-_./:,=@%+", r)
	}) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// CreateCommand is the command that builds an index. Without a name, it gets the usual one.
func CreateCommand(table, column, index string) string {
	command := "lancemaster index create " + Quoted(table) + " " + Quoted(column)
	if index != "" && NormalizeIndexName(index) != NormalizeIndexName(column+"_idx") {
		command += " --name " + Quoted(index)
	}
	return command
}

// RebuildCommand is the command that builds an index again. With a recall, the worker chooses the type.
func RebuildCommand(table, column, index string, recall float64) string {
	command := CreateCommand(table, column, index) + " --replace"
	if recall != 0 {
		command += fmt.Sprintf(" --recall %g", recall)
	}
	return command
}

var anyTable = regexp.MustCompile(`lancemaster \w+ \w+ TABLE\b`)

// ForTable names a table in the commands of a text whose author did not know it.
func ForTable(text, table, catalog string) string {
	if table = Quoted(table); catalog != "" {
		table += " --catalog " + Quoted(catalog)
	}
	return anyTable.ReplaceAllStringFunc(text, func(command string) string { return strings.TrimSuffix(command, "TABLE") + table })
}

// FormatRecall writes a measured recall. It rounds down, so that one below its target never looks equal to it.
func FormatRecall(recall float64) string {
	return fmt.Sprintf("%.3f", math.Floor(recall*1000+1e-6)/1000)
}
