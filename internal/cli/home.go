package cli

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
)

// pathFlags name files or folders of this machine.
var pathFlags = []string{"data", "data-dir", "config", "python", "rules", "queries", "folder", "out", "ca", "token-file", "tls-ca", "tls-cert", "tls-key"}

// expandHome replaces a leading ~, which no shell does in --flag=~/path, in a systemd unit or for a Python program.
func (a *cli) expandHome(path string) string {
	if path == "~" || strings.HasPrefix(path, "~/") {
		return filepath.Join(a.getenv("HOME", "~"), path[1:])
	}
	return path
}

// expandPathFlags leaves a path that exists as it is written: a journal in a folder named ~ has rules that protect tables.
func (a *cli) expandPathFlags(cmd *cobra.Command) error {
	for _, name := range pathFlags {
		flag := cmd.Flag(name)
		if flag == nil || !strings.HasPrefix(flag.Value.String(), "~") {
			continue
		}
		if _, err := os.Lstat(flag.Value.String()); err == nil {
			continue
		}
		if err := flag.Value.Set(a.expandHome(flag.Value.String())); err != nil {
			return err
		}
	}
	return nil
}
