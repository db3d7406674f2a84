// Package repeats decides what a flag means that is given more than once. A list adds up, and of a plain setting the last
// value wins. Any other flag names one thing, so a second value is refused instead of being dropped.
package repeats

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// settings are the text flags that hold a number, a time or a mode, which a script may override by repeating them.
var settings = []string{
	"output", "color", "log-level", "log-format", "engine", "for",
	"lag", "rows", "keep-versions", "verify", "verify-bytes", "recall", "max-size",
	"expires", "older-than", "orphan-age", "read-data", "since", "until",
	"cluster-id", "cluster-join", "trusted-network", "shutdown-timeout",
	"admin-auth", "admin-tls", "http-auth", "http-tls", "refresh-tls",
	"backend-protocol", "backend-tls", "report-protocol", "report-tls",
	"raft-tls", "raft-trusted-network", "raft-disk-stall-limit", "raft-election-timeout", "raft-heartbeat-timeout",
	"raft-leader-lease", "raft-snapshot-interval", "raft-snapshot-threshold", "raft-trailing-logs",
}

// commaLists are the text flags that hold a list with commas.
var commaLists = []string{"addr", "cluster-members"}

// aliases are the flags that set the same variable as another one.
var aliases = map[string]string{"master": "addr"}

// Guard watches the flags of a command and of all below it. Call the result once they are parsed: it fails if a flag that
// takes one thing has got several.
func Guard(root *cobra.Command) (check func() error) {
	given := givenValues{}
	given.watchTree(root)
	return given.check
}

// givenValues has the distinct values of each text flag, in the order of the command line.
type givenValues map[string][]string

func (given givenValues) watchTree(cmd *cobra.Command) {
	cmd.Flags().VisitAll(given.watch)
	cmd.PersistentFlags().VisitAll(given.watch)
	for _, sub := range cmd.Commands() {
		given.watchTree(sub)
	}
}

// watch leaves out the library's lists, which add up already, and its numbers, durations and booleans, which are settings.
func (given givenValues) watch(f *pflag.Flag) {
	if _, done := f.Value.(watched); !done && f.Value.Type() == "string" && !slices.Contains(settings, f.Name) {
		f.Value = watched{Value: f.Value, name: cmp.Or(aliases[f.Name], f.Name), given: given}
	}
}

func (given givenValues) check() error {
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if n := len(given[name]); n > 1 && !slices.Contains(commaLists, name) {
			// The values are left out, since one may hold a secret.
			return fmt.Errorf("--%s takes one value, and %d were given; keep one, or run the command once for each", name, n)
		}
	}
	return nil
}

// watched is the value of a flag that records what it is given.
type watched struct {
	pflag.Value
	name  string
	given givenValues
}

func (w watched) Set(text string) error {
	if !slices.Contains(w.given[w.name], text) {
		w.given[w.name] = append(w.given[w.name], text)
	}
	if slices.Contains(commaLists, w.name) {
		text = strings.Join(w.given[w.name], ",")
	}
	return w.Value.Set(text)
}
