//go:build bench

package bench

import (
	"context"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/test/programs"
	"github.com/lancemaster/lancemaster/internal/test/simworker"
)

const (
	// busyLag is the rule of the busy tables. The default of an hour could not be exceeded in a run of this length.
	busyLag = 10 * time.Minute
	// steadyTime holds one listing of all tables, and one optimize of each busy table.
	steadyTime = 5 * time.Minute
	// readLimit bounds the reading of all tables.
	readLimit = 30 * time.Minute
)

// BenchmarkFleet has three masters with default settings maintain 100,000 tables with 1,000 workers, in real time. The
// masters are processes; the store and the workers are simulated in this one. It needs Linux, and -timeout 1h.
func BenchmarkFleet(b *testing.B) {
	tables, workers := scaled(b, 100_000), scaled(b, 1000)
	l, c := newLake(tables), startCluster(b)
	c.addWorkers(workers, simworker.Config{Slots: 1, ShortSlots: 2, Work: l.work, Ended: l.ended})
	l.forgetReads()
	c.maintain(l)
	go l.write(b.Context())

	leader := c.leader()
	first := watch(b, "first reading", leader, l, l.allRead)
	steady := watch(b, "steady", leader, l, func() bool { return time.Since(first.ended) >= steadyTime })
	leader.Kill()
	l.forgetReads()
	failover := watch(b, "failover", c.leader(), l, l.allRead)
	c.checkHealth(tables)

	work := fmt.Sprintf("%d tables, 1 %% busy, %d workers: ", tables, workers)
	figure(work+"the leader's CPU", fmt.Sprintf("%.2f cores when steady", steady.cores),
		fmt.Sprintf("%.2f in the %s of the first reading, %.2f in the %s after a failover", first.cores, seconds(first.took), failover.cores, seconds(failover.took)),
		"under one core")
	figure(work+"the leader's peak resident memory", fmt.Sprintf("%d MB", max(steady.peakMB, failover.peakMB)),
		fmt.Sprintf("%d MB in the first leader, %d MB in the second", steady.peakMB, failover.peakMB), "under 500 MB")
	figure(work+"the longest lag, across a failover",
		fmt.Sprintf("%s; %s for rows written during the first reading", seconds(l.longestLag(first.ended, failover.ended)), seconds(l.longestLag(time.Time{}, first.ended))),
		seconds(busyLag)+" by the rule", "within the rule")
}

func seconds(d time.Duration) string { return times.FormatDuration(d.Round(time.Second)) }

// phase is what a leader has used in a part of the run.
type phase struct {
	ended  time.Time
	took   time.Duration
	cores  float64
	peakMB int64 // since the process started
}

// watch measures a leader until a phase is done, and prints its progress each minute.
func watch(b *testing.B, name string, leader *programs.Process, l *lake, done func() bool) (p phase) {
	b.Helper()
	began, before := time.Now(), cpuOf(b, leader)
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for n, over := 1, false; !over; n++ {
		<-tick.C
		over, p.ended, p.took = done(), time.Now(), time.Since(began)
		p.cores, p.peakMB = (cpuOf(b, leader)-before).Seconds()/p.took.Seconds(), megabytes(b, leader, "VmHWM")
		if over || n%60 == 0 {
			fmt.Printf("%s, %s: %.2f cores, %d MB and %d MB of mapped files, peak %d MB; %s\n",
				name, seconds(p.took), p.cores, megabytes(b, leader, "RssAnon"), megabytes(b, leader, "RssFile"), p.peakMB, l)
		}
		if p.took > readLimit {
			b.Fatalf("%s takes more than %s: %s", name, readLimit, l)
		}
	}
	return p
}

func procFile(b *testing.B, p *programs.Process, name string) string {
	b.Helper()
	text, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(p.Pid()), name))
	must(b, err)
	return string(text)
}

func cpuOf(b *testing.B, p *programs.Process) time.Duration {
	b.Helper()
	const utime, tick = 13, 10 * time.Millisecond
	var user, system int64
	_, err := fmt.Sscan(strings.Join(strings.Fields(procFile(b, p, "stat"))[utime:], " "), &user, &system)
	must(b, err)
	return time.Duration(user+system) * tick
}

func megabytes(b *testing.B, p *programs.Process, field string) int64 {
	b.Helper()
	kib, err := strconv.ParseInt(regexp.MustCompile(field + `:\s*(\d+)`).FindStringSubmatch(procFile(b, p, "status"))[1], 10, 64)
	must(b, err)
	return kib * 1024 / 1e6
}

// cluster is three masters.
type cluster struct {
	*client.Client
	b       *testing.B
	masters map[string]*programs.Process // by the address of their API
}

func startCluster(b *testing.B) *cluster {
	b.Helper()
	at := programs.FreeAddresses(b, 9)
	apis, reports, peers := at[:3], at[3:6], at[6:]
	c := &cluster{b: b, masters: map[string]*programs.Process{}}
	env := []string{"AWS_EC2_METADATA_DISABLED=true", "AWS_ACCESS_KEY_ID=simulated", "AWS_SECRET_ACCESS_KEY=simulated"}
	for n, address := range apis {
		name := fmt.Sprint("m", n)
		c.masters[address] = programs.Launch(b, name, env, programs.Path(b, "lancemaster"), "serve", "--node-id", name,
			"--data-dir", filepath.Join(b.TempDir(), "data"), "--cluster-members", fmt.Sprintf("m0=%s,m1=%s,m2=%s", peers[0], peers[1], peers[2]),
			"--http-listen", address, "--report-listen", reports[n], "--raft-listen", peers[n], "--http-debug-listen", "127.0.0.1:0")
	}
	var err error
	c.Client, err = client.New(client.Config{Addresses: apis, Timeout: patience})
	must(b, err)
	b.Cleanup(c.Close)
	c.leader()
	return c
}

// leader waits until there is one.
func (c *cluster) leader() (p *programs.Process) {
	programs.Eventually(c.b, patience, func() string {
		for address, m := range c.masters {
			if !m.Running() {
				continue
			}
			if node, err := c.Node(c.b.Context(), address); err == nil && node.Ready {
				p = m
				return ""
			}
		}
		return "no master leads"
	})
	return p
}

func (c *cluster) addWorkers(n int, cfg simworker.Config) {
	for range n {
		w, err := simworker.Start(cfg)
		must(c.b, err)
		c.b.Cleanup(func() { must(c.b, w.Stop(context.Background())) })
		_, err = c.RegisterWorker(c.b.Context(), w.Address())
		must(c.b, err)
	}
}

// maintain serves a lake on loopback, and puts its tables under rules.
func (c *cluster) maintain(l *lake) {
	ctx, store := c.b.Context(), httptest.NewServer(l)
	c.b.Cleanup(store.Close)
	_, err := c.ChangeSettings(ctx, map[string]*string{"admission.enabled": new("true")})
	must(c.b, err)
	_, err = c.PutCatalog(ctx, catalog.Catalog{
		Name: "lake", Root: lakeRoot, Refresher: catalog.Refresher{Kind: catalog.RefresherNone},
		Options: []catalog.Option{{Key: "allow_http", Value: "true"}, {Key: "aws_endpoint", Value: store.URL}},
	})
	must(c.b, err)
	_, err = c.ChangeRules(ctx, api.RulesBody{Rules: []rule.Rule{
		{Tables: "lake/**", KeepVersions: rule.UsualRetention},
		{Tables: "lake/busy/*", KeepVersions: rule.UsualRetention, Lag: times.Duration(busyLag)},
	}})
	must(c.b, err)
}

// checkHealth fails a run in which the leader had less to do, because it could not use some tables.
func (c *cluster) checkHealth(tables int) {
	list, err := c.Tables(c.b.Context(), report.Query{Search: "lake/busy/", Limit: 1})
	must(c.b, err)
	if s := list.Summary; s.Tables != tables || s.Unreadable > 0 || s.Wrong > 0 {
		c.b.Errorf("not all of %d tables are maintained: %+v", tables, list)
	}
}
