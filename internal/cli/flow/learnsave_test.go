package flow

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/inbox"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/test/await"
)

// raftMaster is a master in virtual time. It counts what would be entries in Raft's log: commands, and the barriers of reads.
type raftMaster struct {
	*apitest.Master
	t        *testing.T
	folder   string
	handler  http.Handler
	barriers atomic.Uint64
}

func withRaftMaster(t *testing.T, test func(*testing.T, *raftMaster)) {
	t.Helper()
	folder, err := filepath.Abs("../../../testdata/lance")
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		m := &raftMaster{Master: apitest.New(t), t: t, folder: folder}
		m.Config.Leadership = m
		lake := catalog.Catalog{Name: "lake", Root: folder, Refresher: catalog.Refresher{Kind: catalog.RefresherNone}}
		m.Must(t, job.PutCatalog{Header: job.Header{At: times.MillisOf(m.Now()), Actor: "ops"}, Catalog: lake})
		m.handler = api.New(m.Config)
		m.Pass(time.Hour) // the logs are of that hour
		test(t, m)
	})
}

func (m *raftMaster) ReadBarrier(context.Context) error {
	m.barriers.Add(1)
	return nil
}

func (m *raftMaster) entries() uint64 { return m.Config.State.Applied().Index + m.barriers.Load() }

func (m *raftMaster) connect() (*client.Client, error) {
	return apitest.VirtualClient(m.t, m.handler), nil
}

func (m *raftMaster) journaled() (seen usage.Table) {
	m.Config.State.Read(func(l *job.Live) { seen = l.Observed().Of("lake/indexed").Value() })
	return seen
}

// lead restarts maintenance, as after a failover.
func (m *raftMaster) lead(term uint64) {
	m.Config.Upkeep.Stop()
	if err := m.Config.Upkeep.Start(m.t.Context(), term); err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(m.Config.Upkeep.Stop)
}

// instance is one of learn --yes.
type instance struct {
	*Learner
	stop func()
}

func (m *raftMaster) learn() instance {
	remote := local.Remote{Address: "memory", NamedBy: "--addr", Connect: m.connect}
	warn := func(format string, args ...any) {
		if !strings.Contains(format, "is now maintained") && !strings.Contains(format, "calls were not saved") {
			m.t.Errorf(format, args...)
		}
	}
	s := &local.Session{Host: &local.Host{Warn: warn}, Remote: remote, Limit: time.Hour}
	options := LearnOptions{Folder: m.folder, Log: planlog.NewReader(nil), Yes: true, Wrapped: true, Seen: func(*LearnResult) error { return nil }}
	l := NewLearner(&Session{Session: s}, options)
	stop := l.Follow(m.t.Context())
	m.t.Cleanup(stop)
	return instance{l, stop}
}

// lookUp logs a scan of a table, so long after the master's start.
func (l instance) lookUp(table string, after time.Duration) {
	const plan = "[%s DEBUG lance_datafusion_exec::exec] Executing plan:\n    LanceRead: uri=%s/%s.lance/data, projection=[id], num_fragments=9, " +
		"range_before=None, range_after=None, row_id=false, row_addr=false, full_filter=id = Int64(5), refine_filter=id = Int64(5)\n    \n"
	fmt.Fprintf(l.Log, plan, apitest.Start.Add(after).Format(time.RFC3339), l.Folder[1:], table)
	l.Log.Pause()
}

// passRound lets at least one round of each instance begin and end.
func passRound() { await.Pass(saveEvery + time.Second) }

// lookups counts those that were seen.
func lookups(seen usage.Table) (n int64) {
	for _, c := range seen.Calls {
		if c.Kind == usage.Lookup {
			n += c.Count
		}
	}
	return n
}

func TestFlagsThatFitNoTableSaveNothing(t *testing.T) {
	withRaftMaster(t, func(t *testing.T, m *raftMaster) {
		l := m.learn()
		l.stop()
		l.Flagged = true
		l.Edit.Columns = []string{"id", "vectr"}
		l.lookUp("indexed", 0)
		before := m.Config.State.Applied().Index

		_, err := l.Finish(t.Context())

		if err == nil || !strings.Contains(err.Error(), `has a column "vectr"; nothing was saved`) || m.Config.State.Applied().Index != before {
			t.Errorf("it ends with %v, after %d commands", err, m.Config.State.Applied().Index-before)
		}
	})
}

func TestMereCountsWaitForTheHeartbeatOrTheEnd(t *testing.T) {
	withRaftMaster(t, func(t *testing.T, m *raftMaster) {
		const rounds = int64(usage.Heartbeat / saveEvery) // they span one heartbeat
		l := m.learn()
		l.lookUp("indexed", 0)
		passRound()
		before := m.entries()

		for range rounds {
			l.lookUp("indexed", 0)
			l.lookUp("elsewhere", 0) // the folder lacks it, so it is looked for again and again
			passRound()
		}

		if more, saved := m.entries()-before, lookups(m.journaled()); more != 1 || saved < rounds/2 || saved > rounds {
			t.Errorf("%d rounds took %d entries, and saved %d calls", rounds, more, saved)
		}

		l.stop()
		_, err := l.Finish(t.Context())

		if saved := lookups(m.journaled()); err != nil || saved != 1+rounds {
			t.Errorf("at the end, the journal has %d calls: %v", saved, err)
		}
	})
}

func TestTheHistoryAddsUpInstancesAndOutlastsTheLeader(t *testing.T) {
	withRaftMaster(t, func(t *testing.T, m *raftMaster) {
		c := apitest.VirtualClient(t, m.handler)
		expect := func(when string, want ...int64) {
			t.Helper()
			table, err := c.TableHealth(t.Context(), "lake/indexed")
			h := table.Observed.Value().History
			if err != nil || !slices.Equal(h.Counts(usage.Lookup, false), want) || h.From != times.MillisOf(apitest.Start) {
				t.Errorf("%s, the history is %+v, %v", when, h, err)
			}
		}
		m.Must(t, job.ChangeRules{Header: job.Header{At: times.MillisOf(m.Now()), Actor: "ops"}, Put: []rule.Rule{{Tables: "lake/indexed"}}})
		m.lead(1)
		first, second := m.learn(), m.learn()
		first.lookUp("indexed", 0)
		second.lookUp("indexed", 0)
		passRound()
		passRound()

		first.lookUp("indexed", 5*time.Second)
		passRound()
		first.lookUp("indexed", 16*time.Second)
		second.lookUp("indexed", 19*time.Second)
		passRound()

		expect("before the journal has the counts", 2, 1, 0, 2)
		resent := api.Observations{Reports: []usage.Report{first.pending[0].Report}}

		await.Pass(usage.Heartbeat)
		passRound()
		if _, err := c.Observe(t.Context(), resent); err != nil {
			t.Fatal(err)
		}
		m.lead(2)
		passRound()

		expect("under the next leader", 2, 1, 0, 2)
		if seen := m.Config.Upkeep.Overview().List(report.Query{Scope: "lake/indexed", Limit: 1}).Tables[0].Observed; !seen.History.IsZero() || lookups(*seen) != 5 {
			t.Errorf("a list has %+v", seen)
		}
	})
}

func TestANewRuleIsAChangeThoughNoColumnWasLearned(t *testing.T) {
	withRaftMaster(t, func(t *testing.T, m *raftMaster) {
		master, _ := m.connect()
		upserts := usage.Seen{Calls: []usage.Call{{Kind: usage.Upsert, Count: 1, LastAt: times.MillisOf(m.Now())}}}
		for _, isNew := range []bool{true, false} {
			entry := inbox.Entry{Report: usage.Report{Seen: upserts, Table: "lake/indexed", ID: client.NewRequestID()}, Adopt: true}
			var receipt inbox.Receipt

			_, err := receipt.Deliver(t.Context(), master, inbox.Entries{entry}, false)

			if err != nil || receipt.Changed != isNew {
				t.Errorf("with a table that is new: %t, the receipt is %+v, %v", isNew, receipt, err)
			}
		}
	})
}
