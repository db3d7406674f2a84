package worker

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/readers"
)

// installTime bounds an installation.
const installTime = 20 * time.Minute

// requirement tells pip all that the engine imports.
var requirement = "pylance[numpy]==" + readers.Pylance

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

// PythonCheck is Check or QuickCheck.
type PythonCheck func(ctx context.Context, python string) error

// installedFile marks a complete installation of the pinned pylance.
var installedFile = "pylance-" + readers.Pylance

// InstallFolder returns the place of the private Python below a folder. Each pin has its own, so that an upgrade does not
// replace the pylance of a worker that is running.
func InstallFolder(parent string) string {
	unversioned := filepath.Join(parent, "python") // up to release 0.5.0
	if _, err := os.Stat(filepath.Join(unversioned, installedFile)); err == nil {
		return unversioned
	}
	return unversioned + "-" + readers.Pylance
}

// Installed returns the Python that Install has made in a folder, if it is there and passes a check.
func Installed(ctx context.Context, folder string, check PythonCheck) (python string, ok bool) {
	python = filepath.Join(folder, "bin", "python3")
	_, err := os.Stat(filepath.Join(folder, installedFile))
	return python, err == nil && check(ctx, python) == nil
}

// Install makes a virtual environment with pylance in a folder, and returns its Python. It is made from the named Python,
// or from the first one that is new enough.
func Install(ctx context.Context, folder, named string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, installTime)
	defer cancel()
	base, err := recentPython(ctx, named)
	if err != nil {
		return "", err
	}
	python := filepath.Join(folder, "bin", "python3")
	for _, command := range [][]string{
		{base, "-I", "-m", "venv", "--clear", folder},
		{python, "-I", "-m", "pip", "install", "--quiet", "--disable-pip-version-check", requirement},
	} {
		cmd := exec.CommandContext(ctx, command[0], command[1:]...) //nolint:gosec // what is run stands above
		cmd.WaitDelay = time.Second
		if out, err := cmd.CombinedOutput(); err != nil {
			text := &tail{}
			_, _ = text.Write(out)
			return "", fmt.Errorf("%w, and %v failed: %w: %s; make a separate environment with %s, and name its Python with --python",
				ErrNoPylance, command[1:], err, text, requirement)
		}
	}
	return python, os.WriteFile(filepath.Join(folder, installedFile), nil, 0o600)
}

func recentPython(ctx context.Context, named string) (string, error) {
	for _, name := range []string{named, "python3", "python3.14", "python3.13", "python3.12", "python3.11", "python3.10"} {
		if path, err := findPython(name); err == nil && exec.CommandContext(ctx, path, "-I", "-c", "import sys; sys.exit(sys.version_info < (3, 10))").Run() == nil { //nolint:gosec // the operator names it
			return path, nil
		}
	}
	return "", fmt.Errorf("%w, and there is no Python 3.10 or newer to install it for; install one beside yours", ErrNoPylance)
}

// safePath keeps imports out of the current folder, where anybody may have put a file of that name.
const safePath = "import sys; sys.path = [p for p in sys.path if p]; "

// Check tells whether a Python has a pylance that a worker can write with. An empty name is the default, as in Config.
func Check(ctx context.Context, python string) error {
	return checkWith(ctx, python, "import lance; print(lance.__version__)")
}

// QuickCheck is Check without the half second that pylance takes to load, so it passes a broken installation.
func QuickCheck(ctx context.Context, python string) error {
	err := checkWith(ctx, python, "from importlib.metadata import version; print(version('pylance'))")
	if err != nil {
		return Check(ctx, python) // not every installation has metadata
	}
	return nil
}

func checkWith(ctx context.Context, python, printVersion string) error {
	path, err := findPython(python)
	if err != nil {
		return err
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, path, "-E", "-c", safePath+printVersion) //nolint:gosec // the operator names it
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("%w for %s: %w: %s", ErrNoPylance, path, err, lastLine(stderr.Bytes()))
	}
	return checkVersion(path, string(lastLine(out)))
}

func lastLine(out []byte) []byte {
	out = bytes.TrimSpace(out)
	return out[bytes.LastIndexByte(out, '\n')+1:]
}
