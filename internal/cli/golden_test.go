package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden files from what the commands do now")

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestGolden runs the stories in testdata. A story is what people do to one master, and what happens meanwhile:
//
//	# why it is here (any number of lines)
//	@ something that happens: see happen
//	@ then something that happens once the next command has said something on stderr; repeated: once it says more
//	$ lancemaster ARGUMENTS
//	what is printed on stdout
//	--- stderr, if anything was printed there
//	--- exit N, unless it is 0
//
// A line of equal signs begins a story with another master. ␛ is the escape character.
func TestGolden(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no golden files: %v", err)
	}
	for _, path := range files {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for story := range strings.SplitSeq(string(text), "\n====\n") {
				got = append(got, tell(t, newSession(t), story))
			}
			now := strings.Join(got, "\n\n====\n") + "\n"
			if *rewrite {
				if err := os.WriteFile(path, []byte(now), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			if now != string(text) {
				t.Errorf("%s differs; rewrite it with: go test -run TestGolden ./internal/cli -rewrite\n%s", path, firstDifference(string(text), now))
			}
		})
	}
}

// tell runs a story and returns it as it went.
func tell(t *testing.T, s *session, story string) string {
	var out strings.Builder
	output := false // what is read is the output of a command
	for line := range strings.Lines(story) {
		command, isCommand := strings.CutPrefix(strings.TrimSpace(line), "$ lancemaster")
		directive, isDirective := strings.CutPrefix(strings.TrimSpace(line), "@ ")
		output = output && !isCommand && !isDirective && !strings.HasPrefix(line, "#")
		if output {
			continue
		}
		out.WriteString(strings.TrimSuffix(line, "\n") + "\n")
		switch {
		case isDirective:
			s.happen(t, directive)
		case isCommand:
			output = true
			status, stdout, stderr := s.lancemaster(t, words(command)...)
			if stderr != "" {
				stdout += "--- stderr\n" + stderr
			}
			if status != exit.OK {
				stdout += fmt.Sprintf("--- exit %d\n", status)
			}
			out.WriteString(s.normal(stdout) + "\n")
			s.typed, s.screen = nil, 0
			s.piped = ""
		}
	}
	return strings.TrimRight(out.String(), "\n")
}

// session is a person at a shell, and the master that they call.
type session struct {
	master *apitest.Master
	addr   string
	env    []string
	dir    string
	then   []string // what happens when a command writes to stderr, one at each line
	typed  []string // at a terminal; nil: there is none
	piped  string   // standard input, if it is no terminal
	screen int      // columns of the terminal that stdout goes to; 0: it is none
}

func newSession(t *testing.T) *session {
	s := &session{master: apitest.New(t), dir: t.TempDir()}
	s.addr = s.master.Serve(t)
	return s
}

// lancemaster runs a command line and returns the exit status.
func (s *session) lancemaster(t *testing.T, args ...string) (status int, stdout, stderr string) {
	t.Helper()
	for i := range args {
		args[i] = strings.NewReplacer("DIR", s.dir, "REPO", repository(t)).Replace(args[i])
	}
	out, errs := screen{columns: s.screen}, eventful{t: t, s: s}
	var in io.Reader = strings.NewReader(s.piped)
	if s.typed != nil {
		in = terminal{strings.NewReader(strings.Join(s.typed, ""))}
	}
	now := time.Now
	if s.master != nil {
		now = s.master.Now
	}
	a := newCLI(Streams{In: in, Out: &out, Err: &errs}, append([]string{"LANCEMASTER_ADDR=" + s.addr}, s.env...))
	a.Now = now
	a.patience = 50 * time.Millisecond
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	status = a.run(ctx, args)
	return status, out.String(), errs.String()
}

// screen is a terminal that shows what is written.
type screen struct {
	bytes.Buffer
	columns int
}

func (s *screen) IsTerminal() bool { return s.columns > 0 }

func (s *screen) Width() int { return s.columns }

// terminal is a terminal at which somebody has typed.
type terminal struct{ *strings.Reader }

func (terminal) IsTerminal() bool { return true }

// eventful is a stream at whose lines something happens.
type eventful struct {
	bytes.Buffer
	t *testing.T
	s *session
}

func (w *eventful) Write(p []byte) (int, error) {
	if len(w.s.then) > 0 {
		next := w.s.then[0]
		w.s.then = w.s.then[1:]
		w.s.happen(w.t, next)
	}
	return w.Buffer.Write(p)
}

// happen makes something happen:
//
//	nothing, or both X, Y
//	members                     the cluster has three masters, one of which is gone
//	backend, worker             a backend is registered, and answers
//	fixtures                    DIR/lance has copies of the fixtures, with all their files
//	run JOB                     a job is sent to backend 1
//	end JOB CODE [PROOF]        its backend reports
//	measured JOB OUTCOME JSON   its worker reports these measurements
//	reports JOB OUTCOME NAME    it is sent, and its worker answers with that report of testdata/reports.json
//	late JOB CODE               the same, too late
//	lose JOB, expire JOB        its worker is lost; its time is over
//	refresh JOB [FAILURE]       the metadata is refreshed, or not
//	tables NAME...              copies of one table, in DIR/db
//	crash NAME                  the newest manifest of one of them is empty
//	env NAME=VALUE, file NAME TEXT (it is DIR/NAME), types LINE, eof (of the terminal), screen COLUMNS
func (s *session) happen(t *testing.T, what string) {
	t.Helper()
	verb, rest, _ := strings.Cut(what, " ")
	first, second, _ := strings.Cut(rest, " ")
	var id job.ID
	_, _ = fmt.Sscan(first, &id) // where it is one
	switch verb {
	case "nothing":
	case "then":
		s.then = append(s.then, rest)
	case "both":
		for what := range strings.SplitSeq(rest, ", ") {
			s.happen(t, what)
		}
	case "env":
		s.env = append(s.env, rest)
	case "types":
		s.typed = append(s.typed, rest+"\n")
	case "pipes":
		log, err := os.ReadFile(filepath.Join("testdata", first))
		if err != nil {
			t.Fatal(err)
		}
		s.piped = strings.ReplaceAll(string(log), "DIR", strings.TrimPrefix(s.dir, "/"))
	case "eof":
		s.typed = []string{}
	case "screen":
		s.screen = int(id)
	case "fixtures":
		all, _ := filepath.Glob("../../testdata/lance/*.lance")
		for _, fixture := range all {
			copyWhole(t, filepath.Base(fixture), filepath.Join(s.dir, "lance", filepath.Base(fixture)))
		}
	case "grown":
		s.growTyped(t)
	case "tables":
		for name := range strings.FieldsSeq(rest) {
			copyWhole(t, "indexed.lance", filepath.Join(s.dir, "db", name+".lance"))
		}
	case "crash":
		s.happen(t, "file db/"+first+".lance/_versions/18446744073709551610.manifest")
	case "reports":
		s.onJob(t, "run", id, "")
		s.onJob(t, verb, id, second)
	case "members":
		s.master.Status = threeMasters()
	case "file":
		if err := os.WriteFile(filepath.Join(s.dir, first), []byte(second), 0o600); err != nil {
			t.Fatal(err)
		}
	default:
		s.onJob(t, verb, id, second)
	}
}

// growTyped has the manifest of the fixture typed claim 2,560 rows for its 256, which is enough for a rule's vector index.
func (s *session) growTyped(t *testing.T) {
	t.Helper()
	const rows, moreRows = "\x20\x80\x02", "\x20\x80\x14" // a fragment's physical_rows in protobuf
	path := filepath.Join(s.dir, "lance/typed.lance/_versions/18446744073709551614.manifest")
	content, err := os.ReadFile(path)
	ok(t, err)
	ok(t, os.WriteFile(path, []byte(strings.ReplaceAll(string(content), rows, moreRows)), 0o600))
}

func (s *session) onJob(t *testing.T, verb string, id job.ID, how string) {
	t.Helper()
	m := s.master
	head := job.Header{At: times.Millis(m.Now().UnixMilli()), Actor: job.ActorSystem}
	if verb == "backend" || verb == "worker" {
		b := m.Must(t, job.AddBackend{Header: head, Worker: verb == "worker", Address: job.Address{Host: "10.0.0.7", BePort: 9060, HeartbeatPort: 9050}}).Backend
		m.Beats[b.ID] = backends.Status{Alive: true, LastOK: m.Now(), ProcessEpoch: 7, Version: "stub"}
		if verb == "worker" {
			beat := m.Beats[b.ID]
			beat.Worker = &backendapi.WorkerInfo{Slots: 1, LocalFiles: true}
			m.Beats[b.ID] = beat
		}
		return
	}
	r, err := m.Config.State.Job(id)
	if err != nil || r == nil {
		t.Fatalf("job %d: %v", id, err)
	}
	identity := r.Identity()
	var code job.ResultCode
	word, proved, _ := strings.Cut(how, " ")
	if verb == "end" || verb == "late" {
		if err := code.UnmarshalText([]byte(word)); err != nil {
			t.Fatal(err)
		}
	}
	proof := job.ProofNone
	if proved != "" {
		proof = job.ProofChildReaped
	}
	reporter := job.Header{At: head.At, Actor: "backend:1"}
	switch verb {
	case "run":
		m.Must(t, job.MarkRunning{Header: head, Job: id, Expected: r.Revision, Backend: 1, ProcessEpoch: 7, InvocationID: "i", SecretHash: job.Hash{1}, DeadlineAt: head.At + 3_600_000})
	case "end":
		m.Must(t, job.Complete{Header: reporter, Identity: identity, Code: code, Proof: proof, Message: "as it said", Commit: job.Commit{Version: 9, Transaction: "tx"}})
	case "measured":
		c := job.Complete{Header: reporter, Identity: identity, Outcome: job.WorkerOutcome(word), Proof: proof, Message: "as it said"}
		if err := json.Unmarshal([]byte(proved), &c.Measurements); err != nil {
			t.Fatal(err)
		}
		c.Code = c.Outcome.Code()
		m.Must(t, c)
	case "reports":
		outcome := job.WorkerOutcome(word)
		m.Must(t, job.Complete{
			Header: reporter, Identity: identity, Outcome: outcome, Code: outcome.Code(), Proof: proof, Message: "as it said", Integrity: reportNamed(t, proved),
		})
	case "lose":
		m.Must(t, job.Complete{Header: head, Identity: identity, Code: job.CodeNoTrustedResult, Proof: proof, Message: "worker 1 did not answer for 30s", MayRetry: true})
	case "expire":
		m.Must(t, job.Complete{Header: head, Identity: identity, Code: job.CodeNoTrustedResult, Proof: proof, Message: "the time of the job is over"})
	case "late":
		m.Must(t, job.RecordLateResult{Header: reporter, Identity: identity, Code: code, Proof: proof, Message: "as it said"})
	case "refresh":
		m.Must(t, job.RefreshStart{Header: head, Job: id, Expected: r.Revision})
		m.Must(t, job.RefreshFinish{Header: head, Job: id, Attempt: r.Refresh.Attempt + 1, Failed: how != "", Message: how, Evidence: "HTTP 200"})
	default:
		t.Fatalf("unknown directive %q", verb)
	}
}

func reportNamed(t *testing.T, name string) *integrity.Report {
	t.Helper()
	var reports map[string]*integrity.Report
	data, err := os.ReadFile("testdata/reports.json")
	if err == nil {
		err = json.Unmarshal(data, &reports)
	}
	if err != nil || reports[name] == nil {
		t.Fatalf("there is no report %q: %v", name, err)
	}
	return reports[name]
}

// repository is the folder of this repository.
func repository(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// randomID finds request ids and access tokens.
var randomID = regexp.MustCompile(`\b([0-9a-f]{32}|[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|lm_[\w-]{43})`)

// addressHeader is as wide as the path of the repository.
var addressHeader = regexp.MustCompile(`ADDRESS +WHY`)

// normal replaces what differs from run to run.
func (s *session) normal(text string) string {
	dir, _ := filepath.Abs("../..") // it worked before
	text = strings.NewReplacer(s.addr, "MASTER", s.dir, "DIR", dir, "REPO", "\x1b", "␛").Replace(text)
	return randomID.ReplaceAllString(addressHeader.ReplaceAllString(text, "ADDRESS  WHY"), "RANDOM")
}

// words splits a command line at spaces outside of quotes.
func words(line string) []string {
	var out []string
	for _, m := range regexp.MustCompile(`(?:[^\s'"]+|'[^']*'|"[^"]*")+`).FindAllString(line, -1) {
		out = append(out, regexp.MustCompile(`'([^']*)'|"([^"]*)"`).ReplaceAllString(m, "$1$2"))
	}
	return out
}

func firstDifference(want, got string) string {
	w, g := strings.Split(want, "\n"), strings.Split(got, "\n")
	for i := range max(len(w), len(g)) {
		a, b := "(end)", "(end)"
		if i < len(w) {
			a = w[i]
		}
		if i < len(g) {
			b = g[i]
		}
		if a != b {
			return fmt.Sprintf("line %d\nwant %s\ngot  %s", i+1, a, b)
		}
	}
	return "none"
}
