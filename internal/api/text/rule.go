package text

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/value"
)

// Retention is how long a rule keeps versions, in one unit if that is exact. Without a retention, it keeps all.
func Retention(r rule.Rule) string {
	if !r.HasRetention() {
		return "all"
	}
	short := Span(time.Duration(r.Keeps()))
	if d, err := value.Duration(short); err == nil && d == time.Duration(r.Keeps()) {
		return short
	}
	return r.Keeps().String()
}

// Rule says all that a rule has.
func Rule(r rule.Rule) string {
	indexing := "index new rows within"
	if !r.Allows(mutation.Optimize) {
		indexing = "allow an index lag of"
	}
	versions := "delete versions older than " + Retention(r)
	switch {
	case !r.HasRetention():
		versions = rule.NoCompaction + " and " + rule.NoCleanup
	case r.KeepVersions == times.Forever:
		versions = "keep versions forever"
	case !r.Allows(mutation.Cleanup):
		versions = "keep versions for at least " + Retention(r)
	}
	if r.Allows(mutation.Compact) {
		versions = "compact, " + versions
	}
	text := fmt.Sprintf("%s %s, %s", indexing, times.Duration(r.MaxLag()), versions)
	if more := RuleExtras(r); more != "" {
		text += ", " + more
	}
	return text
}

// RuleExtras says what a rule has beside its times.
func RuleExtras(r rule.Rule) string {
	var says []string
	for i, x := range r.Indexes {
		words := []string{"index", x.Name, "on", x.Column, string(x.Type)}
		goal := strings.Join(bounds(x.Recall, x.Bound(), x.Filters), ", ")
		switch conditional := ForVectors(x); {
		case conditional == "":
			words = append(words, x.Set...)
		case i+1 < len(r.Indexes) && ForVectors(r.Indexes[i+1]) == conditional:
			goal = "" // it is said once, after the last of them
		default:
			goal = conditional
		}
		if goal != "" {
			words = append(words, "("+goal+")")
		}
		says = append(says, strings.Join(strings.Fields(strings.Join(words, " ")), " "))
	}
	if len(r.Learned) > 0 {
		says = append(says, learned(r.Learned))
	}
	for _, f := range rule.Fields() {
		says = append(says, f.Describe(&r)...)
	}
	return strings.Join(says, ", ")
}

// learned names the columns that an application was seen to use, and the metrics of its searches.
func learned(uses []rule.Use) string {
	var columns []string
	for _, u := range uses {
		columns = append(columns, strings.TrimSpace(u.Column+" "+strings.Join(u.Metrics, " and ")))
	}
	return "columns seen by learn (" + strings.Join(columns, ", ") + ")"
}

// ForVectors says what a rule asks of an index only if its column holds vectors, or nothing. A rule does not know the
// columns, so it has such settings on every index whose type it leaves open.
func ForVectors(x rule.Index) string {
	settings := slices.Concat(x.Set, bounds(x.Recall, x.Bound(), x.Filters))
	if len(settings) == 0 || !indextype.LeavesChoice(string(x.Type), x.Properties()) {
		return ""
	}
	return "for vector columns: " + strings.Join(settings, ", ")
}

// Unprotected says which protections a narrower rule keeps from its tables.
func Unprotected(u rule.Unprotected) string {
	const few = 5
	tables := "its tables"
	if len(u.Tables) > 0 {
		tables = strings.Join(u.Tables[:min(len(u.Tables), few)], ", ")
	}
	if len(u.Tables) > few {
		tables += " and more"
	}
	return fmt.Sprintf("the rule for %s overrides that for %s, and leaves %s without: %s",
		u.Rule, strings.Join(u.Overrides, " and "), tables, strings.Join(u.Protections, "; "))
}

// ProtectCommand is the command line that gives a narrower rule the protections that it lacks.
func ProtectCommand(u rule.Unprotected) string {
	return "lancemaster keep " + safetext.Quoted(u.Rule) + " " + u.Flags
}

// SelfCleaning warns that no rule keeps the versions of a table that cleans itself.
func SelfCleaning(table string) string {
	return table + " removes old versions by itself when it is written, whatever its rule says; to stop that, call optimize.disable_auto_cleanup() on it in pylance"
}

// Forbidden says what a change of rules does to an open job, or would do.
func Forbidden(f job.ForbiddenJob, dryRun bool) string {
	which := fmt.Sprintf("job %d (%s of %s)", f.Job, strings.ToLower(f.Mutation.String()), f.Table)
	switch {
	case f.TooLate:
		return fmt.Sprintf("too late for %s, which may have changed the table or may yet: %s", which, f.Reason)
	case dryRun:
		return fmt.Sprintf("would stop %s: %s", which, f.Reason)
	}
	return fmt.Sprintf("stopped %s before it changed the table: %s", which, f.Reason)
}
