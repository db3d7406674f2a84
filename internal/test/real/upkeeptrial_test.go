//go:build real

package real

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

const (
	keptTables = 20
	// The goal of the benchmark: an index lacks a row for as long as its rule says, and one round more. Each kill meanwhile
	// costs some time. Only the first two count, or a kill a minute would excuse an index that is never kept.
	ruleLag, oneRound, perKill, excuses = 60 * time.Second, 15 * time.Second, 45 * time.Second, 2
	// copiesKept bounds what is stored, in sizes of the live data. The rule keeps a version for a minute, and the next
	// cleanup is a minute later at most. Each round until then may rewrite a whole table.
	copiesKept = 1 + 2*time.Minute/oneRound
)

// upkeepTrial is three masters and two workers that keep tables, to which users write all the time.
type upkeepTrial struct {
	*cluster
	dice           *rand.Rand
	users          *programs.Process
	kills          []time.Time
	passed, failed int

	// The longest lag of an index, and the lag that came closest to its goal, with that goal.
	longest, closest, allowed time.Duration
}

// said is a line of upkeep.py. Times are in milliseconds.
type said struct {
	Table, Failure, Wrong string
	At                    int64
	Lacks                 map[string]int64 // when the oldest row was written that an index lacks
	Ready                 int64
	Disk                  struct{ Live, Stored, Leftover int64 }

	Writes, Queries, Neighbours, Kept, New int // at the end
	Median, Slowest                        int // of the writes
}

// Tables stay fresh by themselves, whoever is killed. `make upkeep-trial MINUTES=3 SEED=7` runs this.
func TestUpkeepTrial(t *testing.T) {
	minutes, err := strconv.Atoi(os.Getenv("LANCEMASTER_UPKEEP_TRIAL"))
	if err != nil {
		t.Skip("make upkeep-trial runs this")
	}
	runUpkeepTrial(t, time.Duration(minutes)*time.Minute)
}

// TestBenchMaintenanceLag reports how long rows stay unindexed in the trial.
func TestBenchMaintenanceLag(t *testing.T) {
	scale, err := strconv.ParseFloat(os.Getenv("LANCEMASTER_BENCH_SCALE"), 64)
	if err != nil {
		t.Skip("make bench runs this")
	}
	u := runUpkeepTrial(t, time.Duration(scale*float64(3*time.Minute)))
	figure(fmt.Sprintf("index lag of %d busy tables, %d kills", keptTables, len(u.kills)),
		fmt.Sprintf("at most %.0f s; %.0f s where closest to the goal", u.longest.Seconds(), u.closest.Seconds()),
		fmt.Sprintf("%.0f s, the lag of the rule", ruleLag.Seconds()), fmt.Sprintf("at most %.0f s there", u.allowed.Seconds()))
}

func runUpkeepTrial(t *testing.T, length time.Duration) *upkeepTrial {
	t.Helper()
	seed, err := strconv.ParseUint(os.Getenv("LANCEMASTER_UPKEEP_TRIAL_SEED"), 10, 64)
	if err != nil {
		seed = rand.Uint64N(1 << 32)
	}
	fmt.Printf("upkeep trial: SEED=%d\n", seed)
	u := newUpkeepTrial(t, seed)
	u.run("keep", "lake/**", "--lag", ruleLag.String(), "--keep-versions", "60s", "--index", "vec", "--index", "id")
	u.await(`"ready"`, 10*time.Minute)
	// A short deadline soon frees the table of a killed job. The first builds share the cores, and need a longer one.
	u.run("settings", "set", "dispatch.execute_deadline=30s", "dispatch.max_execute_deadline=30s")
	u.disturb(length)
	u.catchUp(time.Now())
	u.users.Signal(syscall.SIGTERM)
	u.users.Wait(10 * time.Minute)
	if code := u.users.ExitCode(); code != 0 {
		t.Errorf("the users ended with exit code %d", code)
	}
	u.judge()
	fmt.Printf("upkeep trial: %d passed, %d failed\n", u.passed, u.failed)
	return u
}

func newUpkeepTrial(t *testing.T, seed uint64) *upkeepTrial {
	t.Helper()
	u := &upkeepTrial{dice: rand.New(rand.NewPCG(seed, 0)), cluster: newCluster(t, "upkeep.interval="+oneRound.String(), "dispatch.interval=1s",
		"dispatch.execute_deadline=4m", "dispatch.max_execute_deadline=4m")}
	script, err := filepath.Abs("upkeep.py")
	if err != nil {
		t.Fatal(err)
	}
	u.users = programs.Launch(t, "users", u.s3.Env(), python, script, u.s3.Bucket+"/db", strconv.Itoa(keptTables), strconv.FormatUint(seed, 10))
	u.await(`"made"`, patience)
	return u
}

// await waits until the users have printed something.
func (u *upkeepTrial) await(text string, limit time.Duration) {
	u.t.Helper()
	programs.Eventually(u.t, limit, func() string {
		if !u.users.Running() && !strings.Contains(u.users.Out(), text) {
			u.t.Fatalf("the users ended without printing %s", text)
		}
		if !strings.Contains(u.users.Out(), text) {
			return "the users have not printed " + text
		}
		return ""
	})
}

// disturb kills a worker or the leader every minute, and starts it again some seconds later.
func (u *upkeepTrial) disturb(length time.Duration) {
	ctx, end := context.WithTimeout(u.t.Context(), length)
	defer end()
	for next := 30 * time.Second; u.wait(ctx, next); {
		victim := u.workers[u.dice.IntN(len(u.workers))]
		if len(u.kills)%2 == 1 {
			victim = u.leader()
		}
		u.kills = append(u.kills, time.Now())
		victim.Kill()
		away := 2*time.Second + time.Duration(u.dice.Int64N(int64(6*time.Second))) // more or less than worker.lost_after
		u.wait(ctx, away)
		victim.Process = victim.start()
		next = time.Minute - away
	}
}

// wait tells whether the trial still goes on after that time.
func (u *upkeepTrial) wait(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-u.users.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// catchUp waits, while the users go on writing, until every index has all rows that were written before a time.
func (u *upkeepTrial) catchUp(written time.Time) {
	u.t.Helper()
	var behind []string
	await.Poll(time.Second, 10*time.Minute, func() bool {
		latest := map[string]said{}
		for _, s := range u.facts() {
			if s.Lacks != nil {
				latest[s.Table] = s
			}
		}
		behind = nil
		for table, s := range latest {
			for index, oldest := range s.Lacks {
				if cmp.Or(oldest, s.At) < written.UnixMilli() {
					behind = append(behind, table+" "+index)
				}
			}
		}
		return len(behind) == 0 || !u.users.Running()
	})
	u.check(len(behind) == 0, "%d kills; indexes that never caught up: %v", len(u.kills), behind)
}

// facts returns what the users have printed so far.
func (u *upkeepTrial) facts() []said {
	var all []said
	for line := range strings.Lines(u.users.Out()) {
		if !strings.HasPrefix(line, "{") || !strings.HasSuffix(line, "\n") {
			continue // a warning of Lance, or a line that is still being written
		}
		var s said
		if err := json.Unmarshal([]byte(line), &s); err != nil {
			u.t.Fatalf("%v: %s", err, line)
		}
		all = append(all, s)
	}
	return all
}

// judge reads what the users have seen.
func (u *upkeepTrial) judge() {
	var end said
	var start int64
	var live, stored, left int64
	failures, wrong, fullest, disk := 0, 0, 0.0, map[string]said{}
	for _, s := range u.facts() {
		switch {
		case s.Ready != 0:
			start = s.Ready
		case s.Failure != "":
			failures++
			u.t.Log(s.Table, s.Failure)
		case s.Wrong != "":
			wrong++
			u.t.Log(s.Table, s.Wrong)
		case s.Disk.Live != 0:
			old := disk[s.Table].Disk
			live, stored, left = live+s.Disk.Live-old.Live, stored+s.Disk.Stored-old.Stored, left+s.Disk.Leftover-old.Leftover
			fullest, disk[s.Table] = max(fullest, float64(stored)/float64(live)), s
		case s.Writes != 0:
			end = s
		}
		for _, written := range s.Lacks {
			if start == 0 || written == 0 {
				continue
			}
			waited, may := u.lag(time.UnixMilli(max(start, written)), time.UnixMilli(s.At))
			u.longest = max(u.longest, waited)
			if u.allowed == 0 || may-waited < u.allowed-u.closest {
				u.closest, u.allowed = waited, may
			}
		}
	}
	const mb = 1e6
	u.check(u.longest > 0, "rows were unindexed for at most %.0f s", u.longest.Seconds())
	u.check(failures == 0 && end.Writes > 0, "%d writes, %d of them failed; the median took %d ms, and the slowest %d ms",
		end.Writes, failures, end.Median, end.Slowest)
	u.check(float64(end.Kept) >= 0.98*float64(end.New) && end.New > 0, "recall %.3f; a new index has %.3f",
		float64(end.Kept)/float64(end.Neighbours), float64(end.New)/float64(end.Neighbours))
	u.check(wrong == 0 && end.Queries > 0, "%d queries, %d of them with wrong rows", end.Queries, wrong)
	u.check(fullest < float64(copiesKept), "%.1f MB live, %.1f MB stored, and %.1f MB left over by lost commits; at the most, %.1f times what was live",
		float64(live)/mb, float64(stored)/mb, float64(left)/mb, fullest)
}

// lag is how long an index has lacked a row, and how long it may.
func (u *upkeepTrial) lag(from, to time.Time) (waited, allowed time.Duration) {
	kills := 0
	for _, kill := range u.kills {
		if kill.After(from) && kill.Before(to) {
			kills++
		}
	}
	return to.Sub(from), ruleLag + oneRound + perKill*time.Duration(min(kills, excuses))
}

func (u *upkeepTrial) check(good bool, format string, args ...any) {
	word := "ok"
	if good {
		u.passed++
	} else {
		u.failed++
		u.t.Fail()
		word = "FAILED"
	}
	fmt.Printf("%-6s  %s\n", word, fmt.Sprintf(format, args...))
}
