package report

import (
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Summary is what maintenance knows of all tables.
type Summary struct {
	Tables     int            `json:"tables" doc:"under a rule"`
	Late       int            `json:"late" doc:"of which an index lags longer than its rule allows"`
	Unreadable int            `json:"unreadable" doc:"that could not be looked at the last time"`
	Wrong      int            `json:"wrong" doc:"that cannot be kept as their rule says before a person changes something"`
	LowRecall  int            `json:"low_recall,omitzero" doc:"indexes whose recall is too low, or that give wrong rows"`
	Waiting    int            `json:"waiting" doc:"with work that is due and has not begun"`
	Rows       int64          `json:"unindexed_rows"`
	Overdue    times.Duration `json:"overdue" doc:"the longest time by which an index lags longer than its rule allows"`
	Stalled    times.Duration `json:"stalled" doc:"how long nothing has been done though something is due"`
	Looks      int64          `json:"looks_a_day" doc:"requests to see whether tables have changed"`
	Requests   Requests       `json:"requests_a_day" doc:"those of them that go to object stores, by kind"`
	Polling    Polling        `json:"polling,omitzero" doc:"missing: no table is in an object store"`
	Rules      int            `json:"rules"`
	// Conditions counts the tables under a rule.
	Conditions  map[Condition]int `json:"conditions,omitzero" doc:"how many tables have each condition"`
	Bytes       int64             `json:"bytes" doc:"of their newest versions, where that is known"`
	Stored      int64             `json:"stored_bytes,omitzero" doc:"bytes, and the files that only old versions need"`
	Reclaimable int64             `json:"reclaimable_bytes" doc:"a part of stored_bytes"`
	Kept        int64             `json:"kept_bytes,omitzero" doc:"another part: deleted rows and old files that tags, branches and clones keep"`
	Halted      string            `json:"halted,omitzero" doc:"why no work begins anywhere"`
	HaltedWhy   reason.Reason     `json:"halted_why,omitzero" doc:"the same, with its code"`

	Unread     int  `json:"unread,omitzero" doc:"tables that are new or have changed, and that the leader has not read yet"`
	Incomplete bool `json:"incomplete,omitzero" doc:"not all tables were found and read, so the totals are lower bounds"`
	// Troubled counts the tables, and Delayed the tasks that wait.
	Troubled map[reason.Code]int `json:"troubled,omitzero" doc:"how many tables have each trouble, also damaged ones under no rule"`
	Delayed  map[reason.Code]int `json:"-"`
	Troubles []Trouble           `json:"-"`
	// Warnings are the findings of that severity.
	Warnings []TableFinding `json:"-"`
	// Delays has the first task of each table that waits for writers or for space.
	Delays []Delay `json:"-"`
	// AllWarnings and AllDelays count those, of which the lists may have only the first.
	AllWarnings, AllDelays int `json:"-"`
	// Holds are those of batch jobs, the oldest first.
	Holds []TableHold `json:"-"`

	Calls CallSummary `json:"calls,omitzero" doc:"of the applications; missing: none were observed"`

	// For the metrics of the worst tables and indexes.
	Worst   []Standing    `json:"-"`
	Recalls []IndexRecall `json:"-"`
}

// Delay is work that waits, and why. Nobody has to act.
type Delay struct {
	Table   string `json:"table"`
	Locator string `json:"locator"`
	reason.Reason
}

// Standing is how far a table is behind its rule.
type Standing struct {
	Name string
	Rows int64
	Late time.Duration
}

func count[K comparable](counts *map[K]int, key K) {
	if *counts == nil {
		*counts = map[K]int{}
	}
	(*counts)[key]++
}

// AddLists adds those of another summary, and none of its totals.
func (s *Summary) AddLists(o *Summary) {
	s.Troubles = append(s.Troubles, o.Troubles...)
	s.Warnings = append(s.Warnings, o.Warnings...)
	s.Delays = append(s.Delays, o.Delays...)
	s.Worst = append(s.Worst, o.Worst...)
	s.Recalls = append(s.Recalls, o.Recalls...)
	s.Overdue = max(s.Overdue, o.Overdue)
}

// Add counts a table. Of one under no rule, only the troubles count.
func (s *Summary) Add(t *Table, now time.Time) {
	all := t.findings(Details{}, now)
	for _, trouble := range t.troubles(all) {
		s.Troubles = append(s.Troubles, trouble)
		count(&s.Troubled, trouble.Code)
	}
	if t.Rule == nil {
		return
	}
	count(&s.Conditions, t.condition(all, now))
	s.addWarnings(t, all)
	s.addDelays(t)
	s.Calls.add(t)
	if t.Polled.IsZero() && t.Failed.Code != reason.TableDamaged {
		s.Unread++
		// A table with an error of its own may have it for good, and must not hide the totals of all others.
		s.Incomplete = s.Incomplete || t.Failed.Code == "" || t.Failed.Code == reason.StoreUnreachable
	}
	if slices.Contains(t.Remembered, reason.RecallLow) || slices.Contains(t.Remembered, reason.IndexWrong) {
		s.LowRecall++
	}
	late := t.Overdue(now)
	rows := t.UnindexedRows()
	s.Tables++
	s.Rows += rows
	s.Bytes += max(t.Outlook.Report.LiveBytes, 0)
	s.Stored += t.stored()
	s.Reclaimable += t.Reclaimable()
	s.Kept += t.kept()
	s.Overdue = max(s.Overdue, times.Duration(late))
	if late > 0 {
		s.Late++
	}
	switch all.attention() {
	case unreadable:
		s.Unreadable++
	case wrong:
		s.Wrong++
	}
	if !t.DueSince.IsZero() {
		s.Waiting++
	}
	for _, x := range t.Recalls() {
		s.Recalls = append(s.Recalls, x)
		if x.Problem != "" {
			s.LowRecall++
		}
	}
	if rows > 0 || late > 0 {
		s.Worst = append(s.Worst, Standing{t.Name, rows, max(late, 0)})
	}
}

func (s *Summary) addWarnings(t *Table, all Findings) {
	for _, f := range all {
		if f.Severity == SeverityWarning {
			s.Warnings = append(s.Warnings, TableFinding{t.Name, t.Locator, f})
			s.AllWarnings++
		}
	}
}

func (s *Summary) addDelays(t *Table) {
	for i := range t.Outlook.Tasks {
		if code := t.Outlook.Tasks[i].Why.Code; code != "" {
			count(&s.Delayed, code)
		}
	}
	for i := range t.Outlook.Tasks {
		if why := t.Outlook.Tasks[i].Delay(); why.Code != "" {
			s.Delays = append(s.Delays, Delay{t.Name, t.Locator, why})
			s.AllDelays++
			break
		}
	}
}

// Requests estimates what finding and polling tables takes in a day, at the present pace. Those of jobs come on top.
type Requests struct {
	Head int64   `json:"head"`
	Get  int64   `json:"get"`
	List int64   `json:"list"`
	USD  float64 `json:"usd" doc:"at the prices of Amazon S3 Standard"`
}

// Polling says how soon polls find a change in an object store.
type Polling struct {
	Lag     times.Duration `json:"shortest_lag,omitzero" doc:"that the budget of requests allows for all tables, without change notices"`
	Slowed  int            `json:"slowed_tables,omitzero" doc:"that the budget lets be polled less often than their rules need"`
	Notices bool           `json:"change_notices,omitzero" doc:"the setting upkeep.change_notices is on, so quiet tables are polled once a day"`
}

// Tolerance is how much longer than its rule allows an index may lag before people are told. An optimize takes time, too.
const Tolerance = 15 * time.Minute

// Behind is a table of which an index lags too long.
type Behind struct {
	Table   string         `json:"table"` // CATALOG/NAME
	Locator string         `json:"locator"`
	Rows    int64          `json:"unindexed_rows"`
	Overdue times.Duration `json:"overdue"` // beyond what the rule allows
}
