// Package repeats sees to it that no value of a repeated flag is dropped silently. The library's lists add up, and its
// numbers, durations and booleans are settings, of which the last counts. This is about the flags that take text.
package repeats

import (
	"fmt"
	"log/slog"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// selectors choose what a command is about. Whoever gives two means both, so the second is refused. Scripts override other
// flags by repeating them, which gets a warning.
var selectors = []string{
	"tables", "table", "catalog", "index", "column", "search", "state", "backend", "rules", "from", "queries", "hours", "role",
}

// Guard watches the flags of a command and of all below it.
func Guard(cmd *cobra.Command) {
	watch := func(f *pflag.Flag) {
		if _, done := f.Value.(*watched); !done && f.Value.Type() == "string" && f.Name != "output" {
			f.Value = &watched{Value: f.Value}
		}
	}
	cmd.Flags().VisitAll(watch)
	cmd.PersistentFlags().VisitAll(watch)
	for _, sub := range cmd.Commands() {
		Guard(sub)
	}
}

// Check refuses the flags of a command, or warns of them, once they are parsed. It shows no value, since one may be a secret.
func Check(cmd *cobra.Command, log *slog.Logger) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		switch w, ok := f.Value.(*watched); {
		case !ok || len(w.given) < 2:
		case slices.Contains(selectors, f.Name):
			err = fmt.Errorf("--%s takes one value, and %d were given; keep one, or run the command once for each", f.Name, len(w.given))
		default:
			log.Warn(fmt.Sprintf("--%s takes one value, and %d were given; the last one counts", f.Name, len(w.given)))
		}
	})
	return err
}

// watched is the value of a flag that records the distinct texts that it is given.
type watched struct {
	pflag.Value
	given []string
}

func (w *watched) Set(text string) error {
	if !slices.Contains(w.given, text) {
		w.given = append(w.given, text)
	}
	return w.Value.Set(text)
}
