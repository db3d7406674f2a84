package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Each page is run for real. A quote stands for a backtick.
func TestAPageFailsWhenItIsNotTrue(t *testing.T) {
	for name, c := range map[string]struct{ page, fault string }{
		"true output":      {"'''sh\necho built in 3 s\n'''\n\n'''text\nbuilt in 12 s\n'''", ""},
		"slow machine":     {"'''sh\necho built in 1 min 5 s, 900 kB\n'''\n'''text\nbuilt in 3s, 1 MB\n'''", ""},
		"false output":     {"'''sh\necho failed\n'''\n'''text\nbuilt\n'''", "the page shows what is not printed"},
		"omitted output":   {"'''sh\necho a; echo b\n'''\n'''text\na\n'''", "not all of it"},
		"dots":             {"'''sh\necho a; echo b\n'''\n'''text\na\n...\n'''", ""},
		"failed command":   {"'''sh\ntrue\n'''\n'''sh\nfalse | cat\n'''", "exit status 1"},
		"failed in a list": {"1. Do:\n   '''sh\n   false\n   '''", "exit status 1"},
		"failed Python":    {"'''python\nraise SystemExit(7)\n'''", "exit status 7"},
		"example":          {"<!-- example -->\n'''sh\nfalse\n'''\n'''text\nanything\n'''", ""},
		"unknown stage":    {"<!-- stage: nothing -->", "exit status 127"},
		"never run":        {"'''bash\nfalse\n'''", "fence it as sh"},
		"prompt":           {"'''sh\n$ true\n'''", "begins with a prompt"},
		"open block":       {"'''sh\ntrue", "not closed"},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "page.md")
			if err := os.WriteFile(file, []byte(strings.ReplaceAll(c.page, "'", "`")), 0o600); err != nil {
				t.Fatal(err)
			}
			err := runPage(file, "", false)
			if (err == nil) != (c.fault == "") || err != nil && !strings.Contains(err.Error(), c.fault) {
				t.Errorf("got %v, want %q", err, c.fault)
			}
		})
	}
}
