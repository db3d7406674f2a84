package worker

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// installTime bounds an installation.
const installTime = 20 * time.Minute

// installedFile marks a complete installation of the pinned pylance.
var installedFile = "pylance-" + readers.Pylance

// InstallFolder returns the place of the private Python below a folder. Each pin has its own, so that an upgrade does not
// replace the pylance of a worker that is running.
func InstallFolder(parent string) string {
	return filepath.Join(parent, "python-"+readers.Pylance)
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
			return "", &PythonError{fmt.Sprintf("pylance is missing, and %v failed: %v: %s", command[1:], err, text), separateEnvironment}
		}
	}
	return python, os.WriteFile(filepath.Join(folder, installedFile), nil, 0o600)
}

func recentPython(ctx context.Context, named string) (string, error) {
	for _, name := range []string{named, "python3", "python3.15", "python3.14", "python3.13", "python3.12", "python3.11", "python3.10"} {
		if path, err := findPython(name); err == nil && exec.CommandContext(ctx, path, "-I", "-c", "import sys; sys.exit(sys.version_info < (3, 10))").Run() == nil { //nolint:gosec // the operator names it
			return path, nil
		}
	}
	return "", &PythonError{"pylance is missing, and there is no Python 3.10 or newer to install it for", remedy.Do("install one beside yours")}
}
