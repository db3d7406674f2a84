package planlog

import (
	"slices"
	"strings"
)

const (
	// Variable configures the log of LanceDB's clients.
	Variable = "LANCEDB_LOG"

	// PylanceVariable configures that of pylance.
	PylanceVariable = "LANCE_LOG"

	// Setting is the value of either that adds plans to the default log.
	Setting = defaultLevel + "," + target + "=debug," + olderTarget + "=debug," + plannerTarget + "=debug"

	defaultLevel = "warn"
	target       = "lance_datafusion_exec::exec" // since Lance 15
	olderTarget  = "lance_datafusion::exec"
	// plannerTarget has the plans of upserts that use no index, and no query.
	plannerTarget = "datafusion::physical_planner"
)

// Environment returns env with the plan log turned on. All else is logged as before.
func Environment(env []string) []string {
	modules := []string{target, olderTarget, plannerTarget}
	if AsksForPlans(env) { // that log is passed on whole, and must not grow by 25 plans for each upsert
		modules = modules[:2]
	}
	env = withPlans(env, Variable, modules)
	// Plans hold values, and we could not take them out of a file.
	if _, toFile := lookup(env, "LANCE_LOG_FILE"); toFile {
		return env
	}
	return withPlans(env, PylanceVariable, modules)
}

func withPlans(env []string, name string, modules []string) []string {
	setting, isSet := lookup(env, name)
	if !isSet {
		setting = defaultLevel
	}
	directives, filter, hasFilter := strings.Cut(setting, "/")
	if strings.Trim(directives, ", ") == "" {
		directives = "error" // what the logger makes of an empty setting
	}
	for _, module := range modules {
		if !logsPlans(directives, module) {
			directives += "," + module + "=debug"
		}
	}
	if hasFilter {
		directives += "/" + filter
	}
	return with(env, name, directives)
}

// AsksForPlans reports whether the user's own settings log plans.
func AsksForPlans(env []string) bool {
	return slices.ContainsFunc([]string{Variable, PylanceVariable}, func(name string) bool {
		setting, _ := lookup(env, name)
		directives, _, _ := strings.Cut(setting, "/")
		return logsPlans(directives, target) || logsPlans(directives, olderTarget)
	})
}

var levels = []string{"off", "error", "warn", "info", "debug", "trace"}

// logsPlans applies the logger's rule: the directive with the longest prefix of the module decides.
func logsPlans(directives, module string) bool {
	longest := -1
	logs := false
	for directive := range strings.SplitSeq(directives, ",") {
		name, level, hasLevel := strings.Cut(strings.TrimSpace(directive), "=")
		if !hasLevel && (name == "" || slices.Contains(levels, strings.ToLower(name))) {
			level = name
			name = ""
		}
		if name+level != "" && strings.HasPrefix(module, name) && len(name) >= longest {
			longest = len(name)
			logs = level == "" || strings.EqualFold(level, "debug") || strings.EqualFold(level, "trace")
		}
	}
	return logs
}

// WithColours keeps the colours that the logger would use on a terminal, although it writes to our pipe.
func WithColours(env []string) []string {
	noColour, _ := lookup(env, "NO_COLOR")
	cliColour, _ := lookup(env, "CLICOLOR")
	terminal, _ := lookup(env, "TERM")
	if noColour != "" || cliColour == "0" || terminal == "" || terminal == "dumb" {
		return env
	}
	for _, name := range []string{Variable + "_STYLE", PylanceVariable + "_STYLE"} {
		if style, _ := lookup(env, name); style != "never" {
			env = with(env, name, "always")
		}
	}
	return env
}

func lookup(env []string, name string) (string, bool) {
	for _, entry := range slices.Backward(env) {
		if value, found := strings.CutPrefix(entry, name+"="); found {
			return value, true
		}
	}
	return "", false
}

func with(env []string, name, value string) []string {
	others := slices.DeleteFunc(slices.Clone(env), func(entry string) bool { return strings.HasPrefix(entry, name+"=") })
	return append(others, name+"="+value)
}
