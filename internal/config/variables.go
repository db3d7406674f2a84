package config

import (
	"slices"
	"strings"
)

// Unread returns the names of the variables with our prefix that are not among those read, sorted.
func Unread(env, read []string) (names []string) {
	for _, kv := range env {
		name, _, _ := strings.Cut(kv, "=")
		if strings.HasPrefix(name, EnvPrefix) && !slices.Contains(read, name) && !platformVariable.MatchString(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
