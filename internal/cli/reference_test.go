package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lancemaster/lancemaster/internal/cli/clidocs"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
)

// sharedTopics are the paragraphs and flags that the help of several commands has, and the reference only once.
func sharedTopics() []clidocs.Topic {
	a := newCLI(Streams{}, nil)
	flags := func(add func(*cobra.Command)) *pflag.FlagSet {
		cmd := new(cobra.Command)
		add(cmd)
		anySpelling(cmd)
		return cmd.Flags()
	}
	return []clidocs.Topic{
		{Title: "Naming a table", Text: tableHelp},
		{Title: "Patterns of tables", Text: manyHelp},
		{Title: "Naming tables by their folder", Text: tablesHelp},
		{Title: "Reading without a master", Text: readHelp},
		{Title: "Waiting for a job", Text: waitHelp},
		{Title: "Exit statuses of a job", Text: exitWait},
		{Title: "Job flags", Flags: flags(func(cmd *cobra.Command) { a.jobFlags(cmd, new(submission)) })},
		{Title: "Machine flags", Flags: flags(func(cmd *cobra.Command) { a.addLocalFlags(cmd, new(localFlags)) })},
		{Title: "The flag --stale", Flags: flags(func(cmd *cobra.Command) { a.staleRead(cmd) })},
		{Title: "Rule flags", Link: "keep.md#lancemaster-keep", Flags: flags(func(cmd *cobra.Command) { a.addRuleFlags(cmd, new(ruleFlags)) })},
		{Title: "The file of rules", Link: "apply.md#lancemaster-apply", Text: ruleFileHelp()},
		{
			Title: "Tables and flags of all pin commands", Link: "pin.md#lancemaster-pin", Text: pinTableHelp,
			Flags: flags(func(cmd *cobra.Command) { new(pinFlags).addTo(cmd) }),
		},
		{
			Title: "Flags of a catalog", Link: "catalog.md#lancemaster-catalog-create", Text: catalogHelp,
			Flags: flags(func(cmd *cobra.Command) { a.catalogFlags(cmd, new(catalog.Catalog), new([]string)) }),
		},
		{
			Title: "The configuration keys, each of which is a flag", Link: "../configuration.md", Text: configHelp,
			Flags: flags(func(cmd *cobra.Command) { a.configuration(cmd) }),
		},
	}
}

// The reference pages match the commands' help. Each top-level command has a page, and no page is left from a removed
// command.
func TestTheReferenceIsCurrent(t *testing.T) {
	const dir = "../../docs/reference/cli"
	root := Command()
	var groups []clidocs.Group
	for _, g := range tasks {
		groups = append(groups, clidocs.Group{Title: g.title, Names: g.names})
	}
	reference := clidocs.Reference{Topics: sharedTopics(), UsualExit: exitPlain}
	want := map[string]string{"README.md": reference.Overview(root, groups)}
	for _, top := range root.Commands() {
		if top.IsAvailableCommand() && top.Name() != "help" {
			want[top.Name()+".md"] = reference.Page(top)
		}
	}
	if len(want) < 10 {
		t.Fatalf("only %d pages", len(want))
	}
	for name, text := range want {
		path := filepath.Join(dir, name)
		if *rewrite {
			if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != text {
			t.Errorf("%s is not what the commands say (%v); run make docs-generate", path, err)
		}
	}
	pages, err := filepath.Glob(filepath.Join(dir, "*.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range pages {
		if name := filepath.Base(path); want[name] == "" && name != "lanceworker-stub.md" {
			if *rewrite {
				if err := os.Remove(path); err != nil {
					t.Fatal(err)
				}
				continue
			}
			t.Errorf("%s is of a command that does not exist; run make docs-generate", path)
		}
	}
}
