//go:build bench

package bench

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/test/programs"
	"github.com/lancemaster/lancemaster/internal/test/simworker"
)

const (
	// busyLag is the rule of the busy tables. The default of an hour could not be exceeded in a run of this length.
	busyLag = 10 * time.Minute
	// idleTime is for how long the cost of an idle fleet is measured, and sampleTime how long a new leader is watched.
	idleTime, sampleTime = 45 * time.Second, 15 * time.Second
	// readLimit bounds the reading of all tables.
	readLimit = 40 * time.Minute
	// woken is how many quiet tables are written before each kill.
	woken = 20
)

// These have three masters with default settings maintain a fleet, in real time. The masters are processes; the store and the
// workers are simulated in this one. They need Linux.

func BenchmarkFleetOfTenThousand(b *testing.B) { newFleet(b, scaled(b, 10_000)).measure() }

func BenchmarkFleetOfAHundredThousand(b *testing.B) { newFleet(b, scaled(b, 100_000)).measure() }

// The journal is prepared from that of a few tables, since reading a million takes an hour.
func BenchmarkFleetOfAMillion(b *testing.B) {
	f := newFleet(b, 1100)
	f.keep()
	f.readAll()
	f.multiply(max(scaled(b, 1_000_000), 2000))
	f.measureSteady()
}

// fleet is a cluster and its lake.
type fleet struct {
	*cluster
	lake   *lake
	woken  int   // quiet tables
	peakMB int64 // of any leader, with the pages of its state file that the kernel has cached
	ownMB  int64 // of any master, without those
}

func newFleet(b *testing.B, tables int) *fleet {
	b.Helper()
	f := &fleet{cluster: startCluster(b), lake: newLake(max(tables, 4*woken))}
	f.addWorkers(10, simworker.Config{Slots: 1, ShortSlots: 2, Work: f.lake.work, Ended: f.lake.ended})
	f.serve(f.lake)
	return f
}

func (f *fleet) figure(work, measured, baseline, goal string) {
	figure(fmt.Sprintf("%d quiet tables: %s", f.lake.quiet, work), measured, baseline, goal)
}

func seconds(d time.Duration) string { return times.FormatDuration(d.Round(100 * time.Millisecond)) }

func (f *fleet) measure() {
	leader := f.leader()
	began, cpu, entries := time.Now(), cpuOf(f.b, leader.Process), f.applied()
	stored, answered := f.keep()
	f.figure("keep --never cleanup", "stored after "+seconds(stored), "answered after "+seconds(answered), "stored within 2s")
	f.readAll()
	took, n, tables := time.Since(began), f.lake.counted(), float64(f.lake.quiet)
	f.figure("the first pass", fmt.Sprintf("%s with %.2f cores", seconds(took), (cpuOf(f.b, leader.Process)-cpu).Seconds()/took.Seconds()),
		"", "100,000 in 20 minutes, on one core")
	f.figure("a table that is new", fmt.Sprintf("%.1f requests, %.2f journal entries", float64(n.requests)/tables, float64(f.applied()-entries)/tables),
		fmt.Sprintf("%d jobs in all, for the sample", n.jobs), "6 requests, and no job")
	f.measureSteady()
}

func (f *fleet) measureSteady() {
	f.addBusy()
	began := time.Now()
	f.measureIdle("without change notices")
	f.measureQueries()
	f.failOver("the first failover", 3*time.Second) // the inventory is written lazily
	f.set("upkeep.change_notices", "true")
	f.failOver("the second failover, right after change notices", 0)
	f.awaitWork()
	f.measureIdle("with change notices")
	for n := range f.woken {
		if got := f.lake.optimizes(n); got != 1 {
			f.b.Errorf("%s was optimized %d times", quietName(n), got)
		}
	}
	f.checkHealth()
	leader := f.leader()
	f.notePeak(leader)
	state, err := os.Stat(leader.stateFile())
	must(f.b, err)
	f.figure("a master's peak memory", fmt.Sprintf("%d MB", f.ownMB),
		fmt.Sprintf("%d MB with the cached pages of its files; the state file has %d MB", f.peakMB, state.Size()/1e6), "500 MB with a million")
	f.figure("the longest lag of a busy table", seconds(f.lake.longestLag(began, time.Now())), seconds(busyLag)+" by the rule", "within the rule")
}

func (f *fleet) notePeak(leader *member) {
	f.peakMB = max(f.peakMB, megabytes(f.b, leader.Process, "VmHWM"))
}

// sampleMemory is needed since the kernel keeps no peak without the mapped files.
func (f *fleet) sampleMemory() {
	for _, m := range f.masters {
		if m.Running() {
			f.ownMB = max(f.ownMB, megabytes(f.b, m.Process, "RssAnon"))
		}
	}
}

func (f *fleet) applied() uint64 {
	node, err := f.Node(f.b.Context(), f.leader().api)
	must(f.b, err)
	return node.AppliedIndex
}

// keep saves the rule as the command does, and returns when it was in the journal and when the answer came.
func (f *fleet) keep() (stored, answered time.Duration) {
	began := time.Now()
	var answeredAt time.Time
	done := make(chan error, 1)
	go func() {
		edit := rule.Edit{Tables: "lake/quiet/**", Never: []string{"CLEANUP"}}
		_, err := f.EditRules(f.b.Context(), api.EditRulesBody{Rules: []rule.Edit{edit}}, false)
		answeredAt = time.Now()
		done <- err
	}()
	programs.Eventually(f.b, patience, func() string {
		if all, err := f.Rules(f.b.Context()); err != nil || len(all.Rules) == 0 {
			return "the rule is not stored"
		}
		return ""
	})
	stored = time.Since(began)
	must(f.b, <-done)
	return stored, answeredAt.Sub(began)
}

func (f *fleet) addBusy() {
	_, err := f.ChangeRules(f.b.Context(), api.RulesBody{Rules: []rule.Rule{{Tables: "lake/busy/*", KeepVersions: rule.UsualRetention, Lag: times.Duration(busyLag)}}})
	must(f.b, err)
	go f.lake.write(f.b.Context())
}

func (f *fleet) summary() report.Summary {
	list, err := f.Tables(f.b.Context(), report.Query{Limit: 1})
	must(f.b, err)
	return list.Summary
}

// readAll waits for the first pass, and prints its progress each minute.
func (f *fleet) readAll() {
	began := time.Now()
	for n := 1; ; n++ {
		f.pass(2 * time.Second)
		s := f.summary()
		if s.Tables == f.lake.quiet && !s.Incomplete {
			return
		}
		if n%30 == 0 {
			fmt.Printf("%s: %d tables, %d unread, %d MB\n", seconds(time.Since(began)), s.Tables, s.Unread, megabytes(f.b, f.leader().Process, "VmRSS"))
		}
		if time.Since(began) > readLimit {
			f.b.Fatalf("the first pass takes more than %s: %+v", readLimit, s)
		}
	}
}

// pass lets real time go by.
func (f *fleet) pass(d time.Duration) {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(d); time.Now().Before(end); f.sampleMemory() {
		<-tick.C
	}
}

func (f *fleet) measureIdle(how string) {
	leader := f.leader()
	cpu, before := cpuOf(f.b, leader.Process), f.lake.counted()
	f.pass(idleTime)
	cores := (cpuOf(f.b, leader.Process) - cpu).Seconds() / idleTime.Seconds()
	s := f.summary()
	f.figure("idle, "+how, fmt.Sprintf("%.2f cores, %.0f requests a second", cores, float64(f.lake.counted().requests-before.requests)/idleTime.Seconds()),
		fmt.Sprintf("it estimates %.2f USD a day; the budget allows a lag of %s", s.Requests.USD, s.Polling.Lag), "")
}

// measureQueries counts all that the leader does meanwhile, also its polls.
func (f *fleet) measureQueries() {
	ctx, leader := f.b.Context(), f.leader()
	list := func(q report.Query) func() {
		return func() {
			_, err := f.Tables(ctx, q)
			must(f.b, err)
		}
	}
	hold := func(tables string) func() {
		return func() {
			h, err := f.TakeHold(ctx, api.NewHold{Tables: []string{tables}})
			must(f.b, err)
			must(f.b, f.ReleaseHold(ctx, h.ID))
		}
	}
	f.awaitGains()
	for _, q := range []struct {
		name, goal string
		ask        func()
	}{
		{"a scrape", "50ms", func() { f.send(leader, http.MethodGet, "/metrics", "") }},
		{"status", "50ms", func() {
			_, err := f.Status(ctx)
			must(f.b, err)
		}},
		{"a page of table list", "50ms", list(report.Query{Limit: 100})},
		{"a hold on a table, and its release", "50ms", hold("lake/" + quietName(7))},
		{"a hold on all tables, and its release", "50ms", hold("lake/quiet/**")},
		{"a page by size", "", list(report.Query{Sort: "size", Descending: true, Limit: 100})},
		{"a search by name", "", list(report.Query{Search: "t0000077", Limit: 100})},
	} {
		took := make([]time.Duration, 19)
		if q.goal == "" { // it compares all tables
			took = took[:3]
		}
		cpu := cpuOf(f.b, leader.Process)
		for i := range took {
			began := time.Now()
			q.ask()
			took[i] = time.Since(began)
			f.sampleMemory()
		}
		cpu = (cpuOf(f.b, leader.Process) - cpu) / time.Duration(len(took))
		slices.Sort(took)
		f.figure(q.name, fmt.Sprintf("%d ms of the leader's CPU", cpu.Milliseconds()),
			fmt.Sprintf("the answer takes %d ms, and %d ms at most", took[len(took)/2].Milliseconds(), took[len(took)-1].Milliseconds()), q.goal)
	}
}

// awaitGains waits for the totals of the last month, which the first status has the leader work out in the background.
func (f *fleet) awaitGains() {
	began := time.Now()
	programs.Eventually(f.b, patience, func() string {
		if f.pass(100 * time.Millisecond); f.gainsArePending() {
			return "the totals are not known"
		}
		return ""
	})
	f.figure("the totals of the last month", "known "+seconds(time.Since(began))+" after the first status", "", "")
}

func (f *fleet) gainsArePending() bool {
	s, err := f.Status(f.b.Context())
	must(f.b, err)
	return s.Gains.Pending
}

// wake writes the next quiet table, and sends its notice.
func (f *fleet) wake(leader *member) (n int) {
	n = f.woken
	f.woken++
	f.lake.wake(n)
	f.send(leader, http.MethodPost, api.Prefix+"/tables/changed", fmt.Sprintf(`{"tables": ["lake/%s"]}`, quietName(n)))
	return n
}

// failOver kills the leader some time after tables were written, and measures the next one.
func (f *fleet) failOver(name string, delay time.Duration) {
	old := f.leader()
	for range woken {
		f.wake(old)
	}
	f.pass(delay)
	f.notePeak(old)
	old.Kill()
	before := f.lake.counted()
	next := f.leader()
	elected := time.Now()
	n := f.wake(next)
	var polled time.Duration
	for time.Since(elected) < sampleTime {
		if f.pass(50 * time.Millisecond); polled == 0 && f.lake.counted().requests > before.requests {
			polled = time.Since(elected)
		}
	}
	if f.lake.firstRead(n).IsZero() {
		f.b.Errorf("%s: a notice was not served in %s", name, sampleTime)
	}
	polls := "no poll was due"
	if polled > 0 {
		polls = "polls after " + seconds(polled)
	}
	f.figure(name, fmt.Sprintf("a notice is served after %s, %s", seconds(f.lake.firstRead(n).Sub(elected)), polls),
		fmt.Sprintf("%d quiet tables were read in %s, for their daily turn", f.lake.counted().readings-before.readings, sampleTime), "10s, and none is read again")
	launched := time.Now()
	f.launch(old)
	programs.Eventually(f.b, patience, func() string {
		if _, err := f.Node(f.b.Context(), old.api); err != nil {
			return err.Error()
		}
		return ""
	})
	f.figure("the start of the master that was killed", seconds(time.Since(launched)), "", "")
}

// awaitWork waits for the jobs of the tables that were written, and for the new leader's search for damaged tables. A job that a
// leader was about to send as it was killed goes to another worker only after the timeout of that call.
func (f *fleet) awaitWork() {
	programs.Eventually(f.b, 4*patience, func() string {
		f.pass(time.Second)
		for n := range f.woken {
			if f.lake.optimizes(n) == 0 {
				return quietName(n) + " was not optimized"
			}
		}
		if f.summary().Incomplete {
			return "the summary is incomplete"
		}
		return ""
	})
}

// checkHealth fails a run in which the leader had less to do, because it could not use some tables.
func (f *fleet) checkHealth() {
	if s := f.summary(); s.Tables != f.lake.quiet+busyTables || s.Unread+s.Unreadable+s.Wrong > 0 {
		f.b.Errorf("not all of %d tables are maintained: %+v", f.lake.quiet+busyTables, s)
	}
}
