package report

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"strconv"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// Plan is what changed rules would lead to.
type Plan struct {
	Rules []job.RuleChange `json:"rules" doc:"what would change"`
	// Tables are those under the given rules for which something is due.
	Tables    int           `json:"tables" doc:"under these rules"`
	Others    int           `json:"others,omitzero" doc:"tables that fit, but have a more specific rule"`
	Work      []PlannedJob  `json:"work" doc:"jobs that follow, the most expensive first"`
	More      int           `json:"more,omitzero" doc:"jobs that are left out of the list"`
	Halted    string        `json:"halted,omitzero" doc:"why no work begins anywhere"`
	HaltedWhy reason.Reason `json:"halted_why,omitzero" doc:"the same, with its code"`
	Failed    []UnreadTable `json:"failures" doc:"tables that could not be read"`

	Sample *PlanSample `json:"sample,omitempty" doc:"the fleet is large, so tables, work, cleanups and the advice are only of some tables; missing: all were read"`

	Warnings []string       `json:"warnings,omitzero" doc:"rules that match no table, or name a column that none has"`
	Skipped  []Skipped      `json:"skipped,omitzero" doc:"tables and folders that these rules leave alone, and why; at most 1000"`
	Notices  reason.Notices `json:"notices,omitzero" doc:"warnings and ignored_filters, with their codes"`
	IndexAdvice

	IgnoredFilters []string `json:"ignored_filters,omitzero" doc:"tables that lack a filter column, and get their index without it; at most 1000"`

	Blocked []UnreadTable    `json:"blocked,omitzero" doc:"tables that are damaged or need a newer Lance"`
	Lost    []LostProtection `json:"lost_protections,omitzero"`
	// SelfCleaning are known only where the plan has the time to read histories.
	SelfCleaning []string         `json:"self_cleaning,omitzero" doc:"tables whose rule keeps versions, and whose writers have Lance remove them; only in a plan of at most 100 tables"`
	Cleanups     []PlannedCleanup `json:"cleanups,omitzero" doc:"those of the next two days, the largest first"`
}

// PlanSample says from how many tables those of a plan were drawn.
type PlanSample struct {
	Listed int  `json:"listed" doc:"tables under these rules that were found"`
	More   bool `json:"more,omitzero" doc:"the listing has stopped there"`
}

// Why says that only some tables were read.
func (s *PlanSample) Why(read int) reason.Reason {
	all := strconv.Itoa(s.Listed)
	if s.More {
		all = "more than " + all
	}
	return reason.PlanSampled.Withf("this preview is a sample of %d of %s tables; the rules apply to all of them", read, all)
}

// DeletionPauseWarning says what waits for a confirmation, to a caller who may have asked for some deletions.
func DeletionPauseWarning(pause job.DeletionPause, asked []rule.Asked) reason.Reason {
	if len(asked) > 0 {
		return pause.WhyOthersWait()
	}
	return pause.Why()
}

// Warn adds a warning about the rules.
func (p *Plan) Warn(why reason.Reason) {
	p.Notices = append(p.Notices, why.As(reason.Warning))
	p.Warnings = append(p.Warnings, why.Line())
}

// PlannedJob is a job that would follow for a table.
type PlannedJob struct {
	Table   string
	Locator string
	planner.Task
}

// PlannedJobJSON is a PlannedJob as the API has it.
type PlannedJobJSON struct {
	Table   string `json:"table"`
	Locator string `json:"locator"`
	planner.TaskJSON
}

// MarshalJSONTo writes a PlannedJobJSON. The method of the task would leave the table out.
func (j PlannedJob) MarshalJSONTo(out *jsontext.Encoder) error {
	return json.MarshalEncode(out, PlannedJobJSON{j.Table, j.Locator, j.JSON()})
}

// UnmarshalJSONFrom reads a PlannedJobJSON.
func (j *PlannedJob) UnmarshalJSONFrom(in *jsontext.Decoder) error {
	var sent PlannedJobJSON
	err := json.UnmarshalDecode(in, &sent)
	*j = PlannedJob{sent.Table, sent.Locator, sent.Task()}
	return err
}

// UnreadTable is a table that could not be read, or not as a whole.
type UnreadTable struct {
	Table string `json:"table"`
	Error string `json:"error"`

	Locator string        `json:"locator,omitzero" doc:"missing if the error is not about one table"`
	Why     reason.Reason `json:"why,omitzero" doc:"the error's code and next step"`
}

// Unread returns the entry for a table, a folder or a rule.
func Unread(name, locator string, why reason.Reason) UnreadTable {
	why = why.For(name)
	return UnreadTable{Table: name, Locator: locator, Error: errorText(why), Why: why}
}

// Notice returns the entry as a failure.
func (u UnreadTable) Notice() reason.Notice {
	return u.Why.As(reason.Failure).About(u.Table)
}

// LostProtection is a protection that tables have today, and would not have under changed rules.
type LostProtection struct {
	Protection string   `json:"protection"`
	Rule       string   `json:"rule" doc:"the pattern of the rule that gives it today"`
	Tables     []string `json:"tables" doc:"the first 1000"`
	Count      int      `json:"count" doc:"of the tables"`
}

// Overridden returns the patterns of the rules whose protections would be lost.
func (p *Plan) Overridden() (patterns []string) {
	for _, l := range p.Lost {
		patterns = append(patterns, l.Rule)
	}
	return patterns
}

// PlannedCleanup is what the next cleanup of a table would remove.
type PlannedCleanup struct {
	Table string       `json:"table"`
	Rule  string       `json:"rule"`
	Never []string     `json:"never,omitzero" doc:"what that rule forbids"`
	At    times.Millis `json:"at" doc:"when it is due"`
	liveness.Expiry
	Error string `json:"error,omitzero" doc:"why it was not counted"`

	// The job, for counting what it would remove.
	Target job.Target `json:"-"`
	Spec   job.Spec   `json:"-"`
}
