package compat_test

import (
	"testing"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/compat"
)

func TestAWorkerHasNoClientName(t *testing.T) {
	for name, want := range map[string]string{"worker": "", "keep": "ci"} {
		root, cmd := &cobra.Command{Use: "lancemaster"}, &cobra.Command{Use: name}
		root.AddCommand(cmd)
		var line compat.Line
		if err := line.Check(cmd, nil); err != nil {
			t.Fatal(err)
		}
		if got := line.ClientName(func(string, string) string { return "ci" }); got != want {
			t.Errorf("%s calls as %q, want %q", name, got, want)
		}
	}
}
