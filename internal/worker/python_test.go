package worker

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/worker/workertest"
)

// Not parallel: a script cannot be run if another test has forked while it was open for writing.
func TestAnUnusablePythonIsExplained(t *testing.T) {
	script := func(text string) string {
		path := filepath.Join(t.TempDir(), "python")
		if err := os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		return path
	}
	// after returns a Python without packages that runs some code before the probe or the engine.
	after := func(code string) string {
		const rest = `exec(sys.argv[-1]) if "-c" in sys.argv else runpy.run_module("engine", run_name="__main__")`
		return script(fmt.Sprintf(`exec '%s' -S -c 'import runpy, sys; %s; %s' "$@"`, testPython(), code, rest))
	}
	withLance := func(module string) string {
		folder := t.TempDir()
		if err := os.WriteFile(filepath.Join(folder, "lance.py"), []byte(module), 0o600); err != nil {
			t.Fatal(err)
		}
		return after(fmt.Sprintf("sys.path.append(%q)", folder))
	}
	for name, c := range map[string]struct{ python, cause, step string }{
		"no file":        {"/no/python", "no such file", "install Python 3.10"},
		"a folder":       {t.TempDir(), "is a directory", "venv/bin/python"},
		"no Python":      {script("exit 0"), "does not work as a Python", "install Python 3.10"},
		"an old Python":  {after("sys.version_info = (3, 9)"), "is Python 3.9", "install Python 3.10"},
		"no pylance":     {after("pass"), "pylance", "-m pip install '" + requirement},
		"a hint":         {withLance(`raise ModuleNotFoundError("No module named 'lance'. Did you mean: 'lancedb'?")`), "has no pylance", "-m pip install"},
		"a missing part": {withLance(`import lance.lance`), "No module named 'lance.lance'", "separate environment"},
		"a broken one":   {withLance(`raise ImportError("libm.so is missing")`), "cannot load pylance: ImportError: libm.so", "separate environment"},
		"another module": {withLance(""), "cannot load pylance: AttributeError", "separate environment"},
		"a crash":        {withLance("import os; os.kill(os.getpid(), 9)"), "cannot load pylance: signal: killed", "separate environment"},
	} {
		w, err := New(config(t.TempDir(), c.python, io.Discard))
		if err != nil {
			t.Fatal(err)
		}

		for _, err := range []error{Check(t.Context(), c.python), w.Start(t.Context())} {
			if !errors.Is(err, ErrNoPylance) || !strings.Contains(err.Error(), c.cause) || !strings.Contains(err.Error(), c.step) {
				t.Errorf("%s: got %v", name, err)
			}
		}
		workertest.Stop(t, w)
	}
}
