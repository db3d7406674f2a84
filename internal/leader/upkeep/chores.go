package upkeep

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// Chore is something that a table needs, now or later.
type Chore struct {
	Mutation job.Mutation `json:"mutation"`
	Index    string       `json:"index,omitzero"`
	Text     string       `json:"text" doc:"what will be done"`
	At       job.Millis   `json:"at" doc:"when it is due"`
	Waits    string       `json:"waits,omitzero" doc:"why it is not done yet"`
	Stuck    bool         `json:"stuck,omitzero" doc:"not before the table or its rule changes"`
	Wrong    bool         `json:"wrong,omitzero" doc:"a person has to change something"`

	submission job.Submission
	builds     job.IndexType // of a new index
	rows       int64         // that wait for it
}

const (
	// lossPauses is how many intervals pass after a compaction that lost; twice as many after each further one.
	lossPauses = 6
	// wastedShare is how much of a table's size the files of lost compactions may have.
	wastedShare = 0.5
	// leftovers is how long Lance keeps such files.
	leftovers = 7 * 24 * time.Hour
	// longestPause bounds the wait after failures.
	longestPause = 24 * time.Hour
	// hopeless is after how many failures in a row a person is asked to look.
	hopeless = 3
	// trainedAnew is the share of rows that came since a vector index was built; then it is built anew, or it would find
	// fewer neighbours. manyRows take long, and new ones would wait meanwhile.
	trainedAnew, manyRows = 0.5, 10_000_000
	// fewRows are searched as fast without an index.
	fewRows = 256
)

// chores are what the table needs, in the order in which to do it: what is compacted first is indexed only once.
func (t *table) chores(s job.Settings, now time.Time) []Chore {
	if t.looked.IsZero() || t.blocked() != "" {
		return nil
	}
	list := slices.Concat(t.compact(s), t.build(), t.fold(s, now))
	if tidy, overdue := t.cleanup(s, now); overdue {
		list = slices.Concat(tidy, list) // or it would never have its turn while workers are busy
	} else {
		list = append(list, tidy...)
	}
	for i := range list {
		c := &list[i]
		c.submission.Mutation, c.submission.IndexName, c.submission.Table = c.Mutation, c.Index, t.target.Locator
		c.submission.Actor, c.submission.Catalog = job.ActorSystem, t.target.Catalog
		switch harm := t.harm(c); {
		case !t.rule.Allows(c.Mutation):
			c.Waits, c.Stuck, c.Wrong = "the rule says never "+strings.ToLower(c.Mutation.String()), true, false
		case c.Stuck:
			c.At = millis(now)
		case harm != "":
			c.At, c.Waits, c.Stuck, c.Wrong = millis(now), harm, true, true
		default:
			t.schedule(c, now)
		}
	}
	return list
}

// schedule puts a chore off while it pauses after a failure, and until the hours of the rule.
func (t *table) schedule(c *Chore, now time.Time) {
	own := t.setbacks[keyOf(c.Mutation, c.Index)]
	if own.times >= hopeless && c.Mutation != job.MutationCompact { // which loses as long as others write
		c.Wrong, c.Waits = true, own.why
	}
	at, why := later(c.At.Time(), now), c.Waits
	for _, back := range []setback{own, t.setbacks[everything]} {
		if back.until.After(at) {
			at, why = back.until, back.why
		}
	}
	if opens := t.rule.Opens(at); opens.After(at) {
		at, why = opens, "work may begin in the hours "+t.rule.Hours+" UTC"
	}
	if !at.After(now) {
		why = ""
	}
	if c.At = millis(at); !c.Wrong {
		c.Waits = why
	}
}

// blocked says why nothing can be done for the table before a person has cured it.
func (t *table) blocked() string {
	for _, x := range t.report.Indexes {
		if x.Mixed || x.Coverage != nil && x.Coverage.DoubledFragments > 0 {
			return fmt.Sprintf("index %s is damaged; drop it and create it again", x.Name)
		}
	}
	return t.loss.String()
}

// interval is the least time between two rounds of the same work. It must leave time to keep the rule.
func (t *table) interval(s job.Settings) time.Duration {
	return min(s.UpkeepInterval, t.rule.MaxLag()/2)
}

func (t *table) last(m job.Mutation) time.Time { return t.care.Last(m).Time() }

// worseThan reports whether the fragments beyond these are worth a compaction.
func (t *table) worseThan(c counts) bool {
	return !t.report.Tiered && t.report.SmallFragments-c.small >= health.SmallFragments || t.report.WornFragments > c.worn
}

func (t *table) compact(s job.Settings) []Chore {
	small, worn := t.report.SmallFragments, t.report.WornFragments
	if t.report.Deferred || t.report.Rows == job.RowsUnknown || !t.worseThan(t.settled) {
		return nil
	}
	c := Chore{Mutation: job.MutationCompact, Text: "compact " + fragments(small, "small")}
	if small < health.SmallFragments || t.report.Tiered {
		c.Text = "compact " + fragments(worn, "worn") + ", with many deleted rows"
	}
	at := t.last(job.MutationCompact).Add(t.interval(s))
	if !t.worseThan(t.left) {
		at, c.Waits = later(at, t.written.Add(s.UpkeepInterval)), "the last compaction left them, and the table is not quiet yet"
	}
	if t.care != nil && t.care.Lost > 0 {
		// A table that is quiet since then is tried sooner.
		lost, pause := t.care.LostAt.Time(), min(s.UpkeepInterval<<min(t.care.Lost-1, 16), leftovers)
		quiet := later(t.written.Add(s.UpkeepInterval), lost.Add(pause))
		at, c.Waits = later(at, earlier(quiet, lost.Add(min(lossPauses*pause, leftovers)))), "others were changing the fragments"
	}
	if wasted := t.care.Wasted(millis(t.looked.Add(-leftovers))); float64(wasted) > wastedShare*float64(t.report.LiveBytes) && t.report.LiveBytes > 0 && wasted > 0 {
		at, c.Waits = later(at, t.looked.Add(24*time.Hour)), "compactions that lost have left many files, which go after 7 days"
	}
	if room := t.roomToCompact(); room.After(at) {
		at, c.Waits = room, waitsForSpace
	}
	c.At = millis(at)
	return []Chore{c}
}

// build creates the indexes that the rule asks for, and builds those anew that folding in does not help.
func (t *table) build() (list []Chore) {
	for _, m := range t.missing {
		name := m.index.IndexName()
		c := Chore{
			Mutation: job.MutationCreate, Index: name, Text: fmt.Sprintf("create index %s on %s", name, m.index.Column), Waits: m.waits, Stuck: m.waits != "", Wrong: m.wrong,
			builds: m.kind, rows: max(t.report.Rows, 0), submission: job.Submission{Column: m.index.Column, IndexType: string(m.index.Type), Properties: m.index.Properties()},
		}
		if m.instead != "" {
			c.Mutation, c.Text = job.MutationReplace, fmt.Sprintf("build index %s anew, as the rule says %s", name, m.instead)
		}
		if m.instead != "" && t.rebuilt[name] {
			c.Stuck, c.Wrong, c.Waits = true, true, "it was built anew, and still differs; change the rule, or drop the index"
		}
		list = append(list, c)
	}
	// Only the indexes that the rule asks for are rebuilt unasked.
	for _, x := range t.wanted {
		c := Chore{
			Mutation: job.MutationReplace, Index: x.IndexName(), rows: max(t.report.Rows, 0),
			submission: job.Submission{Column: x.Column, IndexType: string(x.Type), Properties: x.Properties()},
		}
		i := indexOf(t.report, c.Index)
		switch {
		case t.hollow[c.Index].times > 0 && !t.rebuilt[c.Index]:
			c.Text = fmt.Sprintf("build index %s anew, as it covers nothing", c.Index)
		case i >= 0 && t.report.Indexes[i].Type != "" && t.report.Indexes[i].Metric != "" && t.report.Rows >= fewRows &&
			float64(t.care.FoldedInto(c.Index)) >= trainedAnew*float64(t.report.Rows):
			c.Text = fmt.Sprintf("build index %s anew, as half of its rows are new", c.Index)
			if t.report.Rows > manyRows {
				c.Stuck, c.Wrong, c.Waits = true, true, "new rows would wait for long; choose a good time, and start it with: lancemaster index create --replace"
			}
		default:
			continue
		}
		if !slices.ContainsFunc(list, func(o Chore) bool { return o.Index == c.Index }) {
			list = append(list, c)
		}
	}
	return list
}

// fold has new rows taken into the indexes.
func (t *table) fold(s job.Settings, now time.Time) (list []Chore) {
	last := t.last(job.MutationOptimize)
	for _, x := range t.report.Indexes {
		c, at := t.foldOf(x, now)
		if c.Text == "" {
			continue
		}
		if pause := last.Add(t.interval(s)); pause.After(at) {
			at, c.Waits = pause, fmt.Sprintf("the last optimize was %s ago", job.FormatDuration(now.Sub(last).Truncate(time.Second)))
		}
		if room := t.roomToOptimize(x); room.After(at) {
			at, c.Waits = room, waitsForSpace
		}
		if back, hollow := t.hollow[x.Name]; hollow {
			at, c.Waits, c.Wrong = later(at, back.until), back.why, back.times >= hopeless
		}
		c.At = millis(at)
		list = append(list, c)
	}
	// So that one index that cannot be folded does not take each turn from another.
	slices.SortStableFunc(list, func(a, b Chore) int { return t.behind[a.Index].Compare(t.behind[b.Index]) })
	return list
}

// foldOf says what an index needs, and when: at once if it misses many rows, else before they lag too long. A chore without a
// text is none.
func (t *table) foldOf(x health.IndexHealth, now time.Time) (c Chore, at time.Time) {
	c = Chore{Mutation: job.MutationOptimize, Index: x.Name}
	switch {
	case x.Coverage == nil && t.version != t.folded[x.Name]: // the table does not say what is missing
		c.Text, at = "fold new rows into "+x.Name, t.last(job.MutationOptimize).Add(t.rule.MaxLag()/2)
	case t.lags(x):
		c.Text, at = "fold new rows into "+x.Name, t.behind[x.Name].Add(t.rule.MaxLag()/2)
		if rows := x.Coverage.UncoveredRows; rows > 0 {
			c.Text, c.rows = fmt.Sprintf("fold %d rows into %s", rows, x.Name), rows
		}
		if t.tooMany(x.Coverage) || x.Segments > health.Segments {
			at = now
		}
	case x.Coverage != nil && x.Coverage.Fragments > 0 && x.Segments > health.Segments:
		c.Text = fmt.Sprintf("merge the %d segments of %s", x.Segments, x.Name)
	}
	return c, later(at, now)
}

// lags reports whether an index misses rows. One that is empty may stay so while the table has few rows.
func (t *table) lags(x health.IndexHealth) bool {
	few := t.report.Rows != job.RowsUnknown && t.report.Rows < fewRows
	return x.Coverage != nil && x.Coverage.UncoveredFragments > 0 && (!few || x.Coverage.Fragments > 0)
}

// tooMany reports whether an index misses more rows than the rule allows.
func (t *table) tooMany(c *health.Coverage) bool {
	if t.rule.Rows > 0 {
		return c.UncoveredRows >= t.rule.Rows
	}
	return c.UncoveredFragments >= health.UncoveredFragments || t.report.Rows > 0 && float64(c.UncoveredRows) >= health.UncoveredShare*float64(t.report.Rows)
}

// cleanup removes old versions once a day, if there can be some. It is overdue when it has missed a turn.
func (t *table) cleanup(s job.Settings, now time.Time) (list []Chore, overdue bool) {
	keep := max(t.rule.Keeps(), job.LeastRetention(t.level, s))
	last := t.last(job.MutationCleanup)
	if !t.rule.Allows(job.MutationCleanup) || t.version <= 1 || t.clean || !last.IsZero() && t.written.Add(time.Duration(keep)).Before(last.Add(-t.cleanupTook)) {
		return nil, false
	}
	every := min(24*time.Hour, time.Duration(keep))
	c := Chore{Mutation: job.MutationCleanup, Text: "remove versions older than " + keep.InDays(), submission: job.Submission{OlderThan: keep}}
	switch {
	case !last.IsZero():
		c.At = millis(last.Add(every))
	case !t.first.IsZero():
		c.At = millis(t.first.Add(time.Duration(keep)))
	}
	if from := t.rule.CleanupFrom(t.care, millis(t.retained)); from > c.At {
		c.At, c.Waits = from, "a table's first cleanup waits a day"
	}
	return []Chore{c}, c.At != 0 && now.Sub(c.At.Time()) > every
}

func fragments(n int, which string) string {
	if n == 1 {
		return "1 " + which + " fragment"
	}
	return fmt.Sprintf("%d %s fragments", n, which)
}

// late is how long rows have been missing from an index, beyond what the rule allows; 0 or less: all is well.
func (t *table) late(now time.Time) (most time.Duration) {
	if t.rule == nil || !t.rule.Allows(job.MutationOptimize) || t.rule.Opens(now).After(now) {
		return 0
	}
	for _, since := range t.behind {
		most = max(most, now.Sub(since)-t.rule.MaxLag())
	}
	return most
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func millis(t time.Time) job.Millis {
	if t.IsZero() {
		return 0
	}
	return job.Millis(t.UnixMilli())
}
