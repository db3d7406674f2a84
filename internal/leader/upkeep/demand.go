package upkeep

import (
	"math"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

const (
	// drainTime is how soon the wanted workers would finish the backlog. Less work is not worth the start of a machine.
	drainTime = 5 * time.Minute
	// outageTTL is how long a failed attempt marks its store as down. It exceeds the dispatcher's backoff.
	outageTTL = 3 * time.Minute
)

var wantedDesc = prometheus.NewDesc("lancemaster_workers_wanted",
	"Workers that would finish the running and due work in about five minutes: at least 1, and at most one for each job. "+
		"Work that is paused or waits for its store does not count. Only on the leader.", nil, nil)

// demandCollector exports the gauge for autoscalers.
type demandCollector struct{ *Service }

// Describe names the metric.
func (demandCollector) Describe(ch chan<- *prometheus.Desc) { ch <- wantedDesc }

// Collect estimates the present backlog.
func (c demandCollector) Collect(ch chan<- prometheus.Metric) {
	if r := c.current(); r != nil {
		ch <- prometheus.MustNewConstMetric(wantedDesc, prometheus.GaugeValue, r.workersWanted())
	}
}

// demand adds up the work that more workers would speed up.
type demand struct {
	now    time.Time
	fleet  fleet
	tables map[string]*table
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

func (r *run) workersWanted() float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	d := demand{now: r.cfg.Now(), tables: r.tables, down: map[bucketKey]bool{}, work: map[string]tableWork{}}
	var jobs []*job.Record
	var ordering bool
	r.cfg.State.Read(func(l *job.Live) {
		jobs = l.Jobs()
		d.fleet = r.countFleet(l, d.now)
		d.findOutages(jobs)
		d.addRunning(jobs)
		if !l.Settings().DispatchPaused {
			d.addWaiting(jobs)
		}
		ordering = paused(l).Code == ""
	})
	if ordering {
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
		if d.now.Sub(last.EndedAt.Time()) < outageTTL+took {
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
			effort := min(max(estimate, d.elapsed(rec)), drainTime)
			d.add(rec.Target.Catalog, rec.Target.Locator, slotOf(rec), time.Duration(share*float64(effort)))
		}
	}
}

// addWaiting counts the jobs that wait for a slot. The size of a table without a rule is not known, so its job is expected
// to take as long as such jobs have been running, or as it has waited if that is less.
func (d *demand) addWaiting(jobs []*job.Record) {
	var running, unsized [slotKinds]int
	var elapsed [slotKinds]time.Duration
	for _, rec := range jobs {
		if !d.runs(rec) {
			continue
		}
		running[slotOf(rec)]++
		if _, known := d.estimate(rec); !known {
			unsized[slotOf(rec)]++
			elapsed[slotOf(rec)] += d.elapsed(rec)
		}
	}
	free := d.fleet.free(running)
	for _, rec := range jobs {
		kind := slotOf(rec)
		waited := d.now.Sub(rec.UpdatedAt.Time())
		if !rec.Waiting() || free[kind] > 0 && waited >= patience { // beside a free slot, it waits for something else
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
	for _, t := range d.tables {
		if t.tasks == tasksThrottled || t.putOff > 0 {
			continue
		}
		for i := range t.ready {
			task := &t.ready[i]
			if !coveredByAny(t.ready[:i], task) && !coveredByAny(open[t.Locator], task) {
				d.add(t.catalog.name, t.Locator, slotFor(task.Mutation), task.Effort(&t.Outlook.Report))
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

func (d *demand) add(catalog, locator string, kind slotKind, effort time.Duration) {
	t := d.tables[locator]
	if t != nil && t.unreachable || d.down[bucketOf(catalog, locator)] {
		return
	}
	work := d.work[locator]
	work.effort += min(effort, drainTime) // a job has one worker, however long it takes
	if kind == buildSlot {
		work.builds++
	}
	d.work[locator] = work
}

// workers is never 0: only a worker finds out that a store is back.
func (d *demand) workers() float64 {
	var sum time.Duration
	for _, work := range d.work {
		sum += min(work.effort, time.Duration(max(work.builds, 1))*drainTime) // locks let only a table's builds run side by side
	}
	return max(math.Ceil(float64(sum)/float64(drainTime)/d.buildSlots()), 1)
}

// buildSlots is the average of the present workers. New ones are expected to be like them.
func (d *demand) buildSlots() float64 {
	return max(float64(d.fleet.own[buildSlot]+d.fleet.shared)/float64(max(len(d.fleet.workers), 1)), 1)
}

func (d *demand) runs(rec *job.Record) bool {
	return rec.HoldsSlot() && d.fleet.workers[rec.Dispatch.BackendID]
}

func (d *demand) elapsed(rec *job.Record) time.Duration {
	return d.now.Sub(rec.Dispatch.StartedAt.Time())
}

func (d *demand) estimate(rec *job.Record) (effort time.Duration, known bool) {
	t := d.tables[rec.Target.Locator]
	if t == nil || t.Polled.IsZero() {
		return 0, false
	}
	return planner.JobEffort(rec, &t.Outlook.Report), true
}
