package cli

import (
	"strconv"
	"strings"

	"github.com/spf13/cobra"
)

func parseID[ID ~int64](what, s string) (ID, error) {
	id, err := strconv.ParseInt(s, 10, 64)
	if err != nil || id <= 0 {
		return 0, usagef("%q is not the id of a %s: a whole number from 1", s, what)
	}
	return ID(id), nil
}

// filled refuses flags with an empty value, which usually come from an unset variable in a script. The command would
// take them as "any", which is hardly what was meant.
func filled(cmd *cobra.Command, flags ...string) error {
	for _, name := range flags {
		if f := cmd.Flags().Lookup(name); f != nil && f.Changed && (f.Value.String() == "" || f.Value.String() == "[]") {
			return usagef("--%s is empty; give it a value or leave it out", name)
		}
	}
	return nil
}

// parsePairs reads KEY=VALUE arguments.
func parsePairs(flag string, list []string) (map[string]string, error) {
	out := map[string]string{}
	for i, s := range list {
		key, value, ok := strings.Cut(s, "=")
		if !ok || key == "" {
			return nil, usagef("%s number %d is not KEY=VALUE", flag, i+1) // it may be a secret
		}
		if _, twice := out[key]; twice {
			return nil, usagef("%s %s is given twice", flag, key)
		}
		out[key] = value
	}
	return out, nil
}

const maxArgumentFile = 64 << 10

// textOrFile returns the text itself, or with @ in front the content of a file.
func textOrFile(flag, s string) (string, error) {
	path, isFile := strings.CutPrefix(s, "@")
	if !isFile {
		return s, nil
	}
	b, err := readFile(flag, path, maxArgumentFile)
	return strings.TrimSpace(string(b)), err
}
