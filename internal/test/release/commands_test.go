//go:build programs

package release

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	running "github.com/lancemaster/lancemaster/internal/test/programs"
)

// stage is where a script runs. Both releases get the same, one after the other, so that they print the same.
type stage struct {
	dir, admin, http, raft, report, backend, heartbeat string
}

func (s stage) expand(t *testing.T, line string) []string {
	t.Helper()
	tables, err := filepath.Abs("../../../testdata/lance")
	check(t, err)
	port := func(address string) string { return address[strings.LastIndex(address, ":")+1:] }
	line = strings.ReplaceAll(line, "$ITEMS", "--catalog lake --table db.items --dataset $TYPED")
	words := strings.Fields(line)
	for i, word := range words {
		words[i] = strings.NewReplacer("$DIR", s.dir, "$ADMIN", s.admin, "$HTTP", s.http, "$BE_PORT", port(s.backend), "$BEAT_PORT", port(s.heartbeat),
			"$PATH", tables+"/indexed.lance", "$TYPED", "file://"+tables+"/typed.lance", "$INDEXED", "file://"+tables+"/indexed.lance").Replace(word)
	}
	return words
}

// play runs a script with the programs of one build.
func (s stage) play(t *testing.T, b build, script []string) (ran []running.Ran) {
	t.Helper()
	master := b.start(t, nil, "serve", "--data-dir", filepath.Join(s.dir, "data"), "--node-id", "m1", "--cluster-id", "7",
		"--admin-listen", s.admin, "--http-listen", s.http, "--raft-listen", s.raft, "--report-listen", s.report)
	stub := running.Launch(t, "stub", nil, b.path(t, "lanceworker-stub"), "--listen", s.backend, "--heartbeat-listen", s.heartbeat,
		"--simulate", "??_*:report=NATIVE_OK,after=50ms,proof=CHILD_REAPED", "--simulate", "lost:report=NATIVE_IO,after=50ms")
	env := []string{"LANCEMASTER_ADDR=" + s.admin, "LANCEMASTER_CLIENT_NAME=ci"}
	b.await(t, env, "health")
	for _, line := range script {
		line, _, _ = strings.Cut(line, " # ")
		args := s.expand(t, line)
		if word, repeated := strings.CutPrefix(args[0], "?"); repeated {
			args = args[1:]
			running.Eventually(t, patience, func() string {
				if r := b.try(t, env, args...); !strings.Contains(r.Stdout, word) {
					return line + ": " + r.String()
				}
				return ""
			})
		}
		r := b.try(t, env, args...)
		r.Stdout = instant.ReplaceAllString(r.Stdout, "TIME")
		ran = append(ran, r)
	}
	master.Terminate()
	stub.Terminate()
	check(t, os.RemoveAll(s.dir))
	return ran
}

var (
	instant = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z`)
	// unstable are the facts whose values differ from run to run or between releases, or are text for people.
	unstable = regexp.MustCompile(`\.(version|revision|go|modified|(max_)?feature_level|(applied|commit)_index|position|next_page_token|instance_id|process_epoch|` +
		`invocation_id|request_id|token|id|(content_)?sha256|size_bytes|goes_to|message|detail|next_step|checks\[.*|warnings\[.*) = `)
)

// documentFacts returns the types and stable values in JSON or YAML, of which there may be several documents.
func documentFacts(t *testing.T, output string) (lines []string) {
	t.Helper()
	output = strings.NewReplacer("}\n{", "}\n---\n{", "raft_index", "position").Replace(output) // which then names no element
	for d := yaml.NewDecoder(strings.NewReader(output)); ; {
		var v any
		err := d.Decode(&v)
		if errors.Is(err, io.EOF) {
			return lines
		}
		check(t, err)
		lines = slices.Concat(lines, types.facts("", v), slices.DeleteFunc(values.facts("", v), unstable.MatchString))
	}
}

// One script of old command lines gives the same with the old programs and with today's.
func TestProgramsCommands(t *testing.T) {
	var script []string
	for line := range strings.Lines(read(t, "commands.txt")) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			script = append(script, line)
		}
	}
	free := running.FreeAddresses(t, 6)
	s := stage{t.TempDir(), free[0], free[1], free[2], free[3], free[4], free[5]}
	then, now := s.play(t, first, script), s.play(t, today, script)
	for i, line := range script {
		want, got := then[i], now[i]
		line, conflicts, _ := strings.Cut(line, " # ")
		switch {
		case got.Code != want.Code:
			t.Errorf("%s: %s\n0.1.0: %s", line, got, want)
		case strings.Contains(line, "-o json") || strings.Contains(line, "-o yaml"):
			lost := slices.DeleteFunc(missing(documentFacts(t, want.Stdout), documentFacts(t, got.Stdout)), func(fact string) bool {
				return slices.ContainsFunc(strings.Fields(conflicts), func(path string) bool { return path == "*" || strings.Contains(fact, path) })
			})
			if len(lost) > 0 {
				t.Errorf("%s: no longer true:\n%s\nit prints %s", line, strings.Join(lost, "\n"), got.Stdout)
			}
		case got.Stdout != want.Stdout:
			t.Errorf("%s prints\n%s0.1.0:\n%s", line, got.Stdout, want.Stdout)
		}
	}
}
