package dispatch

import (
	"errors"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/settings"
)

func TestLocalRule(t *testing.T) {
	allowed := settings.Settings{LocalDatasetsAllowed: true}
	for _, c := range []struct {
		locator  string
		settings settings.Settings
		members  int
		holds    bool
	}{
		{"s3://b/t", settings.Settings{}, 3, false},
		{"file:///t", allowed, 1, false},
		{"file:///t", settings.Settings{}, 1, true},
		{"file:///t", allowed, 2, true},
	} {
		if rule := LocalRule(c.locator, c.settings, c.members); (rule != "") != c.holds {
			t.Errorf("%+v: %q", c, rule)
		}
	}
}

// What holds a job up is told to programs too.
func TestTakeSaysWhatHolds(t *testing.T) {
	fleet := func(tokens int, backends ...candidate) *capacity {
		return &capacity{tokens: tokens, backends: backends, queues: map[needs]*queue{}, unauthorized: func(*job.Backend) string { return "" }}
	}
	plain := func(slots int) candidate {
		return candidate{backend: &job.Backend{ID: 1}, limits: Limits{Slots: slots}, load: Load{Builds: 2}}
	}
	worker := candidate{backend: &job.Backend{ID: 2, Worker: true}, worker: &backendapi.WorkerInfo{}, limits: Limits{Slots: 1}}
	for _, c := range []struct {
		name string
		free *capacity
		want WaitCode
	}{
		{"no token", fleet(0, plain(3)), WaitRate},
		{"no backend", fleet(1), WaitBackend},
		{"no slot", fleet(1, plain(2)), WaitBackend},
		{"a slot and a token", fleet(1, plain(3)), ""},
		{"a worker needs no token", fleet(0, plain(3), worker), ""},
	} {
		if to, why := c.free.take(needs{}, 0, nil); (to == nil) != (c.want != "") || why.code != c.want || (why.text == "") != (to != nil) {
			t.Errorf("%s: took %v, held by %+v", c.name, to, why)
		}
	}
}

// A job that failed says why, and when it is
// tried again.
func TestExplainHold(t *testing.T) {
	r := &run{jobs: map[job.ID]*jobState{1: {lastError: "env:KEY is not set"}}, refreshes: refreshes{}}
	d := &Dispatcher{run: r}
	r.setBack(1, errors.New("env:KEY is not set"))
	x, ok := d.Explain(&job.Record{ID: 1})
	if !ok || x.Wait != WaitRetry || x.LastError != "env:KEY is not set" || !x.NextTry.After(time.Now().Add(-time.Minute)) || x.NextTry.IsZero() {
		t.Errorf("explained %+v, %v", x, ok)
	}
	if _, ok := d.Explain(&job.Record{ID: 2}); ok {
		t.Error("a job that no round has seen is explained")
	}
}

// A job goes only to a backend that can build it: by type, by the slots it announces, and by the files it sees.
func TestUnable(t *testing.T) {
	all := &backendapi.WorkerInfo{Slots: 1, IndexTypes: []indextype.Type{indextype.BTree}, LocalFiles: true}
	far := &backendapi.WorkerInfo{Slots: 1, IndexTypes: all.IndexTypes, Mutations: []string{"COMPACT"}}
	local := &job.Record{Target: job.Target{Locator: "file:///t"}, Spec: job.Spec{IndexType: indextype.BTree, Mutation: mutation.Create}}
	other := &job.Record{Target: job.Target{Locator: "s3://b/t"}, Spec: job.Spec{IndexType: indextype.Bitmap, Mutation: mutation.Create}}
	drop := &job.Record{Target: job.Target{Locator: "s3://b/t"}, Spec: job.Spec{IndexType: indextype.Bitmap, Mutation: mutation.Drop}}
	compact := &job.Record{Target: drop.Target, Spec: job.Spec{Mutation: mutation.Compact}}
	spread := &job.Record{Target: drop.Target, Spec: job.Spec{IndexType: indextype.BTree, Mutation: mutation.Create, Engine: job.EngineRay}}
	words := &job.Record{Target: drop.Target, Spec: job.Spec{IndexType: indextype.Inverted, Mutation: mutation.Create}}
	nullable := &job.Record{Spec: local.Spec, Snapshot: job.Snapshot{SchemaContract: `{"scv":1,"flds":[{"fid":0,"nn":"x","nt":"int64","nul":true}]}`}}
	for i, c := range []struct {
		worker *backendapi.WorkerInfo
		alone  bool
		rec    *job.Record
		builds bool
	}{
		{all, false, local, true},
		{far, true, local, false},
		{nil, true, local, true},
		{nil, true, nullable, false},
		{all, true, nullable, true},
		{nil, false, local, false},
		{nil, false, other, true},
		{far, false, other, false},
		{far, false, drop, true},
		{far, false, compact, true},
		{all, false, compact, false}, // it is too old
		{nil, true, compact, false},
		{all, true, spread, false},
		{nil, true, spread, false},
		{nil, true, words, false},
		{&backendapi.WorkerInfo{Slots: 1, IndexTypes: all.IndexTypes, Engine: "pylance 15.0.0, ray"}, true, spread, true},
	} {
		if why := Unable(c.worker, c.rec, settings.Settings{}, c.alone); (why == "") != c.builds {
			t.Errorf("case %d: %q", i, why)
		}
	}
}
