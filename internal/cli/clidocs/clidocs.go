// Package clidocs makes reference pages and man pages from a program's commands, so that they match --help. Cobra's own
// generator needs two more modules for man pages, and it makes one page per command without an overview. The output has
// no date and no machine name, so that builds can be repeated.
package clidocs

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

type paragraph struct {
	text    string
	literal bool // has lines that are indented: to be shown as they are
}

func paragraphs(text string) (out []paragraph) {
	for p := range strings.SplitSeq(strings.Trim(text, "\n"), "\n\n") {
		if p = strings.Trim(p, "\n"); p != "" {
			out = append(out, paragraph{text: p, literal: strings.HasPrefix(p, " ") || strings.Contains(p, "\n ")})
		}
	}
	return out
}

// children are the commands right below one that people are to know.
func children(cmd *cobra.Command) (out []*cobra.Command) {
	for _, c := range cmd.Commands() {
		if c.IsAvailableCommand() && c.Name() != "help" {
			out = append(out, c)
		}
	}
	return out
}

// walk visits a command and all below it, in the order of help.
func walk(cmd *cobra.Command, visit func(*cobra.Command)) {
	visit(cmd)
	for _, c := range children(cmd) {
		walk(c, visit)
	}
}

// visible are the flags that help shows, without cobra's own --help and --version.
func visible(flags *pflag.FlagSet) *pflag.FlagSet {
	out := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && f.Annotations[cobra.FlagSetByCobraAnnotation] == nil {
			out.AddFlag(f)
		}
	})
	return out
}

// acts reports whether a command does something itself. One with subcommands does if it has flags of its own.
func acts(cmd *cobra.Command) bool {
	return !cmd.HasAvailableSubCommands() || visible(cmd.LocalNonPersistentFlags()).HasFlags()
}

// unindent takes the indentation of the first line from all.
func unindent(text string) string {
	lines := strings.Split(strings.Trim(text, "\n"), "\n")
	indent := lines[0][:len(lines[0])-len(strings.TrimLeft(lines[0], " "))]
	for i := range lines {
		lines[i] = strings.TrimPrefix(lines[i], indent)
	}
	return strings.Join(lines, "\n")
}
