package config_test

import (
	"fmt"
	"strings"

	"github.com/lancemaster/lancemaster/internal/config"
)

// width is where comments are broken.
const width = 100

// annotated is a configuration file that says what holds without one: every key with its meaning and
// default, commented out.
func annotated() string {
	var out strings.Builder
	out.WriteString(`# The configuration of one lancemaster node. Every key stands here with its default, commented out.
#
# A key a.b is also the environment variable LANCEMASTER_A_B and the flag --a-b of "lancemaster serve",
# which win over this file in that order. A key that is not known is an error. Check a change with
#   lancemaster config check --config FILE
# and look at what holds with "lancemaster config show". Keys marked "reload" change in a running node
# on SIGHUP; all others take effect at the next start. Secrets are given by reference, file:/absolute/path
# or env:NAME, and never here.
#
# What all masters must agree on is not here but in the settings: lancemaster settings list.
`)
	section := ""
	for _, f := range config.Flags() {
		parent, key, nested := strings.Cut(f.Key, ".")
		indent := ""
		out.WriteString("\n")
		if nested {
			if parent != section {
				fmt.Fprintf(&out, "# %s:\n", parent)
			}
			section, indent = parent, "  "
		} else {
			key, section = f.Key, ""
		}
		about := f.Usage + "."
		if f.Reload {
			about += " (reload)"
		}
		for _, line := range wrap(about, width-3) {
			fmt.Fprintf(&out, "## %s\n", line)
		}
		value := f.Default
		if value == "" {
			value = `""`
		}
		fmt.Fprintf(&out, "# %s%s: %s\n", indent, key, value)
	}
	return out.String()
}

// reference is the page of the documentation that lists every key.
func reference() string {
	var out strings.Builder
	out.WriteString(`# Configuration

These keys configure one master. The [settings](jobs.md#settings) are shared by all masters.

A flag overrides an environment variable, which overrides the YAML file that ` + "`--config`" + ` or ` + "`LANCEMASTER_CONFIG`" + ` names. The key ` + "`a.b_c`" + ` is the flag
` + "`--a-b-c`" + ` and the variable ` + "`LANCEMASTER_A_B_C`" + `. ` + "`deploy/config/lancemaster.yaml`" + ` has all keys.

<!-- example -->
` + "```" + `sh
lancemaster config check --config /etc/lancemaster/lancemaster.yaml    # lists every error
lancemaster config show --config /etc/lancemaster/lancemaster.yaml     # every value, and where it came from
systemctl reload lancemaster                                           # reads the file again
` + "```" + `

A reload (SIGHUP) applies new certificates and the keys marked "reload". The other keys need a restart. A reload of an invalid file changes nothing.

A variable that looks like a misspelt key is an error. Any other unknown ` + "`LANCEMASTER_`" + ` variable gets a warning.
[Values](values.md) says how to write durations and numbers.

| key | default | reload | meaning |
|---|---|---|---|
`)
	for _, f := range config.Flags() {
		value, reload := "", ""
		if f.Default != "" {
			value = "`" + f.Default + "`"
		}
		if f.Reload {
			reload = "yes"
		}
		fmt.Fprintf(&out, "| `%s` | %s | %s | %s |\n", f.Key, value, reload, strings.ReplaceAll(f.Usage, "|", "\\|"))
	}
	out.WriteString(`
In the file, the members can also be a mapping:

` + "```yaml" + `
cluster:
  members:
    m1: m1.example.com:9010
    m2: m2.example.com:9010
    m3: m3.example.com:9010
` + "```" + `
`)
	return out.String()
}

// wrap breaks text into lines of at most so many bytes, at spaces.
func wrap(text string, limit int) (lines []string) {
	line := ""
	for word := range strings.FieldsSeq(text) {
		if line != "" && len(line)+1+len(word) > limit {
			lines, line = append(lines, line), ""
		}
		if line != "" {
			line += " "
		}
		line += word
	}
	return append(lines, line)
}
