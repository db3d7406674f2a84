package worker

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/fstest"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/worker/workertest"
)

// Not parallel: it writes a script. The memory is used by a descendant, as behind a wrapper.
func TestMemoryIsLimitedWithoutACgroup(t *testing.T) {
	script := filepath.Join(t.TempDir(), "python")
	text := "#!/bin/sh\n'" + testPython() + `' -c 'import time; a = b"a" * (100 << 20); print("{}", flush=True); time.sleep(600)'` + "\nexit 1\n"
	if err := os.WriteFile(script, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
	w := &Worker{python: script, folder: &folder{path: t.TempDir()}, log: slog.New(slog.DiscardHandler)}
	w.resize(Config{JobMemory: 80 << 20}.sizes(1, 1<<30))
	c, err := w.start(launch{})
	if err != nil {
		t.Fatal(err)
	}
	<-c.events
	for source, used := range map[string]int64{"/proc": memoryOf(c.pid), "ps": memoryByPS(c.pid)} {
		if used < 100<<20 || used > 200<<20 {
			t.Errorf("%s says that the job uses %d MB", source, used>>20)
		}
	}
	if (&task{committing: true}).checkMemory(c); c.starved.Load() {
		t.Error("a commit was killed")
	}
	w.pool.take(credentialsOf(nil))
	w.pool.give(credentialsOf(nil), c)
	for _, kind := range []shared.TLanceIndexMutationType{shared.TLanceIndexMutationType_COMPACT, shared.TLanceIndexMutationType_CREATE} {
		life, cancel := context.WithTimeout(t.Context(), workertest.Bound)
		r := w.perform(&task{dispatch: &backend.TLanceIndexJobDispatch{MutationType: kind}, life: life})
		cancel()
		if !strings.Contains(r.GetSanitizedMessage(), "more memory than its limit of 80 MiB") || r.GetMemoryBytes() != 80<<20 {
			t.Errorf("%s reported %q with %d bytes", kind, r.GetSanitizedMessage(), r.GetMemoryBytes())
		}
	}
	if c.alive() {
		t.Error("the warm process was not used")
	}
}

func TestShortJobsTakeTurnsAboveTheirShareOfMemory(t *testing.T) {
	script := filepath.Join(t.TempDir(), "python")
	if err := os.WriteFile(script, []byte("#!/bin/sh\nread request; read never\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	w := &Worker{python: script, folder: &folder{path: t.TempDir()}}
	w.resize(sizes{short: 2, cpus: 2, memory: 1 << 30, share: 1})
	var running sync.WaitGroup
	defer running.Wait()
	launch := func() *task {
		tk := &task{dispatch: &backend.TLanceIndexJobDispatch{MutationType: shared.TLanceIndexMutationType_COMPACT}}
		tk.life, tk.stop = context.WithCancelCause(t.Context())
		running.Go(func() { w.perform(tk) })
		return tk
	}
	suspended := func(tk *task) bool {
		tk.mu.Lock()
		defer tk.mu.Unlock()
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", tk.pid))
		return strings.Contains(string(text), ") T ")
	}
	first := launch()
	defer first.cancel(errCancelled)
	await.Until(t, workertest.Bound, "the turn of the first job", func() bool { return len(w.slots.large) == 1 })
	second := launch()
	defer second.cancel(errCancelled)
	await.Until(t, workertest.Bound, "the second job to wait", func() bool { return suspended(second) })
	first.cancel(errCancelled)
	await.Until(t, workertest.Bound, "the turn of the second job", func() bool { return !suspended(second) && len(w.slots.large) == 1 })
}

func TestCgroupMemory(t *testing.T) {
	for name, c := range map[string]struct {
		groups string
		files  map[string]string
		want   int64
	}{
		"no limit":     {"0::/a\n", map[string]string{"a/memory.max": "max"}, math.MaxInt64},
		"v2 parent":    {"0::/a/b/c\n", map[string]string{"a/memory.max": "5", "a/b/memory.max": "max", "a/b/c/memory.max": "9"}, 5},
		"v2 container": {"0::/\n", map[string]string{"memory.max": "5"}, 5},
		"v1 parent":    {"4:memory:/a/b\n1:cpu:/x\n0::/\n", map[string]string{"memory/a/memory.limit_in_bytes": "5", "memory/x/memory.limit_in_bytes": "1"}, 5},
		"v1 container": {"4:memory:/docker/abc\n", map[string]string{"memory/memory.limit_in_bytes": "5"}, 5},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.groups)}}
		for file, text := range c.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text + "\n")}
		}
		if got := cgroupMemory(root); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

// Not parallel: it writes a script. The file stands for the libraries, of which some kernels map more than the job's whole limit.
func TestMappedFilesDoNotCountAsMemory(t *testing.T) {
	script := filepath.Join(t.TempDir(), "python")
	const program = `import mmap, tempfile, time; f = tempfile.TemporaryFile(); f.truncate(100 << 20); m = mmap.mmap(f.fileno(), 0); ` +
		`m.find(b"a"); print("{}", flush=True); time.sleep(600)`
	if err := os.WriteFile(script, []byte("#!/bin/sh\nexec '"+testPython()+"' -c '"+program+"'\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	w := &Worker{python: script, folder: &folder{path: t.TempDir()}}
	w.resize(Config{JobMemory: 80 << 20}.sizes(1, 1<<30))
	c, err := w.start(launch{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.end()
	<-c.events

	job := &task{}
	job.checkMemory(c)

	if resident := memoryByPS(c.pid); resident < 100<<20 || job.memory == 0 || c.starved.Load() {
		t.Errorf("%d of %d resident MB were counted", job.memory>>20, resident>>20)
	}
}
