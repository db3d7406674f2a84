package worker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// ErrNoPylance says that there is no Python, or that it has no pylance, or one that is broken or too old.
var ErrNoPylance = errors.New("pylance is missing")

// checkTime bounds a check. Loading pylance takes a second, and much longer from a cold network disk.
const checkTime = 5 * time.Minute

// requirement tells pip all that the engine imports.
var requirement = "pylance[numpy]==" + readers.Pylance

// getPython is the step for a program that no pylance can be installed for.
var getPython = remedy.Do("install Python 3.10 or newer, then " + requirement + " with its pip, and name it with --python, as in --python venv/bin/python")

// separateEnvironment is the step that leaves the packages of an application as they are.
var separateEnvironment = remedy.Do("make a separate environment with " + requirement + ", and name its Python with --python")

// PythonError says why a Python cannot run the engine, and what to do.
type PythonError struct {
	Cause string
	Step  remedy.Step
}

func (e *PythonError) Error() string { return e.Step.After(e.Cause) }

// Unwrap makes it an ErrNoPylance.
func (*PythonError) Unwrap() error { return ErrNoPylance }

// OtherPylanceError says that a Python has a pylance that workers do not write with. It may be just right for an application.
type OtherPylanceError struct{ Python, Version string }

func (e *OtherPylanceError) Error() string {
	return fmt.Sprintf("%s has pylance %s, and workers change tables only with pylance %s", e.Python, e.Version, readers.Major(readers.Pylance))
}

// Unwrap makes it an ErrNoPylance.
func (*OtherPylanceError) Unwrap() error { return ErrNoPylance }

// checkVersion accepts only the pinned major version, since this release's engine was qualified with no other.
func checkVersion(python, version string) error {
	if readers.Major(version) != readers.Major(readers.Pylance) {
		return &OtherPylanceError{python, version}
	}
	return nil
}

// findPython returns the Python that runs the engine.
func findPython(named string) (string, error) {
	if named == "" {
		named = "python3"
		if self, err := os.Executable(); err == nil {
			for _, beside := range []string{"python3", "python/bin/python3"} { // the second is where make pylance puts it
				if path, err := exec.LookPath(filepath.Join(filepath.Dir(self), beside)); err == nil {
					return path, nil
				}
			}
		}
	}
	path, err := exec.LookPath(named)
	if err != nil {
		return "", &PythonError{fmt.Sprintf("cannot run the Python %s: %v", named, innermost(err)), getPython}
	}
	return filepath.Abs(path)
}

// innermost returns the cause of an error, without the wrappers that repeat a path.
func innermost(err error) error {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err
}

// PythonCheck is Check or QuickCheck.
type PythonCheck func(ctx context.Context, python string) error

// Check tells whether a Python has a pylance that a worker can write with. An empty name is the default, as in Config.
func Check(ctx context.Context, python string) error {
	return checkWith(ctx, python, "import lance; found = lance.__version__")
}

// QuickCheck is Check without the half second that pylance takes to load, so it passes a broken installation.
func QuickCheck(ctx context.Context, python string) error {
	// Even importlib.metadata takes several times as long to load as Python itself.
	const fromMetadata = `import os, importlib.machinery as m
beside = os.listdir(os.path.dirname(m.PathFinder.find_spec('lance').submodule_search_locations[0]))
found, = [name[8:-10] for name in beside if name.startswith('pylance-') and name.endswith('.dist-info')]`
	err := checkWith(ctx, python, fromMetadata)
	if err != nil {
		return Check(ctx, python) // not every installation has metadata
	}
	return nil
}

// probe runs in any Python, and prints what it has found so far. It keeps imports out of the current folder, where anybody may
// have put a file of that name.
const probe = `import sys; sys.path = [p for p in sys.path if p]
sys.stdout.write("\nprobe: %%d.%%d" %% sys.version_info[:2]); sys.stdout.flush()
%s
sys.stdout.write("\npylance: %%s\n" %% found)`

func checkWith(ctx context.Context, python, findVersion string) error {
	path, err := findPython(python)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, path, "-E", "-c", fmt.Sprintf(probe, findVersion)) //nolint:gosec // the operator names it
	cmd.Stderr = &stderr
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	if version := valueIn(string(out), "pylance"); version != "" {
		return checkVersion(path, version)
	}
	said := lastLine(stderr.String())
	switch {
	case ctx.Err() != nil:
		said = "it did not answer within " + checkTime.String()
	case said == "" && err != nil:
		said = err.Error()
	case said == "":
		said = "it printed nothing"
	}
	return diagnose(path, valueIn(string(out), "probe"), said)
}

// diagnose explains a failed check, from the Python's version, which is empty if it has run nothing, and from its last words.
func diagnose(path, version, said string) *PythonError {
	var major, minor int
	_, err := fmt.Sscanf(version, "%d.%d", &major, &minor)
	switch {
	case err != nil:
		return &PythonError{fmt.Sprintf("%s does not work as a Python: %s", path, said), getPython}
	case major < 3 || major == 3 && minor < 10:
		return &PythonError{fmt.Sprintf("%s is Python %s, which is too old for pylance %s", path, version, readers.Pylance), getPython}
	case strings.Contains(said, "No module named 'lance'"): // Python 3.15 may add a hint
		return &PythonError{path + " has no pylance", remedy.Run("install it with", remedy.Command{path, "-m", "pip", "install", requirement})}
	}
	return &PythonError{fmt.Sprintf("%s cannot load pylance: %s", path, said), separateEnvironment}
}

// valueIn returns that of a line of the probe. A wrapper or a sitecustomize may print others.
func valueIn(out, key string) string {
	_, rest, _ := strings.Cut(out, "\n"+key+": ")
	value, _, _ := strings.Cut(rest, "\n")
	return value
}

func lastLine(out string) string {
	out = strings.TrimSpace(out)
	return out[strings.LastIndexByte(out, '\n')+1:]
}
