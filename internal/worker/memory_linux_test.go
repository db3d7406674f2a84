package worker

import (
	"context"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/internal/worker/workertest"
)

// Not parallel: it writes a script. The memory is used by a descendant, as behind a wrapper.
func TestMemoryIsLimitedWithoutACgroup(t *testing.T) {
	script := filepath.Join(t.TempDir(), "python")
	text := "#!/bin/sh\n'" + testPython() + `' -c 'import time; a = b"a" * (100 << 20); print("{}", flush=True); time.sleep(600)'` + "\nexit 1\n"
	if err := os.WriteFile(script, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
	w := &Worker{python: script, folder: &folder{path: t.TempDir()}, memory: 80 << 20, ready: make(chan *child, 1)}
	c, err := w.start()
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
	w.ready <- c
	life, cancel := context.WithTimeout(t.Context(), workertest.Bound)
	defer cancel()
	r := w.build(&task{dispatch: &backend.TLanceIndexJobDispatch{}, life: life})
	if !strings.Contains(r.GetSanitizedMessage(), "more memory than its limit of 80 MB") || r.GetMemoryBytes() != w.memory {
		t.Errorf("reported %q with %d bytes", r.GetSanitizedMessage(), r.GetMemoryBytes())
	}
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

func TestMemoryLimit(t *testing.T) {
	for want, cfg := range map[int64]Config{800: {}, 200: {Slots: 4}, 500: {MemoryShare: 50}, 300: {JobMemory: 300}, 900: {JobMemory: 5000}} {
		if got := cfg.memoryLimit(1000); got != want {
			t.Errorf("got %d, want %d", got, want)
		}
	}
}
