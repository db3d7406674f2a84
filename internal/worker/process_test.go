package worker

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/long"
	"github.com/lancemaster/lancemaster/internal/worker/workertest"
)

// asProcess, in the environment, makes the test's program a worker.
const asProcess = "WORKER_TEST_PROCESS"

// runProcess is a worker until it is killed.
func runProcess() {
	w, err := New(config("", testPython(), os.Stderr))
	if err == nil {
		err = w.Start(context.Background())
	}
	if err != nil {
		panic(err)
	}
	fmt.Println(w.Addr(), w.HeartbeatAddr(), w.ProcessEpoch())
	select {}
}

// process is a worker in another process.
type process struct {
	addr, heartbeat string
	epoch           int64
}

func address(text string) net.Addr {
	at, _ := net.ResolveTCPAddr("tcp", text)
	return at
}

func (p process) Addr() net.Addr          { return address(p.addr) }
func (p process) HeartbeatAddr() net.Addr { return address(p.heartbeat) }
func (p process) ProcessEpoch() int64     { return p.epoch }

// children returns the ids of the processes that a process has started and that live.
func children(of int) []int {
	var found []int
	stats, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range stats {
		text, _ := os.ReadFile(path)
		var state string
		var parent int
		_, after, _ := bytes.Cut(text, []byte(") "))
		if n, _ := fmt.Sscan(string(after), &state, &parent); n == 2 && parent == of && state != "Z" {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			found = append(found, pid)
		}
	}
	return found
}

func alive(pid int) bool {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && !bytes.Contains(text, []byte(") Z "))
}

// A worker that is killed leaves no process, and the next one removes its files.
func TestNothingOutlivesAKilledWorker(t *testing.T) {
	long.Test(t)
	t.Parallel()
	python(t, "lance")
	folder := t.TempDir()
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), asProcess+"=1", "TMPDIR="+folder)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var w process
	if _, err := fmt.Fscan(bufio.NewReader(out), &w.addr, &w.heartbeat, &w.epoch); err != nil {
		t.Fatal(err)
	}
	s := newStore(t, hang)
	workertest.WantBeat(t, w, workertest.Start(t).Info, shared.TStatusCode_OK)
	workertest.WantStatus(t, w, s.job(w, "orphan"), shared.TStatusCode_OK)
	s.await(t)
	pids := children(cmd.Process.Pid)
	if len(pids) != 1 {
		t.Errorf("the worker has the processes %v, want one", pids)
	}
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait() // it was killed
	for _, pid := range pids {
		await.Until(t, workertest.Bound, "the end of the job's process", func() bool { return !alive(pid) })
	}
	next, err := newFolder(folder)
	if err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(folder); err != nil || len(left) != 1 {
		t.Errorf("files of the killed worker are left: %v, %v", left, err)
	}
	if err := next.remove(); err != nil {
		t.Error(err)
	}
}

func TestASecondWorkerSparesTheFolderOfTheFirst(t *testing.T) {
	in := t.TempDir()
	for range 2 {
		f, err := newFolder(in)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.remove() })
	}
	if left, err := os.ReadDir(in); err != nil || len(left) != 2 {
		t.Errorf("the folders are %v, %v", left, err)
	}
}

// What a job's process has started ends with it, whether it is killed or ends by itself.
func TestDescendantsEndWithTheirProcess(t *testing.T) {
	for _, last := range []string{"wait", "exit 3"} {
		script := filepath.Join(t.TempDir(), "python")
		text := "#!/bin/sh\nsleep 600 &\necho '{\"event\":\"progress\",\"done\":'$!'}'\n" + last + "\n"
		if err := os.WriteFile(script, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
		w := &Worker{python: script, folder: &folder{path: t.TempDir()}}
		c, err := w.start(launch{})
		if err != nil {
			t.Fatal(err)
		}
		pid := int((<-c.events).Done)
		if last == "wait" {
			c.end()
		}
		<-c.gone
		await.Until(t, workertest.Bound, "the end of what it started", func() bool { return pid > 0 && !alive(pid) })
		if left, err := os.ReadDir(w.folder.path); err != nil || len(left) > 0 {
			t.Errorf("its files are left: %v, %v", left, err)
		}
	}
}

// Other files beside the workers' folders do no harm, and a module in the current folder is not run.
func TestOthersFilesAreLeftAlone(t *testing.T) {
	in := t.TempDir()
	if err := syscall.Mkfifo(filepath.Join(in, folderPrefix+"x"), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := newFolder(in)
	if err != nil {
		t.Fatal(err)
	}
	if err := f.remove(); err != nil {
		t.Error(err)
	}
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skip("there is no python3")
	}
	t.Chdir(in)
	if err := os.WriteFile("lance.py", []byte("open('ran', 'w')"), 0o600); err != nil {
		t.Fatal(err)
	}
	_ = Check(t.Context(), python) // with or without pylance
	if _, err := os.Stat("ran"); err == nil {
		t.Error("a module of the current folder was run")
	}
}
