package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/config"
)

// helpGroup is a heading in the help, with the commands or flags under it, the most common first.
type helpGroup struct {
	title string
	names []string
}

// tasks group the commands. The first group ends the first screen of the help, which is for a user with one folder.
var tasks = []helpGroup{
	{"Maintain a folder of tables", []string{"scan", "learn", "run", "up", "status", "reclaim", "verify", "repair", "undo"}},
	{"Protect batch jobs and training runs", []string{"hold", "pin"}},
	{`Manage rules, tables and jobs while "up" or a cluster runs`, []string{"keep", "rule", "plan", "apply", "index", "table", "job", "doctor", "settings"}},
	{"About this program", []string{"help", "version", "completion"}},
	{"Run a cluster", []string{"serve", "worker", "catalog", "cluster", "health", "config", "snapshot"}},
	{"Use third-party backends", []string{"backend"}},
	{"Control access with certificates and tokens", []string{"tls", "token"}},
}

// rootFlagGroup has the flags of the program itself that are not for the connection to a master.
var rootFlagGroup = helpGroup{"Flags", []string{"output", "help", "version"}}

// ruleFlagGroups group the flags of run and keep.
var ruleFlagGroups = []helpGroup{
	{"Common Flags", []string{"index", "dry-run", "quiet", "timeout"}},
	{"Vector Index Flags", []string{"metric", "recall", "filter", "unfiltered", "max-size"}},
	{"Protection Flags", []string{"keep-versions", "never", "hours", "oldest-reader", "accept-client-bugs", "fresh-handles", "erase-within", "protect-narrower"}},
	{"Maintenance Flags", []string{"lag", "rows", "verify", "verify-bytes", "repair", "unlearn"}},
	{"Rule Flags", []string{"tables", "rules", "forget"}},
	{"Machine Flags", []string{"job-memory", "slots", "short-slots", "data", "option", "python", "log-level", "stop-with-stdin"}},
}

// briefHelps are for the commands whose help shows only the common flags. Their reference and man pages have all.
var briefHelps = map[string]struct {
	flags []string
	rest  string
}{
	"lancemaster learn": {
		[]string{"yes", "keep-versions", "never", "data", "addr", "output"},
		"The command also takes the flags for rules, machines and access that lancemaster run --help shows.\nSee docs/reference/cli/learn.md.",
	},
}

// helpCmd is cobra's own, but for a topic that does not exist being an error.
func (a *cli) helpCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND]...",
		Short: "Show the help of a command",
		Long:  "Show the help of a command, as --help does.\n\n" + exitPlain,
		RunE: func(cmd *cobra.Command, args []string) error {
			found, rest, err := cmd.Root().Find(args)
			if err != nil || len(rest) > 0 {
				return unknownCommand(found, args[len(args)-max(len(rest), 1)])
			}
			return found.Help()
		},
	}
}

// help shows that of a command. The program's own has its commands before the rest of its description.
func (a *cli) help(cmd *cobra.Command, _ []string) {
	width := output.WidthOf(a.Out)
	lead := cmd.Long
	var rest string
	if !cmd.HasParent() {
		lead, rest, _ = strings.Cut(lead, "\n\n")
	}
	var usage []string
	if cmd.Runnable() && cmd.HasParent() {
		usage = append(usage, "  "+cmd.UseLine())
	}
	if cmd.HasAvailableSubCommands() {
		usage = append(usage, "  "+cmd.CommandPath()+" [command]")
	}
	sections := []string{reflowed(lead, width), section("Usage", strings.Join(usage, "\n"))}
	sections = append(sections, section("Examples", cmd.Example))
	sections = slices.Concat(sections, commandSections(cmd, width), flagSections(cmd, width), []string{reflowed(rest, width)})
	fmt.Fprintln(a.Out, strings.Join(slices.DeleteFunc(sections, func(s string) bool { return s == "" }), "\n\n"))
}

func section(title, body string) string {
	if body == "" {
		return ""
	}
	return title + ":\n" + strings.TrimRight(body, "\n")
}

// reflowed fits the paragraphs of a description to a terminal, each up to its first indented line.
func reflowed(description string, width int) string {
	paragraphs := strings.Split(description, "\n\n")
	for i, p := range paragraphs {
		prose, _, _ := strings.Cut(p, "\n ")
		if width > 0 && !strings.HasPrefix(p, " ") {
			paragraphs[i] = output.Fill(strings.ReplaceAll(prose, "\n", " "), "", width) + p[len(prose):]
		}
	}
	return strings.Join(paragraphs, "\n\n")
}

// withOthers adds a group for the names that are in none.
func withOthers(groups []helpGroup, title string, names []string) []helpGroup {
	others := slices.DeleteFunc(names, func(name string) bool {
		return slices.ContainsFunc(groups, func(g helpGroup) bool { return slices.Contains(g.names, name) })
	})
	return append(slices.Clip(groups), helpGroup{title, others})
}

func commandSections(cmd *cobra.Command, width int) (sections []string) {
	var names []string
	lines := map[string]string{}
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() || sub.Name() == "help" {
			names = append(names, sub.Name())
			lines[sub.Name()] = output.Wrap(fmt.Sprintf("  %-*s  %s", sub.NamePadding(), sub.Name(), sub.Short), width) + "\n"
		}
	}
	groups := []helpGroup{{"Available Commands", names}}
	if !cmd.HasParent() {
		groups = tasks
	}
	for _, g := range groups {
		var body strings.Builder
		for _, name := range g.names {
			body.WriteString(lines[name])
		}
		sections = append(sections, section(g.title, body.String()))
	}
	return sections
}

func flagSections(cmd *cobra.Command, width int) (sections []string) {
	if brief, isBrief := briefHelps[cmd.CommandPath()]; isBrief {
		return []string{flagSection(cmd.Flags(), helpGroup{"Common Flags", brief.flags}, width), reflowed(brief.rest, width)}
	}
	own := cmd.LocalFlags()
	var names []string
	own.VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	groups := []helpGroup{{"Flags", names}}
	switch {
	case !cmd.HasParent():
		groups = withOthers([]helpGroup{rootFlagGroup}, "Connection Flags", names)
	case own.Lookup("lag") != nil:
		groups = withOthers(ruleFlagGroups, "Other Flags", names)
	}
	for _, g := range groups {
		sections = append(sections, flagSection(own, g, width))
	}
	return append(sections, section("Global Flags", cmd.InheritedFlags().FlagUsagesWrapped(width)))
}

func flagSection(flags *pflag.FlagSet, g helpGroup, width int) string {
	set := new(pflag.FlagSet) // it keeps the order
	for _, name := range g.names {
		if f := flags.Lookup(name); f != nil {
			set.AddFlag(f)
		}
	}
	return section(g.title, set.FlagUsagesWrapped(width))
}

func (a *cli) completionCmd() *cobra.Command {
	cmd := a.leaf(&cobra.Command{
		Use:   "completion SHELL",
		Short: "Print the completion script of a shell",
		Long: `Print the completion script of a shell: bash, zsh, fish or powershell.

` + exitPlain,
		Example: `  source <(lancemaster completion bash)
  lancemaster completion zsh > "${fpath[1]}/_lancemaster"
  lancemaster completion fish > ~/.config/fish/completions/lancemaster.fish`,
		ValidArgs: []string{"bash", "zsh", "fish", "powershell"},
	}, func(_ context.Context, cmd *cobra.Command, args []string) error {
		root := cmd.Root()
		switch args[0] {
		case "bash":
			return root.GenBashCompletionV2(a.Out, true)
		case "zsh":
			return root.GenZshCompletion(a.Out)
		case "fish":
			return root.GenFishCompletion(a.Out, true)
		case "powershell":
			return root.GenPowerShellCompletionWithDesc(a.Out)
		}
		return exit.Usagef("%q is not a shell that completion is written for: bash, zsh, fish or powershell", args[0])
	})
	return cmd
}

func (a *cli) versionCmd() *cobra.Command {
	return a.leaf(&cobra.Command{
		Use:   "version",
		Short: "Print this program's version",
		Long: `Print this program's version, as --version does. "lancemaster health" shows the masters' versions.

` + exitPlain,
		Example: `  lancemaster version
  lancemaster version -o json`,
	}, func(context.Context, *cobra.Command, []string) error {
		return a.Done(config.BuildInfo(), "%s", versionText())
	})
}

func versionText() string {
	b := config.BuildInfo()
	if b.Modified {
		b.Revision += ", modified"
	}
	return fmt.Sprintf("lancemaster %s (revision %s, %s)", b.Version, b.Revision, b.Go)
}
