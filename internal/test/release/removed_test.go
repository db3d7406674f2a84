package release

import (
	"regexp"
	"slices"
)

// removedKeys matches the lines of the first release's configuration that an upgrade has to delete.
var removedKeys = regexp.MustCompile(`(?m)^admin:\n(  .*\n)+|^  trusted_network:.*\n`)

func stillDue(facts []string) []string      { return slices.Clone(facts) }
func stillDeclared(facts []string) []string { return slices.Clone(facts) }
