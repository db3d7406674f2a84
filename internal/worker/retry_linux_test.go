package worker

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/worker/workertest"
)

// scriptedEngine returns a worker with 80 MB whose engine is a shell script. Its tests are not parallel, since they write that.
func scriptedEngine(t *testing.T, kind shared.TLanceIndexMutationType, script string) (*Worker, *task) {
	t.Helper()
	w := &Worker{python: filepath.Join(t.TempDir(), "python"), folder: &folder{path: t.TempDir()}, log: slog.New(slog.DiscardHandler), stopping: t.Context()}
	if err := os.WriteFile(w.python, []byte("#!/bin/sh\nread request\n"+script), 0o755); err != nil {
		t.Fatal(err)
	}
	w.resize(Config{JobMemory: 80 << 20}.sizes(3, 1<<30))
	bounded, cancel := context.WithTimeout(t.Context(), workertest.Bound)
	t.Cleanup(cancel)
	tk := &task{dispatch: &backend.TLanceIndexJobDispatch{MutationType: kind}}
	tk.life, tk.stop = context.WithCancelCause(bounded)
	return w, tk
}

func TestAJobThatRunsOutOfMemoryStartsAgainWithLess(t *testing.T) {
	w, tk := scriptedEngine(t, shared.TLanceIndexMutationType_COMPACT, `
case $ENGINE_BUDGET in
"83886080 3 2") echo '{"event": "result", "outcome": "done", "figures": {"fragments_rewritten": 1}}' ;;
*) echo '{"event": "figures", "figures": {"fragments_rewritten": 10}}'
   '`+testPython()+`' -c 'import time; a = b"a" * (100 << 20); time.sleep(600)' ;;
esac`)
	r := w.perform(tk)
	if r.GetOutcome() != "done" || r.Figures["fragments_rewritten"] != 21 || r.IsSetMemoryBytes() {
		t.Errorf("got %v", r)
	}
	if len(w.pool.idle) > 0 {
		t.Error("other jobs would get the smaller buffers")
	}
}

// The master then looks for a worker with more.
func TestAJobThatWouldNotFitReportsItsMemory(t *testing.T) {
	w, tk := scriptedEngine(t, shared.TLanceIndexMutationType_CREATE, `echo '{"event": "result", "outcome": "failed", "starved": true}'`)
	if r := w.perform(tk); r.GetMemoryBytes() != 80<<20 {
		t.Errorf("got %v", r)
	}
}

// The engine waits for an answer, so to ignore the line would hang the job.
func TestAQuestionThatDoesNotParseIsAnswered(t *testing.T) {
	w, tk := scriptedEngine(t, shared.TLanceIndexMutationType_CLEANUP, `
echo '{"event": "plan", "plan": {"ask": "make", "keep": "all"}}'
read answer
case $answer in
'{"failure":'*) echo '{"event": "result", "outcome": "failed", "message": "no plan was made"}' ;;
*) echo '{"event": "result", "outcome": "done"}' ;;
esac`)
	tk.dispatch.DatasetURI = t.TempDir()
	if r := w.perform(tk); r.GetOutcome() != "failed" || !strings.Contains(r.GetSanitizedMessage(), "no plan was made") {
		t.Errorf("got %v", r)
	}
}

func TestLaterProcessesGetTheBytecodeOfTheSelfTest(t *testing.T) {
	w, tk := scriptedEngine(t, shared.TLanceIndexMutationType_CREATE, `
cache=engine/__pycache__
case $* in *--compile) [ -e "$0.compiled" ] || { : >"$0.compiled"; mkdir $cache; echo done >$cache/job.pyc; } ;; esac
echo '{"event": "result", "outcome": "'$(cat $cache/job.pyc)'"}'; read never`)
	w.cfg.Cache = t.TempDir()
	for range 2 { // the second one has only the cache, as in a later command
		w.bytecode = nil
		if _, err := w.selftest(tk.life); err != nil {
			t.Fatal(err)
		}
	}
	if r := w.perform(tk); r.GetOutcome() != "done" {
		t.Errorf("got %v", r)
	}
}

func TestAStoppedSelfTestSaysWhy(t *testing.T) {
	w, tk := scriptedEngine(t, shared.TLanceIndexMutationType_CREATE, "read never")
	tk.stop(errStopped)
	if _, err := w.selftest(tk.life); !errors.Is(err, errStopped) {
		t.Errorf("got %v", err)
	}
}

func TestOnlyACancelledBuildLosesItsCheckpoint(t *testing.T) {
	for why, kept := range map[error]bool{errAbandoned: false, errCancelled: true, errStopped: true, errDeadline: true} {
		w, tk := scriptedEngine(t, shared.TLanceIndexMutationType_CREATE, `
case $request in
*'"abandon":true'*) rm "$0.checkpoint" ;;
*) : >"$0.checkpoint"; echo '{"event": "checkpoint"}'; echo '{"event": "progress", "stage": "build_parts"}'; read never ;;
esac`)
		message := make(chan string, 1)
		go func() { message <- w.perform(tk).GetSanitizedMessage() }()
		await.Until(t, workertest.Bound, "the first part", func() bool { return tk.progress().Stage == "build_parts" })
		tk.cancel(why)
		said := <-message
		if _, err := os.Stat(w.python + ".checkpoint"); (err == nil) != kept || strings.Contains(said, "checkpoint") != kept {
			t.Errorf("%v: %v, and it says %q", why, err, said)
		}
	}
}

func TestOnlyTheLastDraftsOfAKilledProcessAreDeleted(t *testing.T) {
	for end, deleted := range map[string]bool{
		`exit 1`: true,
		`echo '{"event": "progress", "stage": "stop me"}'; read never`: true,
		`echo '{"event": "drafts", "drafts": []}'; read noted; exit 1`: false,
		`echo '{"event": "result", "outcome": "failed"}'`:              false,
	} {
		w, tk := scriptedEngine(t, shared.TLanceIndexMutationType_COMPACT, `
case $request in *'"drafts"'*) echo "$request" >"$0.deleted"; exit ;; esac
echo '{"event": "drafts", "drafts": ["data/a.lance"]}'; read noted
echo '{"event": "drafts", "drafts": ["data/b.lance"]}'; read noted
`+end)
		var job sync.WaitGroup
		job.Go(func() { w.perform(tk) })
		if strings.Contains(end, "stop me") {
			await.Until(t, workertest.Bound, "the drafts", func() bool { return tk.progress().Stage == "stop me" })
			tk.cancel(errStopped)
		}
		job.Wait()
		request, err := os.ReadFile(w.python + ".deleted")
		if (err == nil) != deleted || strings.Contains(string(request), `"drafts":["data/b.lance"]`) != deleted {
			t.Errorf("after %s: %s, %v", end, request, err)
		}
	}
}

func TestTheTimeLeftIgnoresWhatEarlierAttemptsDid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tk task
		tk.show(1, event{Stage: "build_parts", Done: 60, Total: 100})
		await.Pass(time.Minute)
		tk.show(1, event{Stage: "build_parts", Done: 70, Total: 100})
		if left := tk.progress().GetLeftMs(); left != 180_000 {
			t.Errorf("%d ms are left", left)
		}
	})
}
