package report

import (
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// TableHealth is how a table is, and what will be done for it.
type TableHealth struct {
	Name       string        `json:"table"`
	Locator    string        `json:"locator"`
	Rule       string        `json:"rule,omitzero" doc:"the pattern of the rule that counts; missing: there is none, and nothing is done by itself"`
	Health     health.Report `json:"health"`
	Condition  Condition     `json:"condition" enum:"attention,behind,degraded,due,healthy,no_rule"`
	Findings   Findings      `json:"findings,omitzero" doc:"all that is wrong with it or worth knowing, the worst first"`
	BlockedWhy reason.Reason `json:"blocked_why,omitzero" doc:"blocked, with its code"`
	ByKey

	Quality      []planner.IndexQuality  `json:"quality,omitzero" doc:"of the indexes that have a measurement or a target"`
	Behind       map[string]times.Millis `json:"behind,omitzero" doc:"indexes that miss rows, and since when"`
	Next         []planner.Task          `json:"next" doc:"what will be done, in this order"`
	Halted       string                  `json:"halted,omitzero" doc:"why no work begins anywhere"`
	HaltedWhy    reason.Reason           `json:"halted_why,omitzero" doc:"halted, with its code"`
	OldestReader readers.LanceVersion    `json:"oldest_reader,omitzero" doc:"the oldest Lance that is known to use it; missing: a current one"`
	Application  string                  `json:"application,omitzero" doc:"the one that its columns show"`
	FreshHandles bool                    `json:"fresh_handles,omitzero" doc:"its application is known to see each commit without a restart"`
	Engine       readers.Engine          `json:"engine,omitzero" doc:"the query engine that its files show, such as Spark"`
	Done         *job.TableRecord        `json:"done,omitempty" doc:"what maintenance has done"`
	Status       *job.PlannerStatus      `json:"status,omitempty" doc:"what the journal keeps of its indexes, and of tasks that failed"`
	LookedAt     times.Millis            `json:"looked_at,omitzero"`
	LookAt       times.Millis            `json:"next_look_at,omitzero"`

	UnindexedRows int64               `json:"unindexed_rows" doc:"of the index that has the most"`
	Lag           times.Duration      `json:"lag,omitzero" doc:"for how long an index has had unindexed rows"`
	Stored        int64               `json:"stored_bytes,omitzero" doc:"health.live_bytes, and the files that only old versions need"`
	Reclaimable   int64               `json:"reclaimable_bytes" doc:"an estimated part of stored_bytes: deleted rows, and files that only old versions need, unless they are in kept_bytes"`
	Kept          int64               `json:"kept_bytes,omitzero" doc:"what tags, branches and clones keep of those"`
	Space         *liveness.Breakdown `json:"space,omitempty" doc:"where the size in the store goes; missing unless it was asked for"`
	Timeline      *job.Timeline       `json:"timeline,omitempty" doc:"missing in lists; its last point is the present"`
	Handles       *liveness.Handles   `json:"open_handles,omitempty" doc:"what cleanup keeps for applications that do not refresh; missing: nothing, and in lists"`
	MemWAL        *inspect.MemWAL     `json:"mem_wal,omitempty" doc:"its backlog; missing: the table has no MemWAL, and in lists"`

	Verified *job.Verification `json:"verified,omitempty" doc:"the last verification or repair; missing: there was none"`
	VerifyAt times.Millis      `json:"next_verification_at,omitzero" doc:"of the routine one; missing: there is none"`

	Observed *usage.Table `json:"observed,omitempty" doc:"what lancemaster learn has seen of its application; missing: nothing"`

	Holds []TableHold `json:"holds,omitzero" doc:"of batch jobs; compactions, erasures, cleanups, repairs and undos wait for them"`

	Forgone planner.Forgone `json:"with_retention,omitzero" doc:"what a retention would bring; missing: its rule has one, or forbids compaction and cleanup"`

	ErasedUntil times.Millis `json:"erased_until,omitzero" doc:"under erase_within: what was removed before is gone from its files"`
}

// Having returns the tables that have a condition.
func Having(c Condition, tables []TableHealth) []TableHealth {
	return slices.DeleteFunc(slices.Clone(tables), func(v TableHealth) bool { return v.Condition != c })
}

// Size is the bytes of which Freeable is a part, or -1 if they are not known.
func (v TableHealth) Size() int64 {
	if v.Space != nil {
		return v.Space.Stored
	}
	if v.Health.LiveBytes == lance.BytesUnknown {
		return lance.BytesUnknown
	}
	return v.Stored
}

// Freeable is Reclaimable, by the listing of all files if there was one.
func (v TableHealth) Freeable() int64 {
	if v.Space != nil {
		return v.Space.Reclaimable
	}
	return v.Reclaimable
}

// Soonest is what will be done first, or nil.
func (v TableHealth) Soonest() (first *planner.Task) {
	for i, c := range v.Next {
		if !c.State.Stopped() && (first == nil || c.At < first.At) {
			first = &v.Next[i]
		}
	}
	return first
}

// Why is the worst thing that is wrong with the table, or zero. Warnings and notes do not count.
func (v TableHealth) Why() reason.Reason {
	i := slices.IndexFunc(v.Findings, func(f Finding) bool { return f.Severity != SeverityWarning && f.Severity != SeverityNote })
	if i < 0 {
		return reason.Reason{}
	}
	return v.Findings[i].Reason
}

// Trouble is Why in one line.
func (v TableHealth) Trouble() string { return errorText(v.Why()) }

// QualityOf returns that of an index. It is empty if nothing is known.
func (v TableHealth) QualityOf(index string) planner.IndexQuality {
	return planner.QualityOf(v.Quality, index)
}

// Details are what a report says of a table beyond [Table]. Any of them may be missing.
type Details struct {
	Record   *job.TableRecord
	Status   *job.PlannerStatus
	Loss     reason.Reason        // the files that are missing
	Lacks    []string             // columns that its rule names
	Others   map[string]time.Time // what somebody else did, and when it was seen
	Notes    []reason.Reason      // of the request that has read it
	Space    *liveness.Breakdown
	NextPoll time.Time
	Halted   reason.Reason
}

// Health says how the table is, and what will be done for it.
func (t *Table) Health(d Details, now time.Time) TableHealth {
	o := &t.Outlook
	all := t.findings(d, now)
	v := TableHealth{
		Name: t.Name, Locator: t.Locator, Health: o.Report, Condition: t.condition(all, now),
		BlockedWhy: o.Blocked.For(t.Name), ByKey: t.byKey(all),
		Next: append([]planner.Task{}, o.Tasks...), Halted: d.Halted.Line(), HaltedWhy: d.Halted,
		Quality: o.Quality, OldestReader: o.OldestReader, LookedAt: times.MillisOf(t.Polled), LookAt: times.MillisOf(d.NextPoll),
		Application: o.Application.Name, Engine: o.Engine, FreshHandles: o.Application.FreshHandles(),
		UnindexedRows: t.UnindexedRows(), Lag: times.Duration(t.lag(now)), Stored: t.stored(), Reclaimable: t.Reclaimable(),
		Kept: t.kept(), Space: d.Space,
	}
	v.Findings = slices.DeleteFunc(all, func(f Finding) bool { return f.repeats })
	v.Observed = t.observed()
	v.Forgone = o.Forgone
	v.Holds = HoldsOf(o.Holds, now)
	for i := range v.Holds {
		v.Holds[i].Tables = []string{t.Name} // the caller may be limited to this one
	}
	if d.Record != nil && len(d.Record.Days) > 0 {
		v.Done = d.Record
	}
	if t.Rule != nil {
		v.Rule = t.Rule.Tables
		v.Status = d.Status
		v.ErasedUntil = o.Erasure.ErasedUntil
		v.VerifyAt = times.MillisOf(o.VerifyAt)
	}
	if status := d.Record.PlannerStatus(); status != nil && status.Integrity.Last.At != 0 {
		v.Verified = &status.Integrity.Last
	}
	for _, x := range o.Report.Indexes {
		if st := d.Status.Clone().Index(x.Name); st != nil && st.StaleSince != 0 {
			if v.Behind == nil {
				v.Behind = map[string]times.Millis{}
			}
			v.Behind[x.Name] = st.StaleSince
		}
	}
	return v
}

// NoWorker is why work is halted when nobody has paused it.
var NoWorker = reason.NoWorker.With("no worker takes jobs").Then(remedy.Run("see", remedy.Lancemaster("worker", "list")))
