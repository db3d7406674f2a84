// Package remedy describes the next step after a failure, a warning or a note. Its command is a list of arguments, so that
// no reader has to find it in a sentence.
package remedy

import (
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// Table and Catalog stand for a name that the author of a step does not know. See [Step.For].
const (
	Table   = "TABLE"
	Catalog = "CATALOG"
)

// Command is a command line, with the program first. Its arguments are not quoted.
type Command []string

// Lancemaster returns a command of this program.
func Lancemaster(args ...string) Command { return append(Command{"lancemaster"}, args...) }

// With returns the command with more arguments. Those of a hold come before its "--", which begins another program's.
func (c Command) With(args ...string) Command {
	if dash := slices.Index(c, "--"); dash >= 0 && slices.Contains(c[:dash], "hold") {
		return slices.Concat(c[:dash], args, c[dash:])
	}
	return slices.Concat(c, args)
}

// CallsMaster reports whether the command is a client of the master that --addr names.
func (c Command) CallsMaster() bool {
	others := []string{"scan", "up", "serve", "config", "tls", "version"}
	const name, subcommand = 1, 2
	if len(c) <= name || c[0] != "lancemaster" || slices.Contains(others, c[name]) {
		return false
	}
	startsWorker := c[name] == "worker" && (len(c) == subcommand || strings.HasPrefix(c[subcommand], "-"))
	local := [][]string{{"cluster", "init"}, {"cluster", "prepare-stop"}, {"cluster", "recover"}, {"snapshot", "inspect"}, {"snapshot", "restore"}}
	return !startsWorker && !slices.ContainsFunc(local, func(words []string) bool { return slices.Equal(words, c[name:min(len(c), subcommand+1)]) })
}

// String quotes the arguments for a shell.
func (c Command) String() string {
	words := make([]string, len(c))
	for i, arg := range c {
		words[i] = safetext.Quoted(arg)
	}
	return strings.Join(words, " ")
}

// Step is what to do next. Make one with [Do] or [Run], which keep its fields consistent.
type Step struct {
	Next    string  `json:"next,omitzero" doc:"what to do, in one line that ends with the command if there is one; missing: nothing"`
	Action  string  `json:"action,omitzero" doc:"next without its command; only beside command"`
	Command Command `json:"command,omitzero" doc:"the program and its arguments, not quoted"`
}

// Do returns a step without a command.
func Do(action string) Step { return Step{Next: action} }

// Run returns a step that ends with a command. The action leads up to it, as "rebuild it with", and may be empty.
func Run(action string, command Command) Step {
	if len(command) == 0 {
		return Do(action)
	}
	step := Step{Next: command.String(), Action: action, Command: command}
	if action != "" {
		step.Next = action + ": " + step.Next
	}
	return step
}

// Words returns the step without its command.
func (s Step) Words() string {
	if len(s.Command) == 0 {
		return s.Next
	}
	return s.Action
}

// Or returns the step, or another one if it is empty.
func (s Step) Or(other Step) Step {
	if s.Next == "" {
		return other
	}
	return s
}

// Unless returns no step if this one only leads to a command. A page calls it with its own.
func (s Step) Unless(shown Command) Step {
	if len(s.Command) >= len(shown) && slices.Equal(s.Command[:len(shown)], shown) {
		return Step{}
	}
	return s
}

// Preceded returns the step after some words, which end with their own punctuation.
func (s Step) Preceded(words string) Step { return Run(words+s.Words(), s.Command) }

// Before returns the step followed by another. A step has at most one command, so one that has its own stays as it is.
func (s Step) Before(then Step) Step {
	if s.Next == "" || len(s.Command) > 0 || len(then.Command) == 0 {
		return s.Or(then)
	}
	return Run(s.Next+", then", then.Command)
}

// After returns what happened and then the step, in one line. It is for logs and for the text fields of released JSON.
func (s Step) After(happened string) string {
	if s.Next == "" || happened == "" {
		return happened + s.Next
	}
	return happened + s.Suffix()
}

// Suffix is what [Step.After] adds to what happened.
func (s Step) Suffix() string {
	if s.Next == "" {
		return ""
	}
	return "; " + s.Next
}

// For puts arguments that name a table in the place of [Table]. Only the command's first operand counts, since a column
// may have that name, too.
func (s Step) For(table ...string) Step { return s.fill(Table, table...) }

// ForCatalog puts a name in the place of [Catalog].
func (s Step) ForCatalog(name string) Step { return s.fill(Catalog, name) }

func (s Step) fill(placeholder string, args ...string) Step {
	i := slices.IndexFunc(s.Command, func(arg string) bool { return !isSubcommand(arg) })
	if i < 0 || s.Command[i] != placeholder {
		return s
	}
	return Run(s.Action, slices.Concat(s.Command[:i], args, s.Command[i+1:]))
}

func isSubcommand(arg string) bool {
	return !strings.ContainsFunc(arg, func(r rune) bool { return r < 'a' || r > 'z' })
}

// Reworded returns the step with other words, and the same command.
func (s Step) Reworded(words func(string) string) Step {
	if len(s.Command) == 0 {
		return Do(words(s.Next))
	}
	return Run(words(s.Action), s.Command)
}
