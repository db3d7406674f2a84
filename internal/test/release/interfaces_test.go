package release

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/cli"
	"github.com/lancemaster/lancemaster/internal/cli/stubcli"
	"github.com/lancemaster/lancemaster/internal/test/pylance"
)

var (
	programs = flag.String("programs", "", "for record.sh: write interfaces.txt from the programs in this folder")
	recordTo = flag.String("to", "", "for record.sh: the file to write")
	source   = flag.String("source", "", "for record.sh: their source tree")
)

func TestInterfaces(t *testing.T) {
	file := filepath.Join("testdata", previousRelease, "interfaces.txt")
	if *programs != "" {
		all := slices.Concat(commands(t, "lancemaster"), commands(t, "lanceworker-stub"), declared(t, *source))
		slices.Sort(all)
		check(t, os.WriteFile(*recordTo, []byte(strings.Join(slices.Compact(all), "\n")+"\n"), 0o644))
		return
	}
	now := declared(t, "../../..")
	roots := map[string]*cobra.Command{"lancemaster": cli.Command(), "lanceworker-stub": stubcli.Command(io.Discard, io.Discard)}
	for line := range strings.SplitSeq(strings.TrimSpace(read(t, file)), "\n") {
		program, usage, _ := strings.Cut(line, " ")
		if root := roots[program]; !slices.Contains(now, line) && (root == nil || !accepts(root, usage)) {
			t.Errorf("removed or changed: %s", line)
		}
	}
}

var (
	subcommandLine = regexp.MustCompile(`(?m)^  ([a-z-]+) `)
	flagLine       = regexp.MustCompile(`(?m)^  (?:(-\w), |    )(--[\w-]+)( \S+)?`)
)

// commands reads a released command's help, and has a line for each of its flags and those of its subcommands.
func commands(t *testing.T, words ...string) (lines []string) {
	t.Helper()
	help, err := exec.CommandContext(t.Context(), filepath.Join(*programs, words[0]), append(slices.Clone(words[1:]), "--help")...).Output()
	check(t, err)
	var flags, subcommands string
	_, usage, _ := strings.Cut(string(help), "\nUsage:\n")
	for section := range strings.SplitSeq(usage, "\n\n") {
		title, text, titled := strings.Cut(section, ":\n")
		switch {
		case strings.HasSuffix(title, "Flags") && title != "Global Flags":
			flags += text + "\n"
		case titled && !slices.Contains([]string{"Aliases", "Examples", "Global Flags"}, title): // a group of commands
			subcommands += text + "\n"
		}
	}
	for _, m := range flagLine.FindAllStringSubmatch(flags, -1) {
		for name := range strings.FieldsSeq(m[1] + " " + m[2]) {
			if strings.Contains(m[3], "[=") {
				name += " [VALUE]"
			} else if m[3] != "" {
				name += " VALUE"
			}
			lines = append(lines, strings.Join(words, " ")+" "+name)
		}
	}
	for _, m := range subcommandLine.FindAllStringSubmatch(subcommands, -1) {
		lines = append(lines, commands(t, append(slices.Clone(words), m[1])...)...)
	}
	return lines
}

// accepts reports whether this build knows a usage like "job list --limit VALUE". Aliases and hidden flags count.
func accepts(root *cobra.Command, usage string) bool {
	usage, takesValue := strings.CutSuffix(usage, " VALUE")
	usage, optional := strings.CutSuffix(usage, " [VALUE]")
	words := strings.Fields(usage)
	cmd, rest, err := root.Find(words[:len(words)-1])
	if err != nil || len(rest) > 0 {
		return false
	}
	cmd.InitDefaultHelpFlag()
	cmd.InitDefaultVersionFlag()
	name := strings.TrimLeft(words[len(words)-1], "-")
	f := cmd.Flag(name)
	if len(name) == 1 {
		f = cmd.Flags().ShorthandLookup(name)
	}
	return f != nil && takesValue == (f.NoOptDefVal == "") && (!optional || f.Value.Type() != "bool")
}

// declared lists the interfaces of a source tree. Other tests keep these files in step with the code.
func declared(t *testing.T, tree string) []string {
	t.Helper()
	reference := filepath.Join(tree, "docs/reference")
	module := pylance.Run(t, "module.py", filepath.Join(tree, "deploy/pip"))
	lines := slices.Concat(metrics(read(t, reference, "metrics.md")), openAPI(t, read(t, reference, "openapi.json")),
		configKeys(read(t, reference, "configuration.md")), strings.Split(strings.TrimSpace(string(module)), "\n"))
	files, err := filepath.Glob(filepath.Join(tree, "idl/*.thrift"))
	check(t, err)
	for _, file := range files {
		lines = append(lines, thrift(read(t, file))...)
	}
	return lines
}

var configRow = regexp.MustCompile("(?m)^\\| `([\\w.]+)` \\|")

func configKeys(page string) (lines []string) {
	for _, m := range configRow.FindAllStringSubmatch(page, -1) {
		lines = append(lines, "configuration key "+m[1])
	}
	return lines
}

var metricRow = regexp.MustCompile("(?m)^\\| `(lancemaster_\\w+)` \\| (\\w+) \\| ([^|]*) \\|")

func metrics(page string) (lines []string) {
	for _, m := range metricRow.FindAllStringSubmatch(page, -1) {
		lines = append(lines, "metric "+m[1]+" "+m[2])
		for label := range strings.FieldsSeq(strings.ReplaceAll(m[3], ",", "")) {
			lines = append(lines, "metric "+m[1]+" label "+label)
		}
	}
	return lines
}

var (
	thriftComment = regexp.MustCompile(`(?s:/\*.*?\*/)|//.*`)
	thriftBlock   = regexp.MustCompile(`(\w+) (\w+) \{([^}]*)\}`)
)

func thrift(idl string) (lines []string) {
	for _, m := range thriftBlock.FindAllStringSubmatch(thriftComment.ReplaceAllString(idl, ""), -1) {
		for member := range strings.Lines(m[3]) {
			if words := strings.Fields(member); len(words) > 0 {
				lines = append(lines, "thrift "+m[2]+" "+strings.Join(words, " "))
			}
		}
		if m[1] == "struct" { // a released program would not send a new required field
			lines = append(lines, fmt.Sprintf("thrift %s has %d required fields", m[2], strings.Count(m[3], ": required ")))
		}
	}
	return lines
}

type schema struct {
	Ref        string `json:"$ref"`
	Type       any
	Enum       []any
	Items      *schema
	Properties map[string]*schema
	Required   []string
}

type body struct {
	Content map[string]struct{ Schema *schema }
}

type document struct {
	Components struct{ Schemas map[string]*schema }
	Paths      map[string]map[string]struct {
		OperationID string
		Parameters  []struct {
			Name, In string
			Schema   *schema
		}
		RequestBody body
		Responses   map[string]body
	}
}

func (s *schema) facts(path string) []string {
	switch {
	case s == nil:
		return nil
	case s.Ref != "":
		return []string{path + " " + filepath.Base(s.Ref)}
	}
	lines := append(s.Items.facts(path+"[]"), fmt.Sprint(path, " ", s.Type))
	for _, word := range s.Enum {
		lines = append(lines, fmt.Sprint(path, " = ", word))
	}
	for name, field := range s.Properties {
		lines = append(lines, field.facts(path+"."+name)...)
	}
	return lines
}

// required lists what a request must have. A released client would not send a new required field.
func (d *document) required(path string, s *schema) (lines []string) {
	switch {
	case s == nil:
		return nil
	case s.Ref != "":
		return d.required(path, d.Components.Schemas[filepath.Base(s.Ref)])
	case s.Properties == nil:
		return d.required(path+"[]", s.Items)
	}
	for name, field := range s.Properties {
		lines = append(lines, d.required(path+"."+name, field)...)
	}
	return append(lines, fmt.Sprint(path, " requires ", slices.Sorted(slices.Values(s.Required))))
}

func openAPI(t *testing.T, text string) (lines []string) {
	t.Helper()
	var d document
	check(t, json.Unmarshal([]byte(text), &d))
	for name, s := range d.Components.Schemas {
		lines = append(lines, s.facts("schema "+name)...)
	}
	for path, methods := range d.Paths {
		for method, op := range methods {
			id := "operation " + op.OperationID + " "
			lines = append(lines, id+strings.ToUpper(method)+" "+path)
			lines = append(lines, d.required(id+"request", op.RequestBody.Content["application/json"].Schema)...)
			for _, p := range op.Parameters {
				lines = append(lines, p.Schema.facts(id+p.In+" "+p.Name)...)
			}
			bodies := map[string]body{"request": op.RequestBody}
			maps.Copy(bodies, op.Responses)
			for name, b := range bodies {
				for media, content := range b.Content {
					lines = append(lines, content.Schema.facts(id+name+" "+media)...)
				}
			}
		}
	}
	return lines
}
