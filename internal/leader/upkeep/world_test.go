package upkeep

import (
	"context"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/admission"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/spare"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/preview"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/tracker"
	"github.com/lancemaster/lancemaster/internal/objectstore"
	"github.com/lancemaster/lancemaster/internal/state/journal"
	"github.com/lancemaster/lancemaster/internal/state/store"
	"github.com/lancemaster/lancemaster/internal/test/await"
)

// world has tables that users write, the real state and admission, and workers that do jobs in virtual time.
type world struct {
	t                 *testing.T
	service           *Service
	submit            func(context.Context, intake.Submission) (intake.SubmissionOutcome, error)
	slots, shortSlots chan struct{}
	took              time.Duration              // that each job takes
	short             int32                      // slots that the worker offers for short jobs; 0: all jobs share the others
	down              func(locator string) error // how the store fails
	said              job.WorkerOutcome          // of jobs that fail
	message           string                     // of all jobs
	skipped           []job.SkippedIndex         // likewise
	more              int32                      // slots that the worker offers besides
	slow              map[string]time.Duration   // what jobs on some tables take
	reporting         time.Duration              // between the commit of a job and its report
	longestSleep      time.Duration              // of the service's loops
	limits            tracker.Limits
	page              int // of a listing; 0: it has one
	onDemand          bool
	deaf              bool // the service is told of no change
	// outcome says how a job ends; nil: well.
	outcome     func(*job.Record) (job.ResultCode, job.Work)
	idle        func(*job.Record) bool // jobs that no worker takes
	unrefreshed bool                   // refreshes never end
	hollow      string                 // an index that never covers anything
	engine      *engine                // measures indexes; nil: the worker is one that does not
	verifier    *verifier              // verifies and repairs; likewise
	eraser      *eraser
	amend       func(*job.Record, *job.Complete) // changes a report before it is sent

	mu         sync.Mutex
	state      *jobtest.State
	inventory  *store.Store // has that part of the state, which needs sorted lists
	changed    chan struct{}
	tables     map[string]*lance.Dataset
	added      map[string]map[uint32]time.Time // when each fragment was written
	done       []*job.Record
	history    inspect.History // of all tables
	loss       inspect.Loss
	kept       liveness.Kept
	weighings  int // readings of that
	lateDelete string
	inFile     lance.Definition
	parameters []string               // of vector indexes, besides the metric
	stored     map[string][]time.Time // when each version was written
	cloned     bool
	holdFiles  hold.List
	pinExpires time.Time                 // of one pin in each table; zero: there is none
	registry   map[string]discover.Table // what a namespace says of tables, by locator
	requests   map[objectstore.Request]int64
	notes      int
	entries    int            // that the leader has put into the inventory
	polled     map[string]int // how often each table was found unchanged
	probes     int
	reads      int
	lists      int
	oldest     int64 // version that was not cleaned up
}

const slots = 3

func openInventory(t *testing.T, level int32) *store.Store {
	t.Helper()
	s, err := store.Open(filepath.Join(t.TempDir(), "state.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	writeTo(t, s, job.Change{Cluster: &job.Cluster{ClusterID: 1, Level: level}})
	return s
}

func writeTo(t *testing.T, s *store.Store, c job.Change) {
	t.Helper()
	tx, err := s.Begin()
	if err == nil {
		tx.Write(job.Position{}, c)
		err = tx.Commit(job.Position{})
	}
	if err != nil {
		t.Error(err)
	}
}

// put makes a map only when it is needed.
func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

func (w *world) tracker() *tracker.Tracker { return w.service.current.Load().tracker }

// notify sends a change notice.
func (w *world) notify(locators ...string) int {
	ruled, err := w.service.Changed(w.t.Context(), locators)
	if err != nil {
		w.t.Error(err)
	}
	return ruled
}

// play runs a test in a bubble with a started service. Tests span months, and waking idle loops each minute takes most of
// their time. So under -short those loops sleep for an hour, which also exposes a missing wake-up.
func play(t *testing.T, test func(w *world)) {
	t.Helper()
	sleep := longestSleep
	if testing.Short() {
		sleep = time.Hour
	}
	playWith(t, job.CurrentLevel, sleep, test)
}

// playEveryRound is play for tests of what idle loops do or cost. It leaves out none of their rounds.
func playEveryRound(t *testing.T, test func(w *world)) {
	t.Helper()
	playWith(t, job.CurrentLevel, longestSleep, test)
}

func playWith(t *testing.T, level int32, sleep time.Duration, test func(w *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &world{
			t: t, state: jobtest.FormedAt(level), changed: make(chan struct{}), slots: make(chan struct{}, slots), shortSlots: make(chan struct{}, slots),
			took: 20 * time.Second, longestSleep: sleep, limits: tracker.DefaultLimits, inventory: openInventory(t, level),
			tables: map[string]*lance.Dataset{}, added: map[string]map[uint32]time.Time{}, stored: map[string][]time.Time{},
		}
		w.must(job.ChangeSettings{Header: w.head("ops"), Values: []settings.Value{{Name: "admission.enabled", Value: "true"}}})
		w.must(job.PutCatalog{Header: w.head("ops"), Catalog: catalog.Catalog{Name: "lake", Root: "s3://lake", Refresher: catalog.Refresher{Kind: catalog.RefresherHTTP, URL: "http://refresh"}}})
		w.must(job.AddBackend{Header: w.head("ops"), Worker: true, Address: job.Address{Host: "w", BePort: 1, HeartbeatPort: 2}})
		w.submit = admission.New(w, w, w, w, time.Now, func() int { return 1 }, func(context.Context) error { return nil }).Submit
		w.restart()
		defer func() {
			w.service.Stop()
			w.wait(24 * time.Hour) // for jobs to end
		}()
		test(w)
	})
}

// restart is what a change of the leader does to the service.
func (w *world) restart() {
	if w.service != nil {
		w.service.Stop()
	}
	service, err := New(Config{
		State: w, Tables: w, Submit: w.submit, Propose: w.Propose, Guard: preview.Guard{Forecaster: func() spare.Forecast { return w.forecast }},
		OnDemand: w.onDemand, Now: time.Now, Heartbeats: func(job.BackendID) (backends.Status, bool) {
			info := &backendapi.WorkerInfo{Slots: slots + w.more, ShortSlots: w.short}
			if w.engine != nil {
				info.Mutations = []string{mutation.Check.String()}
			}
			if w.verifier != nil {
				info.Mutations = append(info.Mutations, mutation.Verify.String())
			}
			return backends.Status{Alive: true, Worker: info}, true
		},
	})
	if err != nil {
		w.t.Fatal(err)
	}
	service.sleep = w.longestSleep
	service.limits = w.limits
	w.mu.Lock()
	w.service = service
	w.mu.Unlock()
	if err := service.Start(w.t.Context(), 1); err != nil {
		w.t.Fatal(err)
	}
}

// wait lets time pass. Between two waits a test may use the world without its lock: for the race detector, the lock orders
// that before and after what the world does.
func (w *world) wait(d time.Duration) {
	w.locked(func() {})
	await.Pass(d)
	synctest.Wait()
	w.locked(func() {})
}

func (w *world) head(actor string) job.Header {
	return job.Header{At: times.MillisOf(time.Now()), Actor: actor}
}

func (w *world) must(c job.Command) job.Answer {
	w.t.Helper()
	answer, err := w.Propose(w.t.Context(), c)
	if err != nil {
		w.t.Fatalf("%s: %v", c.Name(), err)
	}
	return answer
}

// keep stores a rule that asks for all maintenance.
func (w *world) keep(r rule.Rule) {
	w.t.Helper()
	if !r.HasRetention() {
		r.KeepVersions = rule.UsualRetention
	}
	w.keepAsItIs(r)
}

func (w *world) keepAsItIs(r rule.Rule) {
	w.t.Helper()
	w.must(job.ChangeRules{Header: w.head("ann"), Put: []rule.Rule{r}})
}

// Propose is the journal. Workers take each job that is admitted.
func (w *world) Propose(_ context.Context, c job.Command) (job.Answer, error) {
	update, isUpdate := c.(job.UpdateInventory)
	if isUpdate {
		if _, err := journal.Encode(c); err != nil {
			w.t.Error(err)
			return job.Answer{}, err
		}
	}
	w.mu.Lock()
	change, refusal := w.state.Apply(c)
	if refusal != nil {
		w.mu.Unlock()
		return job.Answer{}, refusal
	}
	if _, ok := c.(job.NoteTable); ok {
		w.notes++
	}
	w.entries += len(update.Put)
	if isUpdate || len(change.Inventory.Entries) > 0 {
		writeTo(w.t, w.inventory, job.Change{Inventory: change.Inventory})
	}
	service, idle, deaf := w.service, w.idle, w.deaf
	close(w.changed)
	w.changed = make(chan struct{})
	w.mu.Unlock()
	if service != nil && !deaf {
		service.Applied(change)
	}
	if _, ok := c.(job.Admit); ok && !change.Answer.Existing && (idle == nil || !idle(change.Answer.Job)) {
		go w.work(change.Answer.Job.ID)
	}
	return change.Answer, nil
}

// Read shows the state.
func (w *world) Read(f func(*job.Live)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f(w.state.Live)
}

// AppliedChanged is closed with the next change.
func (w *world) AppliedChanged() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.changed
}

// Job returns a job.
func (w *world) Job(id job.ID) (*job.Record, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.state.Job(id), nil
}

// Request finds a request.
func (w *world) Request(creator, id string) (job.ID, bool, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	found, ok := w.state.Request(creator, id)
	return found, ok, nil
}

// TableRecord returns what the journal keeps of a table.
func (w *world) TableRecord(t job.TableKey) (*job.TableRecord, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.state.TableRecord(t), nil
}

// TableRecordsAfter returns a page of them.
func (w *world) TableRecordsAfter(after job.TableKey, limit int) ([]*job.TableRecord, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	page := slices.DeleteFunc(w.state.TableRecords(), func(c *job.TableRecord) bool { return c.Locator <= after.Locator })
	return page[:min(len(page), limit)], nil
}

// EachTableWithJobs calls f with those records.
func (w *world) EachTableWithJobs(_ context.Context, f func(*job.TableRecord) error) error {
	var all []*job.TableRecord
	w.locked(func() { all = w.state.TableRecords() })
	for _, stored := range slices.DeleteFunc(all, func(c *job.TableRecord) bool { return !c.HasJobs() }) {
		if err := f(stored); err != nil {
			return err
		}
	}
	return nil
}

// ReadInventory shows it.
func (w *world) ReadInventory(f func(inventory.Reader) error) error {
	return w.inventory.Read(func(r *store.Reader) error { return f(r) })
}

// write appends a fragment to a table, which may be new.
func (w *world) write(name string, rows int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	locator := "s3://lake/" + name + ".lance"
	d := w.tables[locator]
	if d == nil {
		d = &lance.Dataset{ManifestPath: locator, NamingScheme: lance.V2, Fields: []lance.Field{
			{ID: 0, ParentID: -1, Name: "id", LogicalType: "int64"}, {ID: 1, ParentID: -1, Name: "vec", LogicalType: "fixed_size_list:float:32"},
		}}
		w.tables[locator], w.added[locator] = d, map[uint32]time.Time{}
	}
	id := uint32(len(w.added[locator]))
	w.added[locator][id] = time.Now()
	d.Fragments = append(d.Fragments, lance.Fragment{ID: id, Rows: rows, Bytes: rows})
	d.Rows += rows
	w.commit(d)
}

func (w *world) commit(d *lance.Dataset) {
	w.stored[d.ManifestPath] = append(w.stored[d.ManifestPath][:d.Version], time.Now())
	d.Version, d.Timestamp, d.Stored = d.Version+1, time.Now(), time.Now()
}

// lag returns the longest time for which a row has been missing from an index.
func (w *world) lag() (most time.Duration, where string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for locator, d := range w.tables {
		for _, x := range d.Indexes {
			for _, f := range d.Fragments {
				if since := time.Since(w.added[locator][f.ID]); !x.Covers.Contains(f.ID) && since > most {
					most, where = since, path.Base(locator)+" "+x.Name
				}
			}
		}
	}
	return most, where
}

// locked looks at the world, or changes it, while nobody else does.
func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// jobs counts the jobs that have ended, by what they did to which table.
func (w *world) jobs() map[string]int {
	w.mu.Lock()
	defer w.mu.Unlock()
	counts := map[string]int{}
	for _, r := range w.done {
		counts[strings.ToLower(r.Spec.Mutation.String())+" "+r.Target.Table]++
	}
	w.done = nil
	return counts
}

// worst is the first table of the list.
func (w *world) worst() report.TableHealth {
	return w.service.Overview().List(report.Query{Limit: 1}).Tables[0]
}

// edit changes the table t, as another program would.
func (w *world) edit(change func(*lance.Dataset)) {
	w.locked(func() {
		d := w.tables["s3://lake/t.lance"]
		change(d)
		w.commit(d)
	})
}

// index adds an index to the table t, as another program would.
func (w *world) index(x lance.Index) {
	w.edit(func(d *lance.Dataset) { d.Indexes = append(d.Indexes, x) })
}

func (w *world) show(name string) report.TableHealth {
	w.t.Helper()
	var target job.Target
	w.Read(func(l *job.Live) { target = job.TargetIn(l.Catalogs(), "s3://lake/"+name+".lance") })
	v, err := w.service.Overview().Show(w.t.Context(), tables.Found{Target: target})
	if err != nil {
		w.t.Fatal(err)
	}
	return v
}

func (*world) CheckUnmanaged(context.Context, job.Target) error { return nil }

func (*world) FindCopy(_ context.Context, _ job.Target, backup string) (string, error) {
	return backup, nil
}

// undone says what the rule asks for and is not done before a person changes something, or nothing.
func undone(v report.TableHealth) string {
	for _, task := range v.Next {
		if task.State.NeedsPerson() {
			return task.Refusal().Line()
		}
	}
	return ""
}
