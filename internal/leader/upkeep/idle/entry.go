package idle

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/workers"
)

// The lists that reports take their worst tables from. Each has only the tables that it is about. Like the names of the
// totals, these are stored, and so change only with [visit.SavedFormat].
const (
	ByRecall    = "recall"
	ByLowRecall = "low_recall"
	ByLag       = "unindexed"
	ByRetention = "retention" // the longest first, of those with a longer one than their rule would be advised
	Warned      = "warnings"
	Delayed     = "delays"
	Lacking     = "lacking" // some column that their rule names
	Aliased     = "aliased"
)

// WithCondition is the list of the tables that have a condition, the worst first.
func WithCondition(c report.Condition) string { return conditionPrefix + string(c) }

// WithTrouble is that of those with a trouble.
func WithTrouble(code reason.Code) string { return troublePrefix + string(code) }

// maxSeen bounds what is saved of one table. One with more is read at each poll.
const maxSeen = 256 << 10

// Listed returns the entry of a table of which nothing is to be remembered but that it exists.
func Listed(t *visit.Table, store string, group inventory.GroupID, now time.Time) *inventory.Entry {
	return describe(&visit.Table{Table: report.Table{Locator: t.Locator, Name: t.Name, Rule: t.Rule}, Alias: t.Alias}, store, group, now)
}

// Read returns the entry of a table whose last poll has ended, with success or not. old is its present one, or nil.
func Read(t *visit.Table, old *inventory.Entry, store string, group inventory.GroupID, now time.Time) *inventory.Entry {
	plain := *t
	plain.Outlook.Holds = nil // the journal has them
	e := describe(&plain, store, group, now)
	if t.Failed.Code == "" {
		e.ReadAt = times.MillisOf(t.Cache.ReadAt)
		e.DueAt = dueAt(t.Outlook.Tasks, workers.Short, now)
		e.BuildAt = dueAt(t.Outlook.Tasks, workers.Build, now)
	} else {
		e.ReadAt, e.DueAt = retry(t.Failed, old, now)
	}
	if IsDue(e, workers.Short, now) || IsDue(e, workers.Build, now) {
		e.Counts = e.Counts.Plus([]inventory.Count{{Name: waitingCount, N: 1}}, 1)
	}
	if seen, err := plain.Save(); err == nil && len(seen) <= maxSeen {
		e.Seen = seen
	}
	return e
}

// DueLists has the list of the tables that wait for each kind of slot, so that builds keep no short job waiting.
var DueLists = [workers.Kinds]string{workers.Build: inventory.Builds, workers.Short: inventory.Due}

// IsDue reports whether the time has come for a table in one of the DueLists.
func IsDue(e *inventory.Entry, kind workers.Kind, now time.Time) bool {
	at := e.DueAt
	if kind == workers.Build {
		at = e.BuildAt
	}
	return at != 0 && !at.Time().After(now)
}

// recheck is when a table is looked at again that waits for a hold or for its store. Nothing tells it of their end.
const recheck = 10 * time.Minute

// retry returns since when a table waits to be tried again, and until when. The pause doubles, since a fault of the table
// itself may last. The tracker tries only a few tables at a time while a store is down, so that pause need not grow.
func retry(why reason.Reason, old *inventory.Entry, now time.Time) (since, until times.Millis) {
	pause := time.Minute
	switch {
	case why.Code == reason.StoreUnreachable:
		pause = recheck
	case old == nil || old.Counts.Of(unreadableCount) == 0:
	case old.DueAt.Time().After(now):
		return old.ReadAt, old.DueAt
	default:
		pause = min(max(2*old.DueAt.Time().Sub(old.ReadAt.Time()), pause), times.Day)
	}
	return times.MillisOf(now), times.MillisOf(now.Add(pause))
}

// dueAt returns when the first of the tasks for one kind of slot can begin, or 0.
func dueAt(tasks []planner.Task, kind workers.Kind, now time.Time) times.Millis {
	var all []times.Millis
	for i := range tasks {
		switch c := &tasks[i]; {
		case workers.KindFor(c.Mutation) != kind:
		case c.AwaitsHold():
			all = append(all, max(c.At, times.MillisOf(now.Add(recheck))))
		case !c.State.Stopped():
			all = append(all, max(c.At, 1))
		}
	}
	if len(all) == 0 {
		return 0
	}
	return slices.Min(all)
}

func describe(t *visit.Table, store string, group inventory.GroupID, now time.Time) *inventory.Entry {
	var own report.Summary
	own.Add(&t.Table, now)
	row := t.Row(now)
	return &inventory.Entry{
		Locator: t.Locator, Store: store, Name: t.Name, Alias: t.Alias, Rule: t.Rule.Tables, Group: group,
		Counts: countsOf(t, &own), Ranks: ranksOf(t, &own, row), Row: encodeRow(row),
	}
}

func ranksOf(t *visit.Table, own *report.Summary, row report.Row) (ranks []inventory.Rank) {
	add := func(applies bool, list string, figures ...float64) {
		if applies {
			ranks = append(ranks, inventory.Rank{List: list, Key: sortKey(figures)})
		}
	}
	add(true, WithCondition(row.Condition), row.Worst[:]...)
	for _, trouble := range own.Troubles {
		add(true, WithTrouble(trouble.Code), trouble.Standing(&t.Table))
	}
	if len(own.Recalls) > 0 {
		worst := slices.MinFunc(own.Recalls, report.CompareRecalls)
		add(true, ByRecall, worst.Rank())
		add(worst.Problem != "", ByLowRecall, worst.Rank())
	}
	lateSince := math.Inf(1)
	if own.Late > 0 {
		lateSince = row.StaleSince
	}
	add(len(own.Worst) > 0, ByLag, lateSince, -float64(own.Rows))
	add(t.Outlook.Forgone.Retention > t.Rule.AdvisedRetention(0), ByRetention, -float64(t.Outlook.Forgone.Retention))
	add(len(own.Warnings) > 0, Warned)
	add(len(own.Delays) > 0, Delayed)
	add(len(t.Cache.Mismatch.Lacks) > 0, Lacking)
	add(t.Alias != "", Aliased)
	return ranks
}

// sortKey returns bytes that sort like some numbers.
func sortKey(figures []float64) (key []byte) {
	for _, f := range figures {
		bits := math.Float64bits(f)
		if f < 0 {
			bits = ^bits
		} else {
			bits |= 1 << 63 // also for a negative zero
		}
		key = binary.BigEndian.AppendUint64(key, bits)
	}
	return key
}

// figuresOf are those of a row, in the order in which they are stored.
func figuresOf(r *report.Row) [8]*float64 {
	return [...]*float64{&r.Worst[0], &r.Worst[1], &r.Rows, &r.Size, &r.Reclaimable, &r.Unindexed, &r.Recall, &r.StaleSince}
}

func encodeRow(r report.Row) []byte {
	var b []byte
	for _, f := range figuresOf(&r) {
		b = binary.AppendUvarint(b, bits.ReverseBytes64(math.Float64bits(*f))) // round numbers become short
	}
	return append(b, r.Condition...)
}

// RowOf returns that of a posting in the list of names.
func RowOf(p inventory.Posting) report.Row {
	return decodeRow(p.Name(), p.Locator, p.Row)
}

// Rows returns those of some tables.
func (v *View) Rows(postings []inventory.Posting) (rows []report.Row) {
	locators := make([]string, len(postings))
	for i, p := range postings {
		locators[i] = p.Locator
	}
	slices.Sort(locators) // neighbours are read faster
	for _, e := range v.Entries(locators...) {
		if e != nil {
			rows = append(rows, decodeRow(e.Name, e.Locator, e.Row))
		}
	}
	return rows
}

func decodeRow(name, locator string, b []byte) report.Row {
	r := report.Row{Name: name, Locator: locator}
	for _, f := range figuresOf(&r) {
		reversed, n := binary.Uvarint(b)
		*f = math.Float64frombits(bits.ReverseBytes64(reversed))
		b = b[max(n, 0):]
	}
	if i := slices.IndexFunc(report.Conditions, func(c report.Condition) bool { return string(c) == string(b) }); i >= 0 {
		r.Condition = report.Conditions[i]
	}
	return r
}
