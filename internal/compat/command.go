package compat

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job"
)

// Program is what the old forms need of today's command line.
type Program struct {
	Err     io.Writer
	Connect func() (*client.Client, error)
	TLS     func() (*tls.Config, error)
	// Print prints an answer in the form that -o asks for. The lines are for people.
	Print func(value any, lines ...string) error
	// Clean escapes what could steer a terminal.
	Clean func(string) string
	// TextOrFile reads the value of a flag that may be @FILE.
	TextOrFile func(flag, value string) (string, error)
	// Inspect says what a snapshot file holds.
	Inspect func(ctx context.Context, file string) (any, error)
	Usagef  func(format string, args ...any) error
	Exit    func(status int, message, next string) error
}

// Line is one command line. It is old if it has a form that only 0.1.0 had, and then it means what it meant there.
// Any other line means what it means today, and its JSON gets the old fields whose names are free.
// The zero value changes nothing.
type Line struct {
	program Program
	cmd     *cobra.Command
	args    []string
	known   oldCommand
	old     bool
	// answered says that an answer was printed.
	answered bool
}

// oldCommand is a command of 0.1.0.
type oldCommand struct {
	// flags adds those that it had and today's lacks.
	flags func(*pflag.FlagSet)
	// run stands in for today's command, which it may call.
	run func(ctx context.Context, l *Line, today func([]string) error) error
	// fields adds the old fields to its JSON.
	fields func(*Line, *jsonValue)
	// rows is the path of the list in its JSON; empty: the answer is the only row.
	rows string
	// name is what -o name prints of a row; nil: it is refused.
	name    oldCell
	columns []oldColumn
}

// oldAnnotation marks the flags that make a line old.
const oldAnnotation = "0.1.0"

// IsOldFlag reports whether only 0.1.0 documented a flag.
func IsOldFlag(f *pflag.Flag) bool { return f.Annotations[oldAnnotation] != nil }

func markOld(f *pflag.Flag) { f.Annotations = map[string][]string{oldAnnotation: {}} }

// Attach adds the old flags to today's commands, hidden.
func (l *Line) Attach(root *cobra.Command, p Program) {
	l.program = p
	addOldFlags(root.PersistentFlags(), func(f *pflag.FlagSet) {
		f.String("color", "auto", "")
		f.String("client-name", "", "")
		f.Duration("call-timeout", 0, "")
	})
	for path, known := range oldCommands {
		cmd, _, _ := root.Find(strings.Fields(path)) // TestInterfaces finds one that is gone
		if known.flags != nil {
			addOldFlags(cmd.Flags(), known.flags)
		}
		if known.columns != nil {
			addOldFlags(cmd.Flags(), func(f *pflag.FlagSet) {
				f.StringSlice("columns", nil, "")
				f.Bool("no-headers", false, "")
			})
		}
		if cmd.Parent().Name() == "index" {
			cmd.Args = oldIndexArgs(cmd.Args)
		}
	}
}

func addOldFlags(to *pflag.FlagSet, define func(*pflag.FlagSet)) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	define(flags)
	flags.VisitAll(func(f *pflag.Flag) {
		f.Hidden = true
		markOld(f)
		to.AddFlag(f)
	})
}

// IsOldOutput reports whether a value of -o is one that only 0.1.0 documented.
func IsOldOutput(form string) bool { return form == "yaml" || form == "name" }

// Check reads the line once it is parsed. It refuses what the command cannot print, before anything is done.
func (l *Line) Check(cmd *cobra.Command, args []string) error {
	l.cmd, l.args = cmd, args
	l.known = oldCommands[strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")]
	l.old = IsOldOutput(l.text("output"))
	cmd.Flags().Visit(func(f *pflag.Flag) { l.old = l.old || IsOldFlag(f) })
	switch color := l.Color(); {
	case !slices.Contains([]string{"", "auto", "always", "never"}, color):
		return l.program.Usagef("--color %q is not auto, always or never", color)
	case l.given("call-timeout") && l.CallTimeout() <= 0:
		return l.program.Usagef("--call-timeout %s is not positive", l.CallTimeout())
	}
	return l.checkOutput()
}

// Run runs the command, in its old meaning if the line has that.
func (l *Line) Run(ctx context.Context, args []string, today func([]string) error) error {
	if l.known.run == nil {
		return today(args)
	}
	return l.known.run(ctx, l, today)
}

// Old reports whether the line has a form that only 0.1.0 had.
func (l *Line) Old() bool { return l.old }

// Color is the value of --color.
func (l *Line) Color() string { return l.text("color") }

// CallTimeout is the value of --call-timeout; zero: none was given.
func (l *Line) CallTimeout() time.Duration { return l.duration("call-timeout") }

// ClientName is the name of a caller without credentials. Request ids are each caller's own, so a submission in the old
// form has the old default.
func (l *Line) ClientName(getenv func(name, otherwise string) string) string {
	if l.cmd == nil || l.cmd.Name() == "worker" { // its entry would belong to a token of that name
		return ""
	}
	user := ""
	if l.cmd.HasParent() && l.cmd.Parent().Name() == "index" && l.given(oldIndexForm...) {
		user = getenv("USER", "lancemaster")
	}
	return cmp.Or(l.text("client-name"), getenv("LANCEMASTER_CLIENT_NAME", user))
}

// ExpectedRevision is the value of --expected-revision; nil: none was given.
func (l *Line) ExpectedRevision() *job.Revision {
	if !l.given("expected-revision") {
		return nil
	}
	return new(job.Revision(l.integer("expected-revision")))
}

// The values of flags. One that the command lacks has the zero value.

func (l *Line) flags() *pflag.FlagSet {
	if l.cmd == nil {
		return new(pflag.FlagSet)
	}
	return l.cmd.Flags()
}

func (l *Line) given(flags ...string) bool { return slices.ContainsFunc(flags, l.flags().Changed) }

func (l *Line) text(flag string) string {
	if f := l.flags().Lookup(flag); f != nil {
		return f.Value.String()
	}
	return ""
}

func (l *Line) on(flag string) bool { return l.text(flag) == "true" }

func (l *Line) integer(flag string) int64 {
	n, _ := l.flags().GetInt64(flag)
	return n
}

func (l *Line) duration(flag string) time.Duration {
	d, _ := l.flags().GetDuration(flag)
	return d
}

func (l *Line) list(flag string) []string {
	if f := l.flags().Lookup(flag); f != nil {
		if list, ok := f.Value.(pflag.SliceValue); ok {
			return list.GetSlice()
		}
	}
	return nil
}

// filled refuses flags that were given empty, as by a script's variable that is not set.
func (l *Line) filled(flags ...string) error {
	for _, flag := range flags {
		if text := l.text(flag); l.given(flag) && (text == "" || text == "[]") {
			return l.program.Usagef("--%s is empty; give it a value or leave it out", flag)
		}
	}
	return nil
}

// exclusive refuses a line with both flags.
func (l *Line) exclusive(one, other string) error {
	if l.given(one) && l.given(other) {
		return l.program.Usagef("--%s and --%s exclude each other", one, other)
	}
	return nil
}

// note writes a line on stderr.
func (l *Line) note(format string, args ...any) {
	fmt.Fprintln(l.program.Err, l.program.Clean(fmt.Sprintf(format, args...)))
}

func (l *Line) withClient(f func(*client.Client) error) error {
	c, err := l.program.Connect()
	if err != nil {
		return err
	}
	defer c.Close()
	return f(c)
}
