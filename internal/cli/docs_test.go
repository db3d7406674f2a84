package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	inlineCommand = regexp.MustCompile("`(lancemaster [^`]*)`")
	shellComment  = regexp.MustCompile(`\s+[#|] .*$`) // or the rest of a pipeline
	substitution  = regexp.MustCompile(`\$\([^)]*\)`)
)

// commandsIn returns the commands of this program that a page shows, in blocks of shell
// and in the text.
func commandsIn(page string) []string {
	var out []string
	inShell := false
	page = strings.ReplaceAll(page, "\\\n", " ")
	var text strings.Builder
	for line := range strings.Lines(page) {
		line = strings.TrimSpace(line)
		switch {
		case strings.HasPrefix(line, "```"):
			inShell = !inShell && line == "```sh"
		case !inShell:
			text.WriteString(line + " ")
		case strings.HasPrefix(line, "lancemaster "):
			out = append(out, shellComment.ReplaceAllString(line, ""))
		}
	}
	for _, m := range inlineCommand.FindAllStringSubmatch(text.String(), -1) {
		out = append(out, m[1])
	}
	return out
}

// shellWords splits a command as a shell would, as far as the pages need it.
func shellWords(command string) []string {
	var out []string
	command = substitution.ReplaceAllString(command, "x")
	for i, part := range strings.Split(command, `"`) {
		if i%2 == 1 {
			out = append(out, part)
			continue
		}
		out = append(out, strings.Fields(part)...)
	}
	return out
}

// Every command that the documentation shows is one that this program has, with flags
// that it has.
func TestTheDocumentsCommandsExist(t *testing.T) {
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	inFolders, err := filepath.Glob("../../docs/*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	checked := 0
	for _, path := range append(append(pages, inFolders...), "../../README.md") {
		page, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, command := range commandsIn(string(page)) {
			args := shellWords(command)[1:]
			if strings.HasPrefix(command, "lancemaster_") || len(args) == 0 {
				continue
			}
			checked++
			found, rest, err := Command().Find(args)
			switch {
			case err != nil:
				t.Errorf("%s: %s: %v", filepath.Base(path), command, err)
				continue
			case strings.Contains(found.Use, " "): // it has arguments of its own
			case found.HasSubCommands() && len(found.Flags().Args()) == 0 && len(rest) > 0 && !strings.HasPrefix(rest[0], "-") && !strings.Contains(rest[0], ">"):
				t.Errorf("%s: %s: %s has no command %q", filepath.Base(path), command, found.CommandPath(), rest[0])
				continue
			}
			if err := found.ParseFlags(rest); err != nil && !strings.Contains(err.Error(), "help") {
				t.Errorf("%s: %s: %v", filepath.Base(path), command, err)
			}
		}
	}
	if checked < 50 {
		t.Errorf("only %d commands were found", checked)
	}
}
