package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/config"
)

// eachCommand visits every command that a user can run.
func eachCommand(t *testing.T, f func(cmd *cobra.Command, path []string)) {
	t.Helper()
	a := newCLI(Streams{In: strings.NewReader(""), Out: &bytes.Buffer{}, Err: &bytes.Buffer{}}, nil)
	var visit func(cmd *cobra.Command)
	visit = func(cmd *cobra.Command) {
		f(cmd, strings.Fields(cmd.CommandPath())[1:])
		for _, c := range cmd.Commands() {
			if !c.Hidden {
				visit(c)
			}
		}
	}
	visit(a.root())
}

const everyCommand = `
worker drain,worker list,worker remove,worker undrain,
apply,backend,backend add,backend drain,backend list,backend remove,backend undrain,
catalog,catalog create,catalog list,catalog remove,catalog show,catalog tables,catalog update,
cluster,cluster add,cluster init,cluster prepare-stop,cluster recover,cluster remove,cluster reopen,cluster replace,cluster status,cluster transfer-leader,
completion,config,config check,config show,doctor,health,help,index,index check,index create,index drop,index list,
job,job cancel,job explain,job force-release,job history,job list,job release-slot,job retry,job show,job wait,job watch,
keep,plan,rule,rule confirm,rule history,rule list,rule remove,run,scan,status,serve,settings,settings get,settings history,settings list,settings reset,settings set,
snapshot,snapshot inspect,snapshot restore,snapshot save,table,table cleanup,table compact,table inspect,table list,table optimize,table show,tls,tls ca,tls cert,token,token create,token list,token revoke,up,version,worker,
learn,hold,pin,pin extend,pin list,pin release,reclaim,repair,undo,verify`

// TestHelp: every command says what it does, how it exits, and how it is used.
func TestHelp(t *testing.T) {
	seen := map[string]bool{}
	eachCommand(t, func(cmd *cobra.Command, path []string) {
		name := strings.Join(path, " ")
		seen[name] = true
		status, out, errs := newSession(t).lancemaster(t, append(path, "--help")...)
		if status != exit.OK || errs != "" {
			t.Fatalf("%s --help exits with %d: %s", name, status, errs)
		}
		want := append(strings.Split(cmd.Long, "\n\n"), "Usage:", "Exit status: 0 ", "1 ", "2 wrong usage")
		if cmd.Name() != "help" {
			want = append(want, "Examples:", "lancemaster "+name)
		}
		switch name {
		case "job wait", "job retry", "index create", "index drop", "table optimize", "table compact", "table cleanup":
			want = append(want, "0 committed or nothing to do", "3 not committed", "4 unknown", "5 timed out")
		}
		for _, w := range want {
			if !strings.Contains(out, w) {
				t.Errorf("the help of %q lacks %q", name, w)
			}
		}
		if cmd.Short == "" || strings.HasSuffix(cmd.Short, ".") || len(cmd.Short) > 90 {
			t.Errorf("the short help of %q is %q", name, cmd.Short)
		}
		for line := range strings.SplitSeq(out, "\n") {
			if strings.TrimRight(line, " \t") != line {
				t.Errorf("the help of %q has a line with blanks at its end: %q", name, line)
			}
		}
		for line := range strings.SplitSeq(cmd.Long+"\n"+cmd.Example, "\n") {
			if len(line) > 120 {
				t.Errorf("the help of %q has a line of %d characters: %s", name, len(line), line)
			}
		}
	})
	for _, name := range strings.FieldsFunc(everyCommand, func(r rune) bool { return r == '\n' || r == ',' }) {
		if !seen[name] {
			t.Errorf("there is no command %q", name)
		}
		delete(seen, name)
	}
	for name := range seen {
		if name != "" {
			t.Errorf("the command %q is not in the list of this test", name)
		}
	}
}

// TestExamples: the flags that the examples use are there.
func TestExamples(t *testing.T) {
	eachCommand(t, func(cmd *cobra.Command, path []string) {
		for line := range strings.SplitSeq(strings.ReplaceAll(cmd.Example, "\\\n", " "), "\n") {
			_, line, found := strings.Cut(line, "lancemaster ")
			if !found || strings.Contains(cmd.Example, "<(") {
				continue
			}
			args := words(strings.Split(line, " > ")[0])
			target, rest, err := cmd.Root().Find(args)
			if err != nil || target == cmd.Root() {
				t.Errorf("example of %q: %q is no command: %v", strings.Join(path, " "), line, err)
				continue
			}
			if err := target.ParseFlags(rest); err != nil {
				t.Errorf("example of %q: %s: %v", strings.Join(path, " "), line, err)
			} else if err := target.ValidateRequiredFlags(); err != nil && target.Runnable() {
				t.Errorf("example of %q: %s: %v", strings.Join(path, " "), line, err)
			}
		}
	})
}

func TestClean(t *testing.T) {
	for in, want := range map[string]string{
		"plain é 日本": "plain é 日本", "a\x1b[31mb": `a\x1b[31mb`, "a\nb\tc\x00": `a\nb\tc\x00`, "a\xffb": `a\xffb`,
		"a\u202eb": `a\u202eb`, "\ufffd": "\ufffd", "a\u00a0b": `a\u00a0b`,
	} {
		if got := output.Clean(in); got != want {
			t.Errorf("clean(%q) = %q, want %q", in, got, want)
		}
	}
}

func TestVersion(t *testing.T) {
	s := newSession(t)
	status, out, _ := s.lancemaster(t, "version")
	if b := config.BuildInfo(); status != exit.OK || !strings.HasPrefix(out, "lancemaster "+b.Version+" (revision ") {
		t.Errorf("exit status %d: %s", status, out)
	}
	if status, same, _ := s.lancemaster(t, "--version"); status != exit.OK || same != out {
		t.Errorf("exit status %d: %s", status, same)
	}
	var b config.Build
	if _, out, _ = s.lancemaster(t, "version", "-o", "json"); json.Unmarshal([]byte(out), &b) != nil || b != config.BuildInfo() {
		t.Errorf("%s", out)
	}
}

func TestCompletion(t *testing.T) {
	s := newSession(t)
	for _, shell := range []string{"bash", "zsh", "fish", "powershell"} {
		status, out, errs := s.lancemaster(t, "completion", shell)
		if status != exit.OK || errs != "" || !strings.Contains(out, "lancemaster") || len(out) < 1000 {
			t.Errorf("%s: exit status %d, %d bytes: %s", shell, status, len(out), errs)
		}
	}
	for command, want := range map[string]string{
		"__complete token create --role ": "read\nnotify\nmaintain\nsubmit\noperate\nadmin\n",
		"__complete index create --type":  "--type",
		"__complete job list -o ":         "table\nwide\njson\n",
	} {
		args := strings.Split(command, " ")
		if _, out, _ := s.lancemaster(t, args...); !strings.HasPrefix(out, want) {
			t.Errorf("%s offers %q", command, out)
		}
	}
}

func TestRoot(t *testing.T) {
	args := os.Args // are not what it goes by
	os.Args = []string{"lancemaster", "nothing"}
	t.Cleanup(func() { os.Args = args })
	status, out, errs := newSession(t).lancemaster(t)
	if status != exit.OK || errs != "" || !strings.Contains(out, tasks[0].title+":") {
		t.Errorf("exit status %d: %s%s", status, out, errs)
	}
}

// TestOutputThatCannotBeWritten is a failure: a script must not take it for an
// empty list.
func TestOutputThatCannotBeWritten(t *testing.T) {
	s := newSession(t)
	var errs bytes.Buffer
	status := Run(t.Context(), []string{"job", "list"}, []string{"LANCEMASTER_ADDR=" + s.addr}, output.Streams{In: strings.NewReader(""), Out: full{}, Err: &errs})
	if status != exit.Failed || !strings.Contains(errs.String(), "cannot write the output: disk full") {
		t.Errorf("exit status %d: %s", status, errs.String())
	}
}

// Colours are for people who can see them.
func TestColours(t *testing.T) {
	for _, tt := range []struct {
		env     string
		columns int
		want    bool
	}{{"TERM=xterm", 80, true}, {"TERM=dumb", 80, false}, {"NO_COLOR=1", 80, false}, {"TERM=xterm", 0, false}} {
		out := &screen{columns: tt.columns}
		ok(t, newCLI(Streams{Out: out}, []string{tt.env}).Show(func(p *output.Page) { p.Printf("%s", "COMMITTED, not \x1b[31m") }))
		if want := map[bool]string{true: "\x1b[32mCOMMITTED\x1b[0m", false: "COMMITTED"}[tt.want] + `, not \x1b[31m`; out.String() != want {
			t.Errorf("%+v: %q", tt, out)
		}
	}
}

type full struct{}

func (full) Write([]byte) (int, error) { return 0, errors.New("disk full") }

// A word in backquotes in a flag's help becomes the name of its value, which a command in it must not.
func TestFlagsHaveValuesOfOneWord(t *testing.T) {
	eachCommand(t, func(cmd *cobra.Command, path []string) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if name, _ := pflag.UnquoteUsage(f); strings.Contains(name, " ") {
				t.Errorf("%v: the value of --%s is called %q", path, f.Name, name)
			}
		})
	})
}
