package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

const (
	// defaultOrphanAge is after how long a silence a write counts as dead.
	defaultOrphanAge = 24 * time.Hour
	// maxRounds bounds the compactions of a table. Each merges one size tier, or what fits on the disk.
	maxRounds = 50
)

// reclaimer is one reclaim. On a full disk it has two sessions: the first cleans up on a copy of the journal.
type reclaimer struct {
	selection
	olderThan, orphanAge                  times.Duration
	keepHandles, ignoreRules, dryRun, yes bool

	began   time.Time
	result  reclaimResult
	writers []*job.TableRecord // that the first session has seen
}

func (a *cli) reclaimCmd() *cobra.Command {
	r := &reclaimer{selection: selection{folderSession: &folderSession{cli: a, needs: newJournal, rescues: true, resumes: "run it again"}}}
	var olderThan, orphanAge string
	cmd := a.leaf(&cobra.Command{
		Use:        "reclaim TABLES",
		SuggestFor: []string{"free", "vacuum", "gc", "prune", "shrink", "cleanup", "clean"},
		Short:      "Free disk space now: delete old versions and orphaned files, and compact",
		Long: `Free disk space now, once: delete all old versions and the files that no version names, compact, and delete what that
has replaced. It shows what would go and asks; a script gives --yes. It changes no rule, and works on a full disk.

The deleted versions cannot be restored, and no earlier job can be undone. A program that has a table open can get
"Not found" or a commit conflict, until it reopens it or calls checkout_latest(). With --keep-handles, only a handle
that has missed another writer's commit can get "Not found", unless the table's rule says --fresh-handles.

It keeps what tags, branches, clones and unfinished jobs need. It also follows the --never, --hours and --keep-versions
that a rule was given, but not the default retention. It compacts only where that frees space at once.

` + tablesHelp + `

Exit status: 0 done or nothing to free, 1 failed or declined, 2 wrong usage or no terminal to ask at, 3 a table could
not be cleaned up, or work was left so that it has shrunk clearly less than planned, 5 timed out.`,
		Example: `  lancemaster reclaim ~/tables --dry-run
  lancemaster reclaim ~/tables/items.lance
  lancemaster reclaim s3://lake/db --older-than 1h --keep-handles --yes`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) (err error) {
		r.arg, r.began, r.orphanAge = args[0], a.now(), times.Duration(defaultOrphanAge)
		err = cmp.Or(r.checkFlags(), filled(cmd, "older-than", "orphan-age"),
			readSpan("--older-than", olderThan, &r.olderThan), readSpan("--orphan-age", orphanAge, &r.orphanAge))
		if err != nil {
			return err
		}
		if time.Duration(r.orphanAge) < time.Second {
			return usagef("--orphan-age must be at least 1s")
		}
		if r.local.temp, err = a.roomyTemp(); err != nil && !r.access.namesMaster() {
			return err
		}
		return r.end(r.sessions(ctx))
	})
	r.addFlags(cmd, "the time limit")
	f := cmd.Flags()
	f.StringVar(&olderThan, "older-than", "", "delete only versions older than this, such as 1h; default: all but the newest")
	f.StringVar(&orphanAge, "orphan-age", "", "delete uncommitted files once none was written for this long; it must exceed your longest write; default: 1d")
	f.BoolVar(&r.keepHandles, "keep-handles", false, "keep the last version that an application wrote and all later ones, for the handles that have seen that write")
	f.BoolVar(&r.ignoreRules, "ignore-rules", false, "this once, override the --never, --hours and --keep-versions of rules")
	f.BoolVar(&r.dryRun, "dry-run", false, "show what would be deleted, but change nothing")
	yesFlag(cmd, &r.yes)
	return cmd
}

// sessions frees space first. If that had to be done on a copy of the journal, the journal itself then gets the compactions.
func (r *reclaimer) sessions(ctx context.Context) error {
	if r.dryRun {
		r.needs = previewJournal
	}
	second := *r.folderSession
	if err := r.run(ctx, r.findMaster, r.free); err != nil || !r.copied || !r.result.confirmed {
		return err
	}
	second.limit = max(r.limit-r.now().Sub(r.began), time.Millisecond)
	r.folderSession = &second
	return r.run(ctx, r.findMaster, func(ctx context.Context) error {
		if r.copied {
			for _, t := range r.compactable() {
				t.Message = "not compacted: the disk is still full"
			}
			return nil
		}
		if r.own != nil {
			if err := cmp.Or(r.cancelLeftovers(ctx), r.own.NoteWriters(ctx, r.writers)); err != nil {
				return err
			}
		}
		return r.compact(ctx)
	})
}

// free shows the plan, and carries it out once the user has accepted it.
func (r *reclaimer) free(ctx context.Context) (err error) {
	if !r.dryRun || r.copied {
		if err := r.cancelLeftovers(ctx); err != nil {
			return err
		}
	}
	if err := r.plan(ctx); err != nil {
		return err
	}
	planned := r.result.inState(reclaimPlanned)
	if r.dryRun || len(planned) == 0 {
		return nil
	}
	if err := r.tell(r.planText); err != nil {
		return err
	}
	r.result.shown = true
	if err := r.confirm(ctx, confirmation{"yes", r.yes, []string{"This deletes " + r.result.cost() + " for good"}}); err != nil {
		return err
	}
	r.result.confirmed = true
	if err := r.cleanUp(ctx, slices.DeleteFunc(planned, func(t *reclaimedTable) bool { return t.Before.Removable() == 0 })); err != nil {
		return err
	}
	if r.copied {
		r.writers, err = r.own.Tables()
		return err
	}
	return r.compact(ctx)
}

// submit carries out a job for each table. What is left of them after a signal or the time limit is cancelled.
func (r *reclaimer) submit(ctx context.Context, tables []*reclaimedTable, request func(*reclaimedTable) job.Submission) ([]*order, error) {
	orders := make([]*order, len(tables))
	for i, t := range tables {
		orders[i] = &order{request: request(t)}
	}
	err := r.carryOut(ctx, orders...)
	if ctx.Err() != nil {
		_ = r.cancelLeftovers(context.WithoutCancel(ctx)) // else the next reclaim does
	}
	for i, o := range orders {
		if o.job != nil && r.scratch == "" {
			tables[i].Jobs = append(tables[i].Jobs, o.job.ID)
		}
	}
	return orders, err
}

// cleanUp removes what nothing holds, and counts what is left.
func (r *reclaimer) cleanUp(ctx context.Context, tables []*reclaimedTable) error {
	orders, err := r.submit(ctx, tables, func(t *reclaimedTable) job.Submission { return t.cleanup })
	if err != nil {
		return err
	}
	inParallel(len(tables), func(i int) {
		t := tables[i]
		t.State = reclaimDone
		if space, err := r.space(ctx, t.cleanup); err == nil {
			t.After, t.Freed = &space, t.Before.Stored-space.Stored
		} else {
			t.fail(&statusError{message: "what is left is not known: " + err.Error()})
		}
		if failure := orders[i].failure(); failure != nil {
			t.fail(failure)
		} else if j := orders[i].job; j != nil && j.Result != nil {
			t.cleaned = j.Result.Message
		}
	})
	return ctx.Err()
}

// compactable returns the tables that a compaction would shrink, the smallest first: each makes room for the next.
func (r *reclaimer) compactable() []*reclaimedTable {
	tables := slices.DeleteFunc(slices.Clone(r.result.Tables), func(t *reclaimedTable) bool {
		return !t.Compacts || t.State == reclaimFailed || !t.now().CompactionSaves
	})
	slices.SortStableFunc(tables, func(a, b *reclaimedTable) int { return cmp.Compare(a.now().Live, b.now().Live) })
	return tables
}

// compact compacts and cleans up, for as long as that shrinks a table. On a tight disk it takes one at a time.
func (r *reclaimer) compact(ctx context.Context) (err error) {
	tables, atOnce := r.compactable(), maxOrders
	var live int64
	for _, t := range tables {
		live += t.now().Live
	}
	if free, known := freeBytes(r.folder.String()); known && free < 2*live {
		atOnce = 1
	}
	for some := range slices.Chunk(tables, atOnce) {
		for round := 0; round < maxRounds && len(some) > 0; round++ {
			if some, err = r.compactOnce(ctx, some); err != nil {
				return err
			}
		}
	}
	return r.finish(ctx)
}

// finish cleans up once more where something is left to remove, as the version before a cleanup's own commit is.
func (r *reclaimer) finish(ctx context.Context) error {
	tables := slices.DeleteFunc(r.result.inState(reclaimDone), func(t *reclaimedTable) bool { return t.now().Removable() == 0 })
	return r.cleanUp(ctx, tables)
}

// compareWithPlan says why a table has shrunk clearly less than planned. That is a failure if work was left, but not if
// the estimate was too high or the application has written meanwhile.
func (t *reclaimedTable) compareWithPlan() {
	now := t.now()
	if now.Expired > 0 {
		t.Message = joined(t.Message, t.cleaned)
	}
	if matters(now.Orphans, now.Stored) {
		t.Message = joined(t.Message, "orphaned files stay while one is open for writing, or a version is missing")
	}
	planned := t.planned()
	if !clearlyLess(t.Freed, planned, t.Before.Stored) {
		return
	}
	left := now.Removable()
	if t.Compacts && !t.futile {
		left += now.Compactable()
	}
	if !clearlyLess(planned-left, planned, t.Before.Stored) {
		t.Message = cmp.Or(t.Message, "less than planned: the estimate was too high, or the table was written meanwhile")
		return
	}
	next := "run it again once that has changed"
	if now.RecentOrphans > 0 {
		next = "run it again when the write has ended; if no write or build is in flight, add --orphan-age 1s"
	}
	t.fail(&statusError{
		message: fmt.Sprintf("freed %s of the planned %s: %s", text.Bytes(max(t.Freed, 0)), text.Bytes(planned),
			cmp.Or(t.Message, "a further compaction would free more")),
		next: cmp.Or(t.Next, next),
	})
}

// compactOnce returns the tables that have shrunk, and may again.
func (r *reclaimer) compactOnce(ctx context.Context, tables []*reclaimedTable) (again []*reclaimedTable, _ error) {
	orders, err := r.submit(ctx, tables, (*reclaimedTable).compaction)
	if err != nil {
		return nil, err
	}
	before := map[*reclaimedTable]int64{}
	var rewritten []*reclaimedTable
	for i, t := range tables {
		t.takeCompaction(orders[i])
		if j := orders[i].job; j != nil && (changedTable(*j) || j.Result.Work.Amount > 0) {
			before[t], rewritten = t.now().Stored, append(rewritten, t)
		}
	}
	err = r.cleanUp(ctx, rewritten)
	return slices.DeleteFunc(rewritten, func(t *reclaimedTable) bool {
		return t.State == reclaimFailed || !t.now().CompactionSaves || t.now().Stored >= before[t]
	}), err
}

// takeCompaction notes how one has ended. If it was refused or lost to the application, the cleanup still stands.
func (t *reclaimedTable) takeCompaction(o *order) {
	t.State, t.Message, t.Next = reclaimDone, "", ""
	failure := o.failure()
	lead := "not compacted: "
	if t.compacted {
		lead = "not compacted further: "
	}
	switch {
	case o.job != nil && o.job.Result != nil && o.job.Result.Outcome == job.OutcomeNothingToDo:
		t.futile = true
		t.Message = lead + strings.TrimPrefix(o.job.Result.Message, "nothing to compact: ")
	case failure == nil:
		t.compacted = true
	case o.job == nil || o.job.Result.Outcome == job.OutcomeRefused || o.job.Result.Outcome == job.OutcomeConflict:
		t.notCompacted(lead, failure)
	default:
		t.fail(failure)
	}
}

// end prints the result, also if it was cut short by cause, and makes it the exit status.
func (r *reclaimer) end(cause error) error {
	res := &r.result
	if len(res.Tables) == 0 || res.shown && !res.confirmed && r.output != "json" {
		return cause
	}
	for _, t := range res.Tables {
		res.Freed += t.Freed
		if res.confirmed && cause == nil && (t.State == reclaimDone || t.State == reclaimPlanned) {
			t.compareWithPlan()
		}
	}
	res.DryRun, res.Seconds = r.dryRun, r.now().Sub(r.began).Round(time.Millisecond).Seconds()
	people := r.planText
	if res.confirmed {
		people = r.freedText
	}
	if err := cmp.Or(r.print(res, people), cause); err != nil {
		return err
	}
	failed := res.inState(reclaimFailed)
	for _, t := range failed[:min(len(failed), worstShown)] {
		r.say(t.Table+": "+t.Message, t.Next)
	}
	if len(failed) > worstShown {
		r.say(fmt.Sprintf("%s more failed", text.Counted(len(failed)-worstShown, "table")), "see all with -o json")
	}
	if len(failed) > 0 {
		return &statusError{status: slices.MaxFunc(failed, func(a, b *reclaimedTable) int { return a.status - b.status }).status}
	}
	return nil
}
