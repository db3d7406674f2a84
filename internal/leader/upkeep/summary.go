package upkeep

import (
	"cmp"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// worstShown is how many tables have series of their own.
const worstShown = 20

// Summary is what upkeep knows of all tables.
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
	Rules      int            `json:"rules"`
	// Conditions counts the tables under a rule.
	Conditions  map[Condition]int `json:"conditions,omitzero" doc:"how many tables have each condition"`
	Bytes       int64             `json:"bytes" doc:"of their newest versions, where that is known"`
	Reclaimable int64             `json:"reclaimable_bytes"`
	Halted      string            `json:"halted,omitzero" doc:"why no work begins anywhere"`

	worst   []standing
	recalls []IndexRecall
}

// standing is how far a table is behind its rule.
type standing struct {
	name string
	rows int64
	late time.Duration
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

// Behind lists the tables that are behind their rules by more than Tolerance, the worst first.
func (s *Service) Behind() (behind []Behind) {
	r := s.current()
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.cfg.Now()
	for _, t := range r.tables {
		if late := t.overdue(now); late > Tolerance {
			behind = append(behind, Behind{t.name, t.locator, t.rows(), times.Duration(late)})
		}
	}
	slices.SortFunc(behind, func(a, b Behind) int {
		return cmp.Or(cmp.Compare(b.Overdue, a.Overdue), cmp.Compare(a.Locator, b.Locator))
	})
	return behind
}

func (t *table) overdue(now time.Time) time.Duration {
	return planner.Overdue(t.rule, t.outlook.staleSince, now)
}

func (r *run) sum() (s Summary) {
	works := false // or somebody has paused it
	r.cfg.State.Read(func(l *job.Live) {
		settings := l.Settings()
		s.Rules, s.Halted = len(l.Rules()), r.halted(l)
		works = settings.UpkeepPaused || settings.DispatchPaused || slices.ContainsFunc(l.Running(), func(rec *job.Record) bool { return rec.Creator == job.ActorSystem })
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.cfg.Now()
	var stalled time.Duration
	var requests estimate
	for _, t := range r.tables {
		if t.absent {
			continue
		}
		s.add(t, now)
		requests.poll(t, r.places.settings, len(r.tables), now)
		if !t.dueSince.IsZero() && !works {
			stalled = max(stalled, now.Sub(times.Later(t.dueSince, r.started)))
		}
		stalled = max(stalled, now.Sub(t.pollAt))
	}
	for folder, l := range r.listings {
		requests.list += float64(l.requests) * daily(listPause(folder.Locator))
	}
	s.Requests, s.Looks = requests.requests(), int64(requests.head+requests.get+requests.list+requests.local)
	s.Stalled = times.Duration(stalled.Truncate(time.Second))
	s.Overdue = times.Duration(time.Duration(s.Overdue).Truncate(time.Second))
	s.worst = smallest(s.worst, worstShown, func(a, b standing) int {
		return cmp.Or(cmp.Compare(b.late, a.late), cmp.Compare(b.rows, a.rows), cmp.Compare(a.name, b.name))
	})
	worstFirst(s.recalls)
	s.recalls = s.recalls[:min(len(s.recalls), worstShown)]
	return s
}

func (s *Summary) add(t *table, now time.Time) {
	late, rows := t.overdue(now), t.rows()
	s.Tables++
	s.Rows += rows
	s.Bytes, s.Reclaimable = s.Bytes+max(t.outlook.report.LiveBytes, 0), s.Reclaimable+t.reclaimable()
	c := t.condition(now)
	put(&s.Conditions, c, s.Conditions[c]+1)
	s.Overdue = max(s.Overdue, times.Duration(late))
	if late > 0 {
		s.Late++
	}
	switch t.attention() {
	case unreadable:
		s.Unreadable++
	case wrong:
		s.Wrong++
	}
	if !t.dueSince.IsZero() {
		s.Waiting++
	}
	for _, x := range t.recalls() {
		if s.recalls = append(s.recalls, x); x.Problem != "" {
			s.LowRecall++
		}
	}
	if rows > 0 || late > 0 {
		s.worst = append(s.worst, standing{t.name, rows, max(late, 0)})
	}
}

func (t *table) rows() int64 { return t.outlook.report.UnindexedRows() }
