package worker

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Pylance is the release of pylance that Install installs.
const Pylance = "15.0.0"

// Install makes a virtual environment with pylance in a folder, unless one is there, and returns its Python. say is told
// before anything is loaded from the network.
func Install(ctx context.Context, folder string, say func(string)) (string, error) {
	folder, err := filepath.Abs(folder)
	if err != nil {
		return "", err
	}
	python := filepath.Join(folder, "bin", "python3")
	done := filepath.Join(folder, "pylance-"+Pylance)
	if _, err := os.Stat(done); err == nil {
		return python, nil
	}
	base, err := findPython("")
	if err != nil {
		return "", err
	}
	say("pylance, which builds the indexes, is not installed; installing it into " + folder)
	for _, command := range [][]string{
		{base, "-I", "-m", "venv", "--clear", folder},
		{python, "-I", "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "pylance[numpy]==" + Pylance},
	} {
		cmd := exec.CommandContext(ctx, command[0], command[1:]...) //nolint:gosec // what is run stands above
		if out, err := cmd.CombinedOutput(); err != nil {
			text := &tail{}
			_, _ = text.Write(out)
			return "", fmt.Errorf("%w, and %v failed: %w: %s; install it yourself, or name a Python that has it with --python",
				ErrNoPylance, command[1:], err, text)
		}
	}
	return python, os.WriteFile(done, nil, 0o600)
}

// importLance looks for pylance, but not in the current folder, where anybody may have put a file of that name.
const importLance = "import sys; sys.path = [p for p in sys.path if p]; import lance"

// Check tells whether a Python has pylance. An empty name is the default, as in Config.
func Check(ctx context.Context, python string) error {
	path, err := findPython(python)
	if err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, path, "-E", "-c", importLance).CombinedOutput(); err != nil { //nolint:gosec // the operator names it
		return fmt.Errorf("%w for %s: %w: %s", ErrNoPylance, path, err, lastLine(out))
	}
	return nil
}

func lastLine(out []byte) []byte {
	out = bytes.TrimSpace(out)
	return out[bytes.LastIndexByte(out, '\n')+1:]
}
