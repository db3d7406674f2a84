package planlog

import (
	"strings"
	"testing"
)

func TestEnvironmentKeepsWhatElseIsLogged(t *testing.T) {
	const queries = ",lance_datafusion_exec::exec=debug,lance_datafusion::exec=debug"
	const added = queries + ",datafusion::physical_planner=debug"
	for _, c := range []struct {
		setting, want string
		asks          bool
	}{
		{"", "error" + added, false},
		{"off", "off" + added, false},
		{"lance=info,object_store=trace", "lance=info,object_store=trace" + added, false},
		{"info/commit", "info" + added + "/commit", false},
		{"debug,lance_datafusion=warn", "debug,lance_datafusion=warn" + queries, false},
		{"TRACE", "TRACE", true},
		{"warn,lance", "warn,lance", true},
		{Setting, Setting, true},
		{"warn" + queries, "warn" + queries, true},
	} {
		env := []string{"LANCEDB_LOG=" + c.setting, "HOME=/"}

		got := Environment(env)

		other := added
		if c.asks {
			other = queries
		}
		equal(t, strings.Join(got, " "), "HOME=/ LANCEDB_LOG="+c.want+" LANCE_LOG=warn"+other)
		equal(t, AsksForPlans(env), c.asks)
	}
}

func TestNoPlanGoesToALogFile(t *testing.T) {
	_, isSet := lookup(Environment([]string{"LANCE_LOG_FILE=lance.log"}), PylanceVariable)

	equal(t, isSet, false)
}

func TestColoursAreThoseOfATerminal(t *testing.T) {
	for env, want := range map[string]string{
		"TERM=xterm": "always", "TERM=dumb": "", "TERM=xterm NO_COLOR=1": "", "TERM=xterm LANCEDB_LOG_STYLE=never": "never",
	} {
		style, _ := lookup(WithColours(strings.Fields(env)), "LANCEDB_LOG_STYLE")

		equal(t, style, want)
	}
}
