package worker

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/test/await"
	_ "github.com/lancemaster/lancemaster/internal/test/hermetic"
	"github.com/lancemaster/lancemaster/internal/test/long"
	"github.com/lancemaster/lancemaster/internal/worker/endpoint"
	"github.com/lancemaster/lancemaster/internal/worker/workertest"
)

func TestMain(m *testing.M) {
	if os.Getenv(asProcess) != "" {
		runProcess()
	}
	goleak.VerifyTestMain(m)
}

// importing returns the error of importing modules in the Python of the tests.
var importing = func() func(modules string) string {
	var found sync.Map
	return func(modules string) string {
		look, _ := found.LoadOrStore(modules, sync.OnceValue(func() string {
			out, err := exec.CommandContext(context.Background(), testPython(), "-c", "import "+modules).CombinedOutput()
			if err == nil {
				return ""
			}
			lines := strings.Split(strings.TrimSpace(string(out)), "\n")
			return fmt.Sprintf("LANCEMASTER_PYTHON=%s: %v %s", testPython(), err, lines[len(lines)-1])
		}))
		return look.(func() string)() //nolint:errcheck,forcetypeassert // it was stored above
	}
}()

func testPython() string { return cmp.Or(os.Getenv("LANCEMASTER_PYTHON"), "python3") }

// python returns a Python that has modules, or skips the test.
func python(t *testing.T, modules string) string {
	t.Helper()
	if missing := importing(modules); missing != "" {
		if os.Getenv("LANCEMASTER_NEED_PYLANCE") == "1" {
			t.Fatal(missing)
		}
		t.Skip(missing)
	}
	return testPython()
}

// table writes a table of 1000 rows and returns its address.
func table(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "table")
	runLance(t, `lance.write_dataset(pa.table({"id": range(1000)}), sys.argv[1])`, path)
	return path
}

// runLance runs a line of Python.
func runLance(t *testing.T, line string, args ...string) string {
	t.Helper()
	args = append([]string{"-c", "import sys, lance, pyarrow as pa\n" + line}, args...)
	out, err := exec.CommandContext(t.Context(), python(t, "lance"), args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return strings.TrimSpace(string(out))
}

func config(folder, python string, log io.Writer) Config {
	return Config{Python: python, Folder: folder, Slots: 1, ShortSlots: 1, Endpoint: endpoint.Config{
		Listen: "127.0.0.1:0", HeartbeatListen: "127.0.0.1:0", RetryPause: time.Millisecond, Logger: slog.New(slog.NewTextHandler(log, nil)),
	}}
}

// start starts a worker that a master knows.
func start(t *testing.T, log io.Writer) (*Worker, *workertest.Master) {
	t.Helper()
	return startWith(t, config(t.TempDir(), python(t, "lance"), log))
}

func startWith(t *testing.T, cfg Config) (*Worker, *workertest.Master) {
	t.Helper()
	w, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { workertest.Stop(t, w) })
	m := workertest.Start(t)
	workertest.WantBeat(t, w, m.Info, shared.TStatusCode_OK)
	return w, m
}

// dispatch is a job that creates a BTREE.
func dispatch(b workertest.Backend, invocation, uri string) *backend.TLanceIndexJobDispatch {
	d := workertest.Dispatch(b, time.Now().Add(workertest.Bound))
	d.InvocationID, d.DatasetURI, d.AdmittedDatasetVersion, d.ColumnName, d.IndexType = invocation, uri, 1, "id", "BTREE"
	return d
}

// wantResult waits for a report and checks it.
func wantResult(t *testing.T, m *workertest.Master, invocation string, want shared.TLanceIndexResultCode, text string, retry bool) *report.TLanceIndexJobReport {
	t.Helper()
	r := m.ResultOf(t, invocation)
	if r.ResultCode != want || !strings.Contains(r.GetSanitizedMessage(), text) || r.GetMayRetry() != retry {
		t.Errorf("%s ended with %s %q, retry %t; want %s %q, retry %t", invocation, r.ResultCode, r.GetSanitizedMessage(), r.GetMayRetry(), want, text, retry)
	}
	if r.GetInvocationSecret() != workertest.Secret {
		t.Error("the report does not echo the secret")
	}
	return r
}

func TestJobs(t *testing.T) {
	t.Parallel()
	uri := table(t)
	w, m := start(t, io.Discard)
	info := workertest.Beat(t, w, m.Info).BackendInfo
	if len(info.IndexTypes) < 14 || len(info.Mutations) != len(mutation.All()) || info.GetSlots() < 1 || info.GetShortSlots() < 1 || !strings.HasPrefix(info.GetEngine(), "pylance ") {
		t.Errorf("the worker says of itself %v", info)
	}

	workertest.WantStatus(t, w, dispatch(w, "create", uri), shared.TStatusCode_OK)
	created := wantResult(t, m, "create", shared.TLanceIndexResultCode_NATIVE_OK, "built Idx (BTREE) in ", false)
	if created.GetTerminationProof() != shared.TLanceIndexTerminationProof_CHILD_REAPED || created.GetCommittedVersion() != 2 ||
		created.GetOutcome() != "done" || created.Figures[job.FigureRows] != 1000 {
		t.Errorf("reported %v", created)
	}
	if got := runLance(t, `print([(d.name, d.num_rows_indexed) for d in lance.dataset(sys.argv[1]).describe_indices()])`, uri); got != "[('Idx', 1000)]" {
		t.Errorf("the table has the indexes %s", got)
	}

	settle := dispatch(w, "create", uri)
	settle.Settle, settle.JobUUID, settle.InvocationID = new(true), new("0d3c9b5e-6c1c-4c4e-8f0a-0a5f5f1f1b11"), "settle"
	workertest.WantStatus(t, w, settle, shared.TStatusCode_OK)
	wantResult(t, m, "settle", shared.TLanceIndexResultCode_NATIVE_COMMIT_CONFLICT, "did not change the table", false)

	workertest.WantStatus(t, w, dispatch(w, "again", uri), shared.TStatusCode_OK)
	again := wantResult(t, m, "again", shared.TLanceIndexResultCode_PRE_INVOCATION_STALE_ADMISSION, "exists already", false)
	if !again.GetExternalMetadataAdvanced() {
		t.Error("it does not say that the table has changed")
	}
	drop := dispatch(w, "drop", uri)
	drop.MutationType, drop.AdmittedDatasetVersion, drop.ColumnName, drop.IndexType = shared.TLanceIndexMutationType_DROP, 2, "", ""
	workertest.WantStatus(t, w, drop, shared.TStatusCode_OK)
	wantResult(t, m, "drop", shared.TLanceIndexResultCode_NATIVE_OK, "dropped", false)

	// A worker that is told to stop finishes what it can within its grace time.
	w.cfg.Grace = workertest.Bound
	last := dispatch(w, "last", uri)
	last.AdmittedDatasetVersion = 4
	workertest.WantStatus(t, w, last, shared.TStatusCode_OK)
	await.Until(t, workertest.Bound, "the job at work", func() bool {
		begun := func(at *backend.TLanceIndexJobProgress) bool {
			return at.InvocationID == "last" && at.Stage != "waiting"
		}
		ended := func(r *report.TLanceIndexJobReport) bool { return r.InvocationID == "last" }
		return slices.ContainsFunc(w.Status().Jobs, begun) || slices.ContainsFunc(m.Results(), ended)
	})
	workertest.Stop(t, w)
	wantResult(t, m, "last", shared.TLanceIndexResultCode_NATIVE_OK, "built Idx (BTREE) in ", false)
}

// store is an object store that does not answer, so that a job hangs until it is stopped.
type store struct {
	*httptest.Server
	asked chan struct{} // for each request
}

const canary = "canary+Secret/of-the-store"

func newStore(t *testing.T, answer http.HandlerFunc) *store {
	t.Helper()
	s := &store{asked: make(chan struct{}, 100)}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.asked <- struct{}{}
		answer(w, r)
	}))
	t.Cleanup(s.Close)
	return s
}

func hang(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

// hanging is a job that hangs in the store.
func (s *store) job(b workertest.Backend, invocation string) *backend.TLanceIndexJobDispatch {
	d := dispatch(b, invocation, "s3://bucket/table")
	d.StorageOptions = map[string]string{
		"aws_endpoint": s.URL, "allow_http": "true", "aws_region": "here", "aws_access_key_id": "me", "aws_secret_access_key": canary,
	}
	return d
}

// await waits until a job has asked the store.
func (s *store) await(t *testing.T) {
	t.Helper()
	select {
	case <-s.asked:
	case <-time.After(workertest.Bound):
		t.Fatal("no job asked the store")
	}
}

// pidOf returns the process of a job that runs.
func pidOf(w *Worker, invocation string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	t := w.tasks[invocation]
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.pid
}

// inBothKindsOfProcess runs a test with builds, and with short jobs that get a process which has run another job.
func inBothKindsOfProcess(t *testing.T, test func(*testing.T, *rig)) {
	for name, short := range map[string]bool{"build": false, "warm": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &rig{t: t, short: short, now: time.Now()}
			cfg := config(t.TempDir(), python(t, "lance"), &r.log)
			cfg.Endpoint.Now = func() time.Time { return r.now }
			r.w, r.m = startWith(t, cfg)
			if short {
				r.table = table(t)
			}
			test(t, r)
		})
	}
}

type rig struct {
	t     *testing.T
	w     *Worker
	m     *workertest.Master
	log   buffer
	short bool
	table string
	now   time.Time // the worker's clock stands still, so a job gets all its time however late it arrives
}

// job returns a job on a store. For a short one, a process with its credentials is waiting.
func (r *rig) job(s *store, invocation string) *backend.TLanceIndexJobDispatch {
	r.t.Helper()
	d := s.job(r.w, invocation)
	if r.short {
		d.MutationType = shared.TLanceIndexMutationType_DROP
		warmUp(r.t, r.w, r.m, "before "+invocation, r.table, d.StorageOptions)
	}
	return d
}

func TestJobsThatDoNotEndByThemselves(t *testing.T) {
	long.Test(t)
	t.Parallel()
	inBothKindsOfProcess(t, checkJobsThatDoNotEnd)
}

func checkJobsThatDoNotEnd(t *testing.T, on *rig) {
	s, w, m := newStore(t, hang), on.w, on.m
	const rejected = shared.TLanceIndexResultCode_PRE_INVOCATION_RESOURCE_REJECTED

	for ending, signal := range map[string]syscall.Signal{"was killed": syscall.SIGKILL, "has crashed": syscall.SIGABRT} {
		workertest.WantStatus(t, w, on.job(s, ending), shared.TStatusCode_OK)
		s.await(t)
		if err := syscall.Kill(pidOf(w, ending), signal); err != nil {
			t.Fatal(err)
		}
		r := wantResult(t, m, ending, rejected, "nothing was committed: the job's process "+ending, true)
		if mayLast := r.GetReason() == string(reason.Failed); mayLast != (signal == syscall.SIGABRT) {
			t.Errorf("a process that %s has the reason %q", ending, r.GetReason())
		}
	}

	waiting := on.job(s, "waiting")
	workertest.WantStatus(t, w, on.job(s, "cancelled"), shared.TStatusCode_OK)
	s.await(t)
	workertest.WantStatus(t, w, waiting, shared.TStatusCode_OK)
	await.Until(t, workertest.Bound, "two jobs in the heartbeat", func() bool { return len(workertest.Beat(t, w, m.Info).BackendInfo.Jobs) == 2 })
	for _, at := range workertest.Beat(t, w, m.Info).BackendInfo.Jobs {
		if (at.Stage == "waiting") != (at.InvocationID == "waiting") || (at.GetMemoryBytes() > 0) != (at.InvocationID == "cancelled") {
			t.Errorf("the heartbeat tells %v", at)
		}
	}
	stop := *m.Info
	stop.CancelledInvocations = []string{"cancelled", "waiting", "unknown"}
	workertest.WantBeat(t, w, &stop, shared.TStatusCode_OK)
	wantResult(t, m, "cancelled", rejected, "nothing was committed: the job was cancelled", true)
	if r := wantResult(t, m, "waiting", rejected, "cancelled", true); r.GetTerminationProof() != shared.TLanceIndexTerminationProof_NEVER_LAUNCHED {
		t.Errorf("reported %v", r)
	}

	late := on.job(s, "late")
	soon := on.now.Add(time.Second).UnixMilli()
	late.DeadlineMs = soon
	workertest.WantStatus(t, w, late, shared.TStatusCode_OK)
	wantResult(t, m, "late", rejected, "nothing was committed: the job's deadline passed", false)

	settle := s.job(w, "settle")
	settle.Settle, settle.DeadlineMs = new(true), soon
	workertest.WantStatus(t, w, settle, shared.TStatusCode_OK)
	wantResult(t, m, "settle", shared.TLanceIndexResultCode_NATIVE_IO, "not known", false)

	workertest.WantStatus(t, w, on.job(s, "stopped"), shared.TStatusCode_OK)
	workertest.Stop(t, w)
	wantResult(t, m, "stopped", rejected, "nothing was committed: the worker stopped", true)
	if left, err := os.ReadDir(w.cfg.Folder); err != nil || len(left) > 0 {
		t.Errorf("it left files: %v, %v", left, err)
	}
}

// Secrets reach the child only by its standard input. If a store's text repeats them, it is not passed on.
func TestSecretsAreNotShown(t *testing.T) {
	long.Test(t)
	t.Parallel()
	inBothKindsOfProcess(t, checkSecrets)
}

func checkSecrets(t *testing.T, on *rig) {
	s, w, m := newStore(t, hang), on.w, on.m
	workertest.WantStatus(t, w, on.job(s, "hangs"), shared.TStatusCode_OK)
	s.await(t)
	pid := pidOf(w, "hangs")
	shown := ""
	files := []string{fmt.Sprintf("/proc/%d/cmdline", pid), fmt.Sprintf("/proc/%d/environ", pid)}
	err := filepath.WalkDir(w.folder.path, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files = append(files, path)
		}
		return err
	})
	if err != nil || len(files) == 2 {
		t.Errorf("the worker's folder has no files: %v", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Error(err)
		}
		shown += string(text)
	}
	stop := *m.Info
	stop.CancelledInvocations = []string{"hangs"}
	workertest.WantBeat(t, w, &stop, shared.TStatusCode_OK)
	m.ResultOf(t, "hangs")
	refuses := newStore(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		_, _ = io.WriteString(w, "the secret is not "+canary)
	})
	workertest.WantStatus(t, w, on.job(refuses, "refused"), shared.TStatusCode_OK)
	r := wantResult(t, m, "refused", shared.TLanceIndexResultCode_PRE_INVOCATION_CREDENTIAL_EXPIRED, "the secret is not ***", false)
	shown += r.GetSanitizedMessage() + on.log.String()
	for _, secret := range []string{canary, workertest.Secret, "canary-token"} {
		if strings.Contains(shown, secret) {
			t.Errorf("%q is shown", secret)
		}
	}
}

type buffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

// A job that may commit cannot be cancelled, and one that died then has an unknown outcome.
func TestCommitIsThePointOfNoReturn(t *testing.T) {
	life, stop := context.WithCancelCause(t.Context())
	tk := &task{dispatch: &backend.TLanceIndexJobDispatch{}, life: life, stop: stop}
	if !tk.mayCommit() {
		t.Fatal("it may not commit")
	}
	tk.cancel(errCancelled)
	if end := tk.died(errStopped); life.Err() != nil || end.Outcome != job.OutcomeUnknown || !strings.Contains(end.Message, "not known") {
		t.Errorf("it was cancelled, or ended with %+v", end)
	}
	tk.again() // the table has shown that nothing was committed
	tk.cancel(errCancelled)
	if end := tk.died(nil); tk.mayCommit() || end.Outcome != job.OutcomeStopped {
		t.Errorf("it may commit, or ended with %+v", end)
	}
}

func TestUpkeepCanBeStopped(t *testing.T) {
	life, stop := context.WithCancelCause(t.Context())
	tk := &task{dispatch: &backend.TLanceIndexJobDispatch{MutationType: shared.TLanceIndexMutationType_COMPACT}, life: life, stop: stop}
	tk.cancel(errCancelled)
	end := tk.died(nil)
	if r := tk.report(end, shared.TLanceIndexTerminationProof_CHILD_REAPED); end.Message != "it was not finished: the job was cancelled" || !r.GetExternalMetadataAdvanced() {
		t.Errorf("got %+v, %+v", end, r)
	}
}

const withoutNumPy = `#!/bin/sh
exec '%s' -c 'import runpy, sys; sys.modules["numpy"] = None; runpy.run_module("engine", run_name="__main__")'
`

// Not parallel: a script cannot be run if another test has forked while it was open for writing.
func TestWhatIsMissingIsSaid(t *testing.T) {
	bare := filepath.Join(t.TempDir(), "python")
	script := fmt.Sprintf("#!/bin/sh\nexec '%s' -S \"$@\"\n", python(t, "lance")) // without its packages
	if err := os.WriteFile(bare, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	noNumPy := filepath.Join(t.TempDir(), "python")
	script = fmt.Sprintf(withoutNumPy, python(t, "lance"))
	if err := os.WriteFile(noNumPy, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	advice := map[string]string{bare: "-m pip install '" + requirement + "'", noNumPy: "-m pip install numpy", "/no/python": "install Python 3.10 or newer"}
	for path, want := range advice {
		w, err := New(config(t.TempDir(), path, io.Discard))
		if err != nil {
			t.Fatal(err)
		}
		if err := w.Start(t.Context()); !errors.Is(err, ErrNoPylance) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "Traceback") {
			t.Errorf("with %s it says %v", path, err)
		}
		workertest.Stop(t, w)
	}
}

// A worker that stops is sent no more jobs. It does not wait for masters that take no reports.
func TestStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, err := New(config("", "", io.Discard))
		if err != nil {
			t.Fatal(err)
		}
		if n := w.Status().GetSlots(); n != 1 {
			t.Errorf("%d slots", n)
		}
		w.slots.builds.acquire(t.Context())
		for invocation, left := range map[string]time.Duration{"reporting": time.Second, "waiting": time.Hour} {
			d := workertest.Dispatch(w, time.Now().Add(left))
			d.InvocationID = invocation
			go w.run(t.Context(), d, w.endpoint)
		}
		await.Pass(time.Minute)
		if jobs := w.Status().Jobs; len(jobs) != 2 {
			t.Errorf("the worker has %v", jobs)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		began := time.Now()
		if err := w.Stop(ctx); err != nil || time.Since(began) > 5*time.Second {
			t.Errorf("the stop took %s: %v", time.Since(began), err)
		}
		if n := w.Status().GetSlots() + w.Status().GetShortSlots(); n != 0 {
			t.Errorf("%d slots while it stops", n)
		}
	})
}

func TestAWorkerWithRayAnnouncesNoMemoryLimit(t *testing.T) {
	w, err := New(config(t.TempDir(), "", t.Output()))
	if err != nil {
		t.Fatal(err)
	}
	w.sizes.memory = 8
	for ray, want := range map[bool]int64{false: 8, true: 0} {
		w.cfg.Ray = ray
		if got := w.Status().GetJobMemoryBytes(); got != want {
			t.Errorf("with Ray %t the worker offers %d", ray, got)
		}
	}
}

func TestOnlyThePinnedMajorVersionOfPylanceWrites(t *testing.T) {
	pinned, _ := strconv.Atoi(readers.Major(readers.Pylance))
	for version, writes := range map[string]bool{
		readers.Pylance:                              true,
		fmt.Sprintf("%d.2.1", pinned):                true,
		fmt.Sprintf("%d.0.3", pinned-1):              false,
		fmt.Sprintf("%d.0.0b1", pinned+1):            false,
		fmt.Sprintf("%d.%d.0", pinned/10, pinned%10): false,
	} {
		err := checkVersion("python3", version)
		if _, other := errors.AsType[*OtherPylanceError](err); other == writes || other != errors.Is(err, ErrNoPylance) {
			t.Errorf("pylance %s: %v", version, err)
		}
	}
}
