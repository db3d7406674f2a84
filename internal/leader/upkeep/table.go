package upkeep

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// How often a table is looked at: after a tenth of the time that it has been quiet, within these bounds.
const (
	soonestLook = 10 * time.Second
	latestLook  = time.Hour
	quietParts  = 10
)

// table is what is known of a table under a rule.
type table struct {
	target job.Target
	name   string // CATALOG/NAME
	rule   *job.Rule

	lookAt  time.Time
	looked  time.Time // zero: never with success
	read    time.Time // when its manifest was last read
	changed bool      // somebody said so, or a job ended: read the manifest
	busy    bool      // somebody looks at it, or submits a job
	told    bool      // that it was written, meanwhile
	failed  string    // why the last look failed
	faults  int       // failed looks in a row

	first    time.Time // see reading
	clean    bool      // see reading
	version  int64
	scheme   lance.NamingScheme
	written  time.Time
	report   health.Report
	problems []health.Problem // the worst first
	wanted   []job.RuleIndex  // of the rule, with the names that they have in the table
	missing  []missing
	extra    []string             // indexes that the rule does not ask for
	behind   map[string]time.Time // indexes that miss rows, and since when
	care     *job.Care
	space    space
	level    int32 // of the cluster
	safety

	ended    []*job.Record      // jobs on the table since a look last began
	left     counts             // what the last compaction left as it was
	settled  counts             // what a compaction could do nothing about
	hollow   map[string]setback // indexes that cover nothing, although new rows were folded in
	rebuilt  map[string]bool    // indexes that were built anew, which did not help
	folded   map[string]int64   // indexes of unknown coverage, and the version that was last folded in
	setbacks map[string]setback
	others   map[string]time.Time // what somebody else did, and when it was seen

	cleanupTook time.Duration // the last one; it judged the age of versions when it began

	todo     []Chore
	dueSince time.Time // since when something could be done
}

// missing is an index that the rule asks for and the table lacks.
type missing struct {
	index   job.RuleIndex
	kind    job.IndexType // that it would get
	instead string        // how the one in its place differs
	waits   string        // why it cannot be built yet
	wrong   bool          // and never will be
}

type counts struct{ small, worn int }

// setback is a chore that failed, and when it is tried again.
type setback struct {
	times int
	until time.Time
	why   string
}

// everything is the key of a setback of all chores.
const everything = ""

// courtesy is how long upkeep stays away from a table after it has made way for a person.
const courtesy = time.Minute

func keyOf(m job.Mutation, index string) string { return m.String() + " " + index }

// nextLook is when to look at the table again.
func (t *table) nextLook(now time.Time) time.Time {
	most := min(latestLook, t.rule.MaxLag()/2)
	if t.faults > 0 {
		return now.Add(min(soonestLook<<min(t.faults, 10), latestLook))
	}
	return now.Add(min(max(now.Sub(t.written)/quietParts, soonestLook), most))
}

// observe takes in a manifest that was read.
func (t *table) observe(d *reading, s job.Settings, now time.Time, ended []*job.Record, busy bool) {
	before, first := t.report, t.read.IsZero()
	previous := t.read
	t.report = health.Of(d.Dataset)
	t.problems = t.report.Problems(0)
	slices.SortStableFunc(t.problems, func(a, b health.Problem) int { return cmp.Compare(b.Degree, a.Degree) })
	if d.Timestamp.Before(now) {
		t.written = d.Timestamp
	} else if t.written.IsZero() || t.version != d.Version { // the writer's clock is ahead
		t.written = now
	}
	t.version, t.scheme, t.care, t.first, t.clean, t.read = d.Version, d.NamingScheme, d.care, d.first, d.clean, now
	t.level = d.level
	t.observeSafety(d, now)
	t.compare(d.Dataset, s)
	if !first && !busy && len(ended) == 0 {
		t.noticeOthers(before, now)
	}
	compacted := slices.ContainsFunc(ended, func(r *job.Record) bool { return r.Spec.Mutation == job.MutationCompact })
	behind := map[string]time.Time{}
	for _, x := range t.report.Indexes {
		if !t.lags(x) {
			continue
		}
		// Rows can be missing since the last look that found none, or since the index was last brought up to date.
		since, known := t.behind[x.Name]
		if !known && !first {
			since = previous
		}
		if first { // what an earlier leader knew is lost; it would have acted after half of the time
			since = now.Add(-t.rule.MaxLag() / quarter)
		}
		if !known || !compacted { // which makes new segments, but adds no rows to them
			since = later(since, x.At)
		}
		behind[x.Name] = since
	}
	t.behind = behind
	for _, r := range ended {
		t.learn(r, s, now)
	}
	t.forget()
	t.account(d.Dataset, now, ended, busy)
}

// quarter is the part of a rule's lag that a new leader takes for over.
const quarter = 4

// learn draws conclusions from a job that has ended, now that its effect can be seen.
func (t *table) learn(r *job.Record, s job.Settings, now time.Time) {
	switch m := r.Spec.Mutation; {
	case !r.WentWell():
	case m == job.MutationCleanup:
		t.cleanupTook = t.last(m).Sub(r.CreatedAt.Time())
	case m == job.MutationCompact:
		t.left = counts{t.report.SmallFragments, t.report.WornFragments}
		if r.State != job.StateCommitted {
			t.settled = t.left
		}
	case m == job.MutationReplace && r.Creator == job.ActorSystem:
		put(&t.rebuilt, r.Target.IndexName, true)
	case m == job.MutationOptimize:
		const why = "it covered nothing after the last optimize; see whether its column has values"
		for _, x := range t.report.Indexes {
			switch {
			case r.Target.IndexName != "" && r.Target.IndexName != x.Name:
			case x.Coverage == nil:
				put(&t.folded, x.Name, r.Snapshot.DatasetVersion)
			case t.coversNothing(x.Name):
				put(&t.hollow, x.Name, t.hollow[x.Name].again(why, now, s.UpkeepInterval))
			}
		}
	}
}

// forget drops the conclusions that the table has overtaken.
func (t *table) forget() {
	for _, c := range []*counts{&t.left, &t.settled} {
		c.small, c.worn = min(c.small, t.report.SmallFragments), min(c.worn, t.report.WornFragments)
	}
	maps.DeleteFunc(t.hollow, func(name string, _ setback) bool { return !t.coversNothing(name) })
	maps.DeleteFunc(t.rebuilt, func(name string, _ bool) bool {
		differs := slices.ContainsFunc(t.missing, func(m missing) bool { return m.instead != "" && m.index.IndexName() == name })
		return !differs && !t.coversNothing(name)
	})
}

func (t *table) coversNothing(name string) bool {
	i := indexOf(t.report, name)
	return i >= 0 && t.lags(t.report.Indexes[i]) && t.report.Indexes[i].Coverage.Fragments == 0
}

// put makes a map only when it is needed: most tables need none.
func put[V any](m *map[string]V, key string, value V) {
	if *m == nil {
		*m = map[string]V{}
	}
	(*m)[key] = value
}

func indexOf(r health.Report, name string) int {
	for i, x := range r.Indexes {
		if x.Name == name {
			return i
		}
	}
	return -1
}

// compare finds the indexes of the rule that the table does not have, and those that only the table has.
func (t *table) compare(d *lance.Dataset, s job.Settings) {
	t.wanted, t.missing, t.extra = nil, nil, nil
	asked := map[string]bool{}
	for _, x := range t.rule.Indexes {
		m, found := seek(x, d, asked)
		t.wanted = append(t.wanted, m.index)
		if found {
			continue
		}
		if m.waits == "" {
			m.kind, m.waits, m.wrong = obstacle(x, d, s, t.rule.Pattern())
		}
		t.missing = append(t.missing, m)
	}
	for _, has := range d.Indexes {
		if !asked[has.Name] && !strings.HasPrefix(has.Name, job.ReservedPrefix) && !slices.Contains(t.extra, has.Name) {
			t.extra = append(t.extra, has.Name)
		}
	}
}

// seek finds the index that a rule asks for. What the table has because of it is marked as asked for.
func seek(x job.RuleIndex, d *lance.Dataset, asked map[string]bool) (m missing, found bool) {
	m.index = x
	column, err := d.Column(x.Column)
	for _, has := range d.Indexes {
		named := job.NormalizeIndexName(x.IndexName()) == job.NormalizeIndexName(has.Name)
		same := err == nil && slices.Equal(has.FieldIDs, []int32{column.ID})
		differs := difference(x, has)
		fits := same && differs == ""
		// If the rule names no index, any on the column will do.
		switch {
		case fits && (named || x.Name == "" && !found):
			found, m.index.Name = true, has.Name
		case named && !same && err == nil:
			m.wrong, m.waits = true, "there is an index of this name on another column; drop it, or give the new one a name of its own"
		case named && same && (has.Type == job.IndexInverted || has.Type == lance.OtherIndex):
			m.wrong, m.waits = true, "searches may need the index of another type that has this name; drop it, or give the new one a name of its own"
		case named:
			m.instead = differs
		}
		if named || fits && x.Name == "" {
			asked[has.Name] = true
		}
	}
	return m, found
}

// obstacle returns the type of the index, or why it cannot be built yet. It is wrong if more rows do not help. A rule for many tables may
// name a column that some of them lack.
func obstacle(x job.RuleIndex, d *lance.Dataset, s job.Settings, pattern bool) (kind job.IndexType, why string, wrong bool) {
	column, err := d.Column(x.Column)
	var contract lance.Contract
	if err == nil {
		contract, err = lance.SchemaContract(column)
	}
	if err != nil {
		problem, ok := errors.AsType[*lance.Error](err)
		if ok {
			return "", problem.Reason, !pattern || problem.Code != lance.ColumnMissing
		}
		return "", err.Error(), true
	}
	choose := func(rows int64) (job.IndexType, *job.Refusal) {
		kind, _, refusal := job.ChooseIndex(string(x.Type), x.Properties(), contract.Fields[0].Column(column.Path, rows), s, true)
		return kind, refusal
	}
	kind, refusal := choose(d.Rows)
	if refusal == nil {
		return kind, "", false
	}
	if _, permanent := choose(enoughRows); permanent != nil {
		return "", permanent.Error(), true
	}
	return "", refusal.Message, false
}

// enoughRows are enough for every type of index.
const enoughRows = 1 << 20

// difference says what a rule asks of an index that is there, or nothing. What the manifest does not say is no difference.
func difference(x job.RuleIndex, has lance.Index) string {
	if x.Type != "" && !has.MayBe(x.Type) {
		return "type " + string(x.Type)
	}
	if metric := strings.ToLower(x.Properties()["metric"]); metric != "" && has.Metric != "" && metric != string(has.Metric) {
		return "metric=" + metric
	}
	return ""
}

// noticeOthers sees what nobody here has done: somebody else tends the table, too. That does no harm.
func (t *table) noticeOthers(before health.Report, now time.Time) {
	for _, x := range t.report.Indexes {
		if i := indexOf(before, x.Name); i >= 0 && x.Coverage != nil && before.Indexes[i].Coverage != nil && x.Coverage.Fragments > before.Indexes[i].Coverage.Fragments {
			t.note("optimizes its indexes", now)
		}
	}
	if t.report.Fragments < before.Fragments-1 && float64(t.report.Rows) > 0.9*float64(before.Rows) {
		t.note("compacts it", now)
	}
}

func (t *table) note(what string, now time.Time) { put(&t.others, what, now) }

// end takes in a job that has ended on the table.
func (t *table) end(r *job.Record, s job.Settings, now time.Time) {
	t.ended, t.changed, t.lookAt = append(t.ended, r), true, now
	key := keyOf(r.Spec.Mutation, r.Target.IndexName)
	switch {
	case r.WentWell():
		delete(t.setbacks, key)
	case r.Creator != job.ActorSystem || r.Result == nil:
	case r.Cancelled != nil && r.Cancelled.Actor == job.ActorSystem:
		put(&t.setbacks, everything, setback{why: "it makes way for somebody's job", until: now.Add(courtesy)})
	default:
		if r.Result.Work.Amount > 0 && r.Spec.Mutation != job.MutationCleanup { // it has done a part, and the next one may, too
			delete(t.setbacks, key)
		}
		t.setBack(key, fmt.Sprintf("job %d failed: %s", r.ID, r.Result.Message), now, s.UpkeepInterval)
	}
}

// setBack has a chore wait after a failure.
func (t *table) setBack(key, why string, now time.Time, pause time.Duration) {
	put(&t.setbacks, key, t.setbacks[key].again(why, now, pause))
}

// again counts one more failure. The pause is twice as long each time.
func (b setback) again(why string, now time.Time, pause time.Duration) setback {
	return setback{times: b.times + 1, why: why, until: now.Add(min(pause<<min(b.times, 10), longestPause))}
}
