package cli

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// oddNames are made of what a shell or a terminal takes for something else than text.
func oddNames(count int) (names []string) {
	parts := []string{
		"a", "7", "ü", " ", "'", `"`, `\`, `\n`, "$x", "`", "!", "*", "~", "#", "=", "%s", ";", "\n", "\r", "\t", "\x1b[2J", "\x7f",
		"\u0085", "\u009b", "\u00a0", "\u2028", "\u202e", "\u2066", "\ufffd", "\xff",
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range count {
		var name string
		for range 1 + random.IntN(5) {
			name += parts[random.IntN(len(parts))]
		}
		names = append(names, name)
	}
	return names
}

func TestNoValueMakesALine(t *testing.T) {
	for _, name := range oddNames(2000) {
		var out bytes.Buffer
		a := newCLI(Streams{Out: &out, Err: &out}, nil)
		ok(t, a.Print(nil, func(p *output.Page) {
			p.Printf("table %s\n", name)
			p.Printf("\nin %s and %s\n", name, name)
			c := p.Card()
			c.Add("index "+name, name)
			c.End()
			rows := p.Table("NAME")
			rows.Row("x" + name)
			rows.End()
		}))
		ok(t, a.Done(nil, "removed %s\nnext: stop %v", name, []string{name}))
		a.Failure(reason.Reason{Detail: name, Step: remedy.Run(name, remedy.Lancemaster(name))})
		lines := strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n")
		if len(lines) != 10 || slices.ContainsFunc(lines, func(line string) bool { return output.Clean(line) != line }) {
			t.Fatalf("%q is shown as %q", name, lines)
		}
	}
}

// What is shown of a suggested command is what gets pasted.
func TestQuotedNamesSurviveAShell(t *testing.T) {
	names := oddNames(2000)
	script := `printf '%s\0'`
	for _, name := range names {
		script += " " + output.Clean(safetext.Quoted(name))
	}
	bash := exec.CommandContext(t.Context(), "bash")
	bash.Stdin = strings.NewReader(script)
	out, err := bash.Output()
	ok(t, err)
	got := strings.Split(string(out), "\x00")
	for i, name := range names {
		if got[i] != name {
			t.Fatalf("%q is suggested as %s, which is %q", name, output.Clean(safetext.Quoted(name)), got[i])
		}
	}
}

func TestNamesInAStoreForgeNothing(t *testing.T) {
	const table, index = "t\nnext:!\x1b[2J\u202e", "\nnext:!" // the index's is as long as the one that it replaces
	s := newSession(t)
	root := lake(t, "untrained.lance", "plain.lance", table+".lance")
	manifests, err := filepath.Glob(root + "/*/_versions/*.manifest")
	ok(t, err)
	for _, file := range manifests {
		content, err := os.ReadFile(file)
		ok(t, err)
		ok(t, os.WriteFile(file, bytes.ReplaceAll(content, []byte("vec_idx"), []byte(index)), 0o600))
	}
	for _, args := range [][]string{
		{"catalog", "create", "lake", root}, {"catalog", "tables", "lake"}, {"scan", root}, {"keep", "lake/**", "--dry-run"},
		{"table", "show", "lake/plain"}, {"table", "inspect", "lake/plain"}, {"index", "list", "lake/plain"},
		{"table", "show", "lake/" + table}, {"index", "create", "lake/plain", table}, {"rule", "remove", table},
	} {
		_, out, errs := s.lancemaster(t, args...)
		for line := range strings.Lines(out + errs) {
			if line = strings.TrimSpace(line); strings.HasPrefix(line, "next:!") || output.Clean(line) != line {
				t.Errorf("%q shows:\n%s%s", args, out, errs)
			}
		}
	}
	var exact api.Table
	_, out, _ := s.lancemaster(t, "table", "inspect", "lake/plain", "-o", "json")
	if err := json.Unmarshal([]byte(out), &exact); err != nil || exact.Indexes[0].Name != index {
		t.Errorf("as JSON: %s, %v", out, err)
	}
}
