package scheduler

import (
	"cmp"
	"math"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/workers"
)

const (
	// DrainTime is how soon the wanted workers would finish the backlog. Less work is not worth the start of a machine.
	DrainTime = 5 * time.Minute
	// OutageTTL is how long a failed attempt marks its store as down. It exceeds the dispatcher's backoff.
	OutageTTL = 3 * time.Minute
)

// demand adds up the work that more workers would speed up.
type demand struct {
	now    time.Time
	fleet  workers.Fleet
	tables map[string]Backlog
	down   map[bucketKey]bool
	work   map[string]tableWork // by URI
}

type tableWork struct {
	effort time.Duration
	builds int
}

// bucketKey names what fails together: one bucket, with one catalog's endpoint and credentials.
type bucketKey struct{ catalog, bucket string }

func bucketOf(catalog, locator string) bucketKey {
	_, path, _ := strings.Cut(locator, "://")
	bucket, _, _ := strings.Cut(path, "/")
	return bucketKey{catalog, bucket}
}

// Backlog is what a table adds to the demand for workers.
type Backlog struct {
	Catalog     string
	Report      *health.Report // nil: it has not been read
	Tasks       []planner.Task // see [Ticket.Wanted]
	Unreachable bool
}

// WorkersWanted returns how many workers would soon finish the open jobs, and the due tasks of some tables by their URIs.
func WorkersWanted(l *job.Live, fleet workers.Fleet, tables map[string]Backlog, now time.Time) float64 {
	d := demand{now: now, fleet: fleet, tables: tables, down: map[bucketKey]bool{}, work: map[string]tableWork{}}
	jobs := l.Jobs()
	d.findOutages(jobs)
	d.addRunning(jobs)
	if !l.Settings().DispatchPaused {
		d.addWaiting(jobs)
	}
	if workers.Paused(l).Code == "" {
		d.addTasks(jobs)
	}
	return d.workers()
}

// findOutages notes the stores that workers cannot reach, which the leader's polls may not show.
func (d *demand) findOutages(jobs []*job.Record) {
	for _, rec := range jobs {
		if rec.State.Terminal() || !rec.AwaitsStore() {
			continue
		}
		last := rec.Attempts[len(rec.Attempts)-1]
		took := last.EndedAt.Time().Sub(last.StartedAt.Time()) // the next attempt needs as long to fail
		if d.now.Sub(last.EndedAt.Time()) < OutageTTL+took {
			d.down[bucketOf(rec.Target.Catalog, rec.Target.Locator)] = true
		}
	}
}

// addRunning expects a job that has outlasted its estimate to run as long again.
func (d *demand) addRunning(jobs []*job.Record) {
	running := map[job.BackendID]int{}
	for _, rec := range jobs {
		if d.runs(rec) {
			running[rec.Dispatch.BackendID]++
		}
	}
	for _, rec := range jobs {
		if d.runs(rec) {
			estimate, _ := d.estimate(rec)
			// A running job does not move, so those of one worker never want a second one.
			share := min(d.buildSlots()/float64(running[rec.Dispatch.BackendID]), 1)
			effort := min(max(estimate, d.elapsed(rec)), DrainTime)
			d.add(rec.Target.Catalog, rec.Target.Locator, workers.KindOf(rec), time.Duration(share*float64(effort)))
		}
	}
}

// addWaiting counts the jobs that wait for a slot. The size of a table without a rule is not known, so its job is expected
// to take as long as such jobs have been running, or as it has waited if that is less.
func (d *demand) addWaiting(jobs []*job.Record) {
	var running, unsized [workers.Kinds]int
	var elapsed [workers.Kinds]time.Duration
	for _, rec := range jobs {
		if !d.runs(rec) {
			continue
		}
		running[workers.KindOf(rec)]++
		if _, known := d.estimate(rec); !known {
			unsized[workers.KindOf(rec)]++
			elapsed[workers.KindOf(rec)] += d.elapsed(rec)
		}
	}
	free := d.fleet.Free(running)
	for _, rec := range jobs {
		kind := workers.KindOf(rec)
		waited := d.now.Sub(rec.UpdatedAt.Time())
		if !rec.Waiting() || free[kind] > 0 && waited >= workers.Patience { // beside a free slot, it waits for something else
			continue
		}
		effort, known := d.estimate(rec)
		if !known {
			effort = min(waited, elapsed[kind]/time.Duration(max(unsized[kind], 1)))
		}
		d.add(rec.Target.Catalog, rec.Target.Locator, kind, effort)
	}
}

// addTasks counts the due tasks, which become jobs only as slots are free.
func (d *demand) addTasks(jobs []*job.Record) {
	// A table that is planned again while a job is open has that job's task again.
	open := map[string][]planner.Task{}
	for _, rec := range jobs {
		if !rec.State.Terminal() {
			open[rec.Target.Locator] = append(open[rec.Target.Locator], planner.Task{Mutation: rec.Spec.Mutation, Index: rec.Target.IndexName})
		}
	}
	for locator, t := range d.tables {
		for i := range t.Tasks {
			task := &t.Tasks[i]
			if !coveredByAny(t.Tasks[:i], task) && !coveredByAny(open[locator], task) {
				d.add(t.Catalog, locator, workers.KindFor(task.Mutation), task.Effort(cmp.Or(t.Report, &health.Report{})))
			}
		}
	}
}

func coveredByAny(tasks []planner.Task, task *planner.Task) bool {
	for i := range tasks {
		if tasks[i].Covers(*task) {
			return true
		}
	}
	return false
}

func (d *demand) add(catalog, locator string, kind workers.Kind, effort time.Duration) {
	if d.tables[locator].Unreachable || d.down[bucketOf(catalog, locator)] {
		return
	}
	work := d.work[locator]
	work.effort += min(effort, DrainTime) // a job has one worker, however long it takes
	if kind == workers.Build {
		work.builds++
	}
	d.work[locator] = work
}

// workers is never 0: only a worker finds out that a store is back.
func (d *demand) workers() float64 {
	var sum time.Duration
	for _, work := range d.work {
		sum += min(work.effort, time.Duration(max(work.builds, 1))*DrainTime) // locks let only a table's builds run side by side
	}
	return max(math.Ceil(float64(sum)/float64(DrainTime)/d.buildSlots()), 1)
}

// buildSlots is the average of the present workers. New ones are expected to be like them.
func (d *demand) buildSlots() float64 {
	return max(float64(d.fleet.Own[workers.Build]+d.fleet.Shared)/float64(max(len(d.fleet.Workers), 1)), 1)
}

func (d *demand) runs(rec *job.Record) bool {
	return rec.HoldsSlot() && d.fleet.Workers[rec.Dispatch.BackendID]
}

func (d *demand) elapsed(rec *job.Record) time.Duration {
	return d.now.Sub(rec.Dispatch.StartedAt.Time())
}

func (d *demand) estimate(rec *job.Record) (effort time.Duration, known bool) {
	t := d.tables[rec.Target.Locator]
	if t.Report == nil {
		return 0, false
	}
	return planner.JobEffort(rec, t.Report), true
}
