package watch

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

//go:embed guard/sitecustomize.py guard/guard.cjs
var hooks embed.FS

// hookFolders returns the places for the hooks, the best one first. Those of root are readable for the users that its services
// become. The temporary folder comes last, since it is cleaned while services run.
var hookFolders = func() []string {
	temporary := temporaryHooks()
	if os.Geteuid() == 0 {
		return []string{"/run/lancemaster-hooks", temporary}
	}
	if cache, err := os.UserCacheDir(); err == nil {
		return []string{filepath.Join(cache, "lancemaster", "hooks"), temporary}
	}
	return []string{temporary}
}

func temporaryHooks() string {
	return filepath.Join(os.TempDir(), fmt.Sprintf("lancemaster-hooks-%d", os.Geteuid()))
}

// installHooks writes the hooks into a folder, unless they are there. The application runs what it finds there, so no other
// user may be able to write to it.
func installHooks(folder string) error {
	if !filepath.IsAbs(folder) || strings.Contains(folder, ":") {
		return fmt.Errorf("%s cannot be a part of PYTHONPATH", folder)
	}
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	info, err := os.Lstat(folder)
	if err != nil {
		return err
	}
	if status, _ := info.Sys().(*syscall.Stat_t); !info.IsDir() || int(status.Uid) != os.Geteuid() || info.Mode()&0o022 != 0 {
		return fmt.Errorf("other users can write to %s", folder)
	}
	files, err := hooks.ReadDir("guard")
	for _, file := range files {
		err = errors.Join(err, installHook(folder, file.Name()))
	}
	return errors.Join(err, os.Chmod(folder, 0o755)) //nolint:gosec // The hooks are no secret.
}

// installHook replaces a file in one step, since the application of another learn may be reading it.
func installHook(folder, name string) error {
	text, err := hooks.ReadFile("guard/" + name)
	if err != nil {
		return err
	}
	path := filepath.Join(folder, name)
	if present, _ := os.ReadFile(path); bytes.Equal(present, text) {
		return nil
	}
	draft, err := os.CreateTemp(folder, "draft-")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(draft.Name()) }() // after the rename, nothing is left
	_, err = draft.Write(text)
	if err := errors.Join(err, draft.Chmod(0o644), draft.Close()); err != nil {
		return err
	}
	return os.Rename(draft.Name(), path)
}
