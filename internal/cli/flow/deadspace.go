package flow

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

const (
	// Dead space is reported if it is half of a table or muchDead, and leastDead in all tables together.
	muchDead, leastDead, leastDeadEach = 1e9, 1e6, 50e3
	// deadSpaceTime bounds what a run spends on this advice, and mostExamined the tables.
	deadSpaceTime, mostExamined = 30 * time.Second, 20
	// longHistory is from which version on the manifests, which a scan of an object store does not list, may outweigh the rows.
	longHistory = 100
)

// DeadSpace is what scan and run say of the tables that take much more space than their rows need.
type DeadSpace struct {
	Dead        int64       `json:"dead_bytes"`
	Reclaimable int64       `json:"reclaimable_bytes"` // by the command; an estimate
	Tables      []DeadTable `json:"tables"`            // the largest first
	Unexamined  int         `json:"tables_not_examined,omitzero"`
	DiskFull    bool        `json:"disk_full,omitzero"`
	remedy.Step

	matters bool // see spaceMatters
}

// DeadTable is one of them.
type DeadTable struct {
	Table string `json:"table"`
	liveness.Space
	Keeps times.Duration `json:"keep_versions,omitzero"`
	Waits string         `json:"cleanup_waits,omitzero"` // why no cleanup removes what has expired
	// Protected says that its rule keeps reclaim from some of it.
	Protected bool `json:"protected_by_rule,omitzero"`
}

func isMostlyDead(dead, stored int64) bool {
	return dead >= muchDead || dead >= leastDeadEach && 2*dead >= stored
}

// spaceMatters reports whether dead bytes are worth the history that a reclaim deletes: they are many, or a tenth of what
// is free on the disk.
func spaceMatters(dead int64, folder local.Folder) bool {
	free, known := local.FreeBytes(folder.String())
	return dead >= muchDead || known && 10*dead >= free
}

// mayBeBloated judges by the newest manifest, and by the files as far as they were listed.
func mayBeBloated(found discover.Found) bool {
	if found.Dataset == nil || found.Loss.Files > 0 {
		return false
	}
	if found.Stored == 0 && found.Dataset.Version >= longHistory {
		return !found.Loss.Partial
	}
	return isMostlyDead(guessDead(found))
}

func guessDead(found discover.Found) (dead, stored int64) {
	h := health.Of(found.Dataset)
	live := max(h.LiveBytes, 0)
	stored = cmp.Or(found.Stored, live+found.Loss.Unused)
	return stored - live + max(h.DeletedBytes, found.Waste.DeletedRows+found.Waste.DeadColumns), stored
}

// freeable is what reclaim frees, if no rule protects the table.
func freeable(s liveness.Space) int64 {
	return s.Removable() + s.Retention + s.Handles + s.Compactable()
}

// newDeadSpace returns nil if there is too little to speak of.
func newDeadSpace(tables []DeadTable, command remedy.Command) *DeadSpace {
	d := &DeadSpace{Tables: slices.DeleteFunc(tables, func(t DeadTable) bool { return !isMostlyDead(t.Dead(), t.Stored) })}
	slices.SortFunc(d.Tables, func(a, b DeadTable) int {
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
		command = command.With("--ignore-rules")
	}
	if 10*d.Reclaimable >= d.Dead || d.Reclaimable+recent >= leastDead {
		d.Step = remedy.Run("", command)
	}
	return d
}

// readDeadTables reads some tables of a folder without a master, so it takes the usual retention for theirs. One that cannot be read
// counts as empty.
func readDeadTables(ctx context.Context, place scanned, now time.Time, suspects []discover.Found) []DeadTable {
	if len(suspects) == 0 {
		return nil
	}
	reader := inspect.Reader{Whole: true}
	keeps := rule.UsualRetention
	holds := liveness.Keep{At: now, Keep: time.Duration(keeps), OrphanAge: time.Duration(DefaultOrphanAge), Clones: place.clones(ctx)}
	tables := make([]DeadTable, len(suspects))
	inParallel(len(tables), readsAtOnce, func(i int) {
		found := suspects[i]
		if space, err := liveness.Measure(ctx, &reader, found.Locator, place.options(ctx, found.Locator), holds); err == nil {
			space.CompactionSaves = health.CompactionSaves(found.Dataset, space)
			tables[i] = DeadTable{Table: place.address(found.Locator), Space: space, Keeps: keeps}
		}
	})
	return tables
}

// findDeadSpace asks the master about the tables that are most likely bloated. It is only advice, so a failure leaves it out.
func (r *runner) findDeadSpace(ctx context.Context) *DeadSpace {
	ctx, cancel := context.WithTimeout(ctx, deadSpaceTime)
	defer cancel()
	suspects := r.bloated(ctx)
	worst := suspects[:min(len(suspects), mostExamined)]
	full := r.Folder.OnDisk() && local.IsTight(r.Folder.String())
	var tables []DeadTable
	if full { // even a question may make a master write
		tables = readDeadTables(ctx, scannedFolder{r.Folder, discover.NewFinder(new(inspect.Reader))}, r.Now(), worst)
	} else {
		tables = r.askDeadTables(ctx, worst)
	}
	space := newDeadSpace(tables, r.Command("reclaim"))
	if space != nil {
		space.Unexamined = len(suspects) - len(worst)
		space.matters = spaceMatters(space.Dead, r.Folder)
	}
	if full || slices.ContainsFunc(r.result.Jobs, func(j api.Job) bool { return j.Failed() && j.Why.Code == reason.DiskFull }) {
		space = cmp.Or(space, &DeadSpace{Tables: []DeadTable{}})
		space.DiskFull = true
		space.Step = space.Or(remedy.Run("", r.Command("reclaim")))
	} else if space != nil && !space.matters {
		space.Step = remedy.Step{}
	}
	return space
}

// notice names the worst table.
func (d *DeadSpace) notice() reason.Notice {
	worst := d.Tables[0]
	detail := text.Bytes(d.Dead) + " dead, mostly " + worst.parts()[0].holder
	why := reason.DeadSpace.With(detail)
	if d.Command != nil {
		why.Step = remedy.Run("to free it now, and lose the history", d.Command)
	}
	return why.As(reason.Note).About(andOthers(worst.Table, len(d.Tables)))
}

func (r *runner) askDeadTables(ctx context.Context, suspects []discover.Found) []DeadTable {
	if len(suspects) == 0 {
		return nil
	}
	rules, err := readRuleSet(ctx, r.Master)
	if err != nil {
		return nil
	}
	tables := make([]DeadTable, len(suspects))
	inParallel(len(tables), readsAtOnce, func(i int) { tables[i] = r.deadTable(ctx, rules, suspects[i].Locator) })
	return tables
}

// bloated returns the suspects, the worst first. In an object store, a listing of each table would cost more
// than the whole run, so it goes by what the master and its jobs have counted.
func (r *runner) bloated(ctx context.Context) (suspects []discover.Found) {
	var mu sync.Mutex
	dead := map[string]int64{}
	if r.Folder.OnDisk() {
		_ = discover.NewFinder(&inspect.Reader{Whole: true}).Find(ctx, string(r.Folder), nil, true, func(found discover.Found) { // see findDeadSpace
			if mayBeBloated(found) {
				mu.Lock()
				defer mu.Unlock()
				dead[found.Locator], _ = guessDead(found)
				suspects = append(suspects, found)
			}
		})
	} else if list, err := r.Master.Tables(ctx, report.Query{Search: r.Name(), Sort: "reclaimable", Descending: true, Limit: 5 * mostExamined}); err == nil {
		for _, t := range list.Tables {
			// Old manifests are not counted there, and may take as much again.
			if guess := 2 * t.Reclaimable; r.Folder.Has(r.PlaceOf(t.Name, t.Locator)) && isMostlyDead(guess, guess+t.Health.LiveBytes) {
				dead[t.Locator] = guess
				suspects = append(suspects, discover.Found{Table: discover.Table{Locator: t.Locator}})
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
	slices.SortFunc(suspects, func(a, b discover.Found) int {
		return cmp.Or(cmp.Compare(dead[b.Locator], dead[a.Locator]), cmp.Compare(a.Locator, b.Locator))
	})
	return suspects
}

func (r *runner) deadTable(ctx context.Context, rules ruleSet, locator string) DeadTable {
	table, err := r.Master.TableHealth(ctx, locator)
	if err != nil {
		return DeadTable{}
	}
	protecting := cmp.Or(rules.protecting(table), &rule.Rule{})
	t := DeadTable{Table: table.Name, Keeps: protecting.Keeps(), Waits: forbids(protecting, mutation.Cleanup, r.Now())}
	t.Protected = t.Waits != "" || protecting.KeepVersions != 0
	if t.Keeps == times.Forever {
		t.Keeps = rule.UsualRetention // only to divide the versions
	}
	if t.Waits == "" && !protecting.HasRetention() {
		t.Waits = "no rule has a retention"
	}
	request := intake.Submission{Mutation: mutation.Cleanup, Table: locator, Options: job.Options{Reclaim: true, OlderThan: t.Keeps, OrphanAge: DefaultOrphanAge}}
	t.Space, _ = r.space(ctx, request) // see findDeadSpace
	if t.Protected && !protecting.Forbids(mutation.Cleanup) && t.Retention+t.Compactable() < t.Removable()+t.Handles {
		t.Protected = false
	}
	return t
}

// Matters reports whether a part is at least 2 % of a total.
func Matters(part, total int64) bool { return part > 0 && 50*part >= total }

type deadPart struct {
	bytes  int64
	holder string
}

// parts divides the dead bytes by what keeps them, the largest part first.
func (t DeadTable) parts() []deadPart {
	keptRows := min(t.KeptWaste, t.DeletedRows)
	all := []deadPart{
		{t.Tags, "for tags"},
		{t.Branches, "for branches"},
		{t.Clones, "for clones"},
		{t.Detached, "for detached versions"},
		{t.Recoverable, "for rows that can be recovered"},
		{t.LostTags, "for lost tags"},
		{t.Jobs, "for unfinished jobs"},
		{t.Retention, "in the versions of the last " + t.Keeps.InDays()},
		{t.Handles, "for open handles"},
		{t.LateDeletes, "for a late delete"},
		{t.ColumnChange, "for 31 days after a column change"},
		{t.Conflicts, "for the conflict checks of stale writers"},
		{t.Expired, "in older versions (" + cmp.Or(t.Waits, "a cleanup removes them") + ")"},
		{t.Orphans, "in orphaned files"},
		{t.RecentOrphans, "in uncommitted files of a write that may be in flight"},
		{t.DeletedRows - keptRows, "in deleted rows"},
		{max(t.DeadColumns-(t.KeptWaste-keptRows), 0), "in dropped or rewritten columns"},
		{t.KeptWaste, "in deleted rows and replaced columns that tags, branches or clones keep"},
	}
	slices.SortStableFunc(all, func(a, b deadPart) int { return cmp.Compare(b.bytes, a.bytes) })
	return all
}

// Holders says what keeps the dead bytes, as far as they matter beside a total.
func (t DeadTable) Holders(total int64) string {
	var list []string
	for _, part := range t.parts() {
		if Matters(part.bytes, total) {
			list = append(list, text.Bytes(part.bytes)+" "+part.holder)
		}
	}
	return strings.Join(list, ", ")
}
