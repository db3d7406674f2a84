package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

const (
	// Dead space is worth a word if it is half of a table or muchDead, and leastDead in all tables together.
	muchDead, leastDead, leastDeadEach = 1e9, 1e6, 50e3
	// accountsAtOnce is for how many tables the files and manifests are read at once.
	accountsAtOnce = 8
	// deadSpaceTime bounds what a run spends on this advice.
	deadSpaceTime = 30 * time.Second
	// longHistory is from which version on the manifests, which a scan of an object store does not list, may outweigh the rows.
	longHistory = 100
)

// deadSpace is what scan and run say of the tables that take much more space than their rows need.
type deadSpace struct {
	Dead        int64       `json:"dead_bytes"`
	Reclaimable int64       `json:"reclaimable_bytes"` // by Next; an estimate
	Tables      []deadTable `json:"tables"`            // the largest first
	Unexamined  int         `json:"tables_not_examined,omitzero"`
	DiskFull    bool        `json:"disk_full,omitzero"`
	Next        string      `json:"next,omitzero"`
}

type deadTable struct {
	Table string `json:"table"`
	lance.Space
	Keeps times.Duration `json:"keep_versions,omitzero"`
	Waits string         `json:"cleanup_waits,omitzero"` // why no cleanup removes what has expired
	// Protected says that its rule keeps reclaim from some of it.
	Protected bool `json:"protected_by_rule,omitzero"`
}

func worthAWord(dead, stored int64) bool {
	return dead >= muchDead || dead >= leastDeadEach && 2*dead >= stored
}

// mayBeBloated judges by the newest manifest, and by the files as far as they were listed.
func mayBeBloated(found lance.Found) bool {
	if found.Dataset == nil || found.Loss.Files > 0 {
		return false
	}
	if found.Stored == 0 && found.Dataset.Version >= longHistory {
		return !found.Loss.Partial
	}
	return worthAWord(guessDead(found))
}

// noteBloated counts the files of a table on a disk, where that is cheap. A failure leaves the table out.
func (s *scan) noteBloated(ctx context.Context, found lance.Found) {
	if found.Dataset != nil && found.Stored == 0 && folder(found.Locator).onDisk() {
		found.Stored, _ = new(lance.Reader).Stored(ctx, found.Locator, nil)
	}
	if mayBeBloated(found) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.bloated = append(s.bloated, found)
	}
}

func guessDead(found lance.Found) (dead, stored int64) {
	h := health.Of(found.Dataset)
	live := max(h.LiveBytes, 0)
	stored = cmp.Or(found.Stored, live+found.Loss.Unused)
	return stored - live + h.DeletedBytes, stored
}

// freeable is what reclaim frees, if no rule protects the table.
func freeable(s lance.Space) int64 { return s.Removable() + s.Retention + s.Handles + s.Compactable() }

// newDeadSpace returns nil if there is too little to speak of.
func newDeadSpace(tables []deadTable, command string) *deadSpace {
	d := &deadSpace{Tables: slices.DeleteFunc(tables, func(t deadTable) bool { return !worthAWord(t.Dead(), t.Stored) })}
	slices.SortFunc(d.Tables, func(a, b deadTable) int {
		return cmp.Or(cmp.Compare(b.Dead(), a.Dead()), cmp.Compare(a.Table, b.Table))
	})
	var protected, recent int64
	for _, t := range d.Tables {
		d.Dead += t.Dead()
		recent += t.RecentOrphans
		if t.Protected {
			protected += freeable(t.Space)
		} else {
			d.Reclaimable += freeable(t.Space)
		}
	}
	if d.Dead < leastDead {
		return nil
	}
	if d.Reclaimable < protected && d.Reclaimable < leastDead {
		d.Reclaimable += protected
		command += " --ignore-rules"
	}
	if 10*d.Reclaimable >= d.Dead || d.Reclaimable+recent >= leastDead {
		d.Next = command
	}
	return d
}

// deadTables reads some tables of a folder without a master, so it takes the default rule for theirs. One that cannot be read
// counts as empty.
func (a *cli) deadTables(ctx context.Context, f folder, suspects []lance.Found) []deadTable {
	if len(suspects) == 0 {
		return nil
	}
	around, reader := f, lance.Reader{Whole: true}
	if parent, ok := around.parent(); ok && around.isTable() {
		around = parent
	}
	keeps := new(rule.Rule).Keeps()
	holds := lance.Holds{At: a.now(), Keep: time.Duration(keeps), OrphanAge: defaultOrphanAge, Clones: reader.Clones(ctx, string(around), nil).Clones}
	tables := make([]deadTable, len(suspects))
	inParallel(len(tables), func(i int) {
		found := suspects[i]
		if space, err := reader.Space(ctx, found.Locator, nil, holds); err == nil {
			space.CompactionSaves = health.CompactionSaves(found.Dataset, space)
			tables[i] = deadTable{Table: folder(found.Locator).String(), Space: space, Keeps: keeps}
		}
	})
	return tables
}

func inParallel(n int, work func(i int)) {
	var all errgroup.Group
	all.SetLimit(accountsAtOnce)
	for i := range n {
		all.Go(func() error { work(i); return nil })
	}
	_ = all.Wait() // none fails
}

// findDeadSpace asks the master about the tables that are most likely bloated. It is only advice, so a failure leaves it out.
func (r *runner) findDeadSpace(ctx context.Context) {
	res := &r.result
	if !res.Finished {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, deadSpaceTime)
	defer cancel()
	suspects := r.bloated(ctx)
	worst := suspects[:min(len(suspects), worstShown)]
	full := r.folder.onDisk() && isTight(r.folder.String())
	var tables []deadTable
	if full { // even a question makes a master write
		tables = r.deadTables(ctx, r.folder, worst)
	} else {
		tables = r.askDeadTables(ctx, worst)
	}
	if res.Space = newDeadSpace(tables, r.reclaimCommand()); res.Space != nil {
		res.Space.Unexamined = len(suspects) - len(worst)
	}
	if full || slices.ContainsFunc(res.Jobs, lackedSpace) {
		res.Space = cmp.Or(res.Space, &deadSpace{Tables: []deadTable{}})
		res.Space.DiskFull, res.Space.Next = true, cmp.Or(res.Space.Next, r.reclaimCommand())
	}
}

func lackedSpace(j api.Job) bool {
	return j.Failed() && strings.Contains(j.Result.Message, "not enough disk space")
}

func (r *runner) askDeadTables(ctx context.Context, suspects []lance.Found) []deadTable {
	if len(suspects) == 0 {
		return nil
	}
	rules, err := r.readRuleSet(ctx)
	if err != nil {
		return nil
	}
	tables := make([]deadTable, len(suspects))
	inParallel(len(tables), func(i int) { tables[i] = r.deadTable(ctx, rules, suspects[i].Locator) })
	return tables
}

// bloated returns the suspects, the worst first. In an object store, a listing of each table would cost more
// than the whole run, so it goes by what the master and its jobs have counted.
func (r *runner) bloated(ctx context.Context) (suspects []lance.Found) {
	var mu sync.Mutex
	dead := map[string]int64{}
	if r.folder.onDisk() {
		_ = (&lance.Reader{Whole: true}).Find(ctx, string(r.folder), nil, true, func(found lance.Found) { // see findDeadSpace
			if mayBeBloated(found) {
				mu.Lock()
				defer mu.Unlock()
				dead[found.Locator], _ = guessDead(found)
				suspects = append(suspects, found)
			}
		})
	} else if list, err := r.master.Tables(ctx, report.Query{Search: r.name(), Sort: "reclaimable", Descending: true, Limit: 5 * worstShown}); err == nil {
		for _, t := range list.Tables {
			// Old manifests are not counted there, and may take as much again.
			if guess := 2 * t.Reclaimable; r.folder.has(folder(t.Locator)) && worthAWord(guess, guess+t.Health.LiveBytes) {
				dead[t.Locator] = guess
				suspects = append(suspects, lance.Found{Table: lance.Table{Locator: t.Locator}})
			}
		}
	}
	var sum int64
	for _, bytes := range dead {
		sum += bytes
	}
	if sum < leastDead {
		return nil
	}
	slices.SortFunc(suspects, func(a, b lance.Found) int {
		return cmp.Or(cmp.Compare(dead[b.Locator], dead[a.Locator]), cmp.Compare(a.Locator, b.Locator))
	})
	return suspects
}

func (r *runner) deadTable(ctx context.Context, rules ruleSet, locator string) deadTable {
	shown, err := r.master.TableHealth(ctx, locator)
	if err != nil {
		return deadTable{}
	}
	its := cmp.Or(protectingRule(rules.rules, rules.catalogs, shown), &rule.Rule{})
	t := deadTable{Table: shown.Name, Keeps: its.Keeps(), Waits: forbids(its, mutation.Cleanup, r.now())}
	t.Protected = t.Waits != "" || its.KeepVersions != 0
	if slices.ContainsFunc(shown.Next, func(c planner.Chore) bool { return c.Why.Code == reason.FirstCleanup }) {
		t.Waits = planner.FirstCleanupWaits
	}
	request := job.Submission{Mutation: mutation.Cleanup, Table: locator, Reclaim: true, OlderThan: t.Keeps, OrphanAge: times.Duration(defaultOrphanAge)}
	t.Space, _ = r.space(ctx, request) // see findDeadSpace
	if t.Protected && its.Allows(mutation.Cleanup) && t.Retention+t.Compactable() < t.Removable()+t.Handles {
		t.Protected = false
	}
	return t
}

func (d *deadSpace) text(out *page) {
	if d == nil {
		return
	}
	heading := "Dead space"
	if d.DiskFull {
		heading = "The disk is full"
	}
	fmt.Fprintln(out, "\n"+heading)
	shown := few(out, d.Tables)
	for _, t := range shown {
		out.item("%s", t.line())
	}
	if more := len(d.Tables) - len(shown) + d.Unexamined; more > 0 {
		out.item("and %s more", text.Counted(more, "table"))
	}
	switch {
	case d.Next == "":
	case d.Reclaimable < leastDeadEach:
		out.item("to see what can be freed: %s", d.Next)
	default:
		out.item("to free about %s now: %s", text.Bytes(d.Reclaimable), d.Next)
	}
}

func (t deadTable) line() string {
	return fmt.Sprintf("%s: %s of %s: %s", t.Table, text.Bytes(t.Dead()), text.Bytes(t.Stored), t.holders(t.Dead()))
}

type deadPart struct {
	bytes int64
	what  string
}

// byHolder divides the dead bytes by what keeps them, the largest part first.
func (t deadTable) byHolder() []deadPart {
	all := []deadPart{
		{t.Tags, "for tags"},
		{t.Branches, "for branches"},
		{t.Clones, "for clones"},
		{t.LostTags, "for lost tags"},
		{t.Jobs, "for unfinished jobs"},
		{t.Retention, "within the retention of " + t.Keeps.InDays()},
		{t.Handles, "for open handles"},
		{t.ColumnChange, "for 31 days after a column change"},
		{t.Conflicts, "for the conflict checks of stale writers"},
		{t.Expired, "in expired versions (" + cmp.Or(t.Waits, "the next cleanup removes them") + ")"},
		{t.Orphans, "in orphaned files"},
		{t.RecentOrphans, "in uncommitted files of a write that may be in flight"},
		{t.DeletedRows, "in deleted rows"},
	}
	slices.SortStableFunc(all, func(a, b deadPart) int { return cmp.Compare(b.bytes, a.bytes) })
	return all
}

// matters reports whether a part is at least 2 % of a total.
func matters(part, total int64) bool { return part > 0 && 50*part >= total }

// holders says what keeps the dead bytes, as far as they matter.
func (t deadTable) holders(total int64) string {
	var list []string
	for _, h := range t.byHolder() {
		if matters(h.bytes, total) {
			list = append(list, text.Bytes(h.bytes)+" "+h.what)
		}
	}
	return strings.Join(list, ", ")
}
