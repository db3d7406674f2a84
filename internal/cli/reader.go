package cli

import (
	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/job/readers"
)

// readerFlag is the value of --oldest-reader. An empty one brings back the default.
type readerFlag struct{ version *readers.LanceVersion }

func (readerFlag) Type() string { return "string" }

func (f readerFlag) String() string {
	if f.version == nil || *f.version == 0 {
		return ""
	}
	return f.version.String()
}

func (f readerFlag) Set(text string) error {
	if *f.version = 0; text == "" {
		return nil
	}
	return f.version.UnmarshalText([]byte(text))
}

// readerFlag adds --oldest-reader to a command that writes indexes.
func (s *submission) readerFlag(cmd *cobra.Command) {
	cmd.Flags().Var(readerFlag{&s.OldestReader}, "oldest-reader",
		"the oldest library that uses the table, as lancedb-0.30.0, node-0.26.2 or lance-3.0; default: its oldest recent writer, or what its rule says")
}
