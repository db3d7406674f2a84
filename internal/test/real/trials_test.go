//go:build real

package real

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// trials is one master, two workers and some tables on a slow store. Everybody is killed or suspended at random, while
// others change the tables.
type trials struct {
	*table
	t      *testing.T
	dice   *rand.Rand
	data   string
	at     []string // the master's addresses, then two of each worker
	master *programs.Process
	worker [2]*programs.Process
	client *client.Client
	left   atomic.Int64 // jobs to submit

	mu    sync.Mutex
	jobs  map[string][]api.Job // that have ended, by table
	began [lanes]time.Time     // of each table's unfinished job
}

// lanes is how many tables there are. Each has one job at a time.
const lanes = 3

// A job's verdict must be what the table shows once all writes have arrived. `make trials N=40 SEED=7` runs this.
func TestTrials(t *testing.T) {
	n, err := strconv.Atoi(os.Getenv("LANCEMASTER_TRIALS"))
	if err != nil {
		t.Skip("make trials runs this")
	}
	seed, err := strconv.ParseUint(os.Getenv("LANCEMASTER_TRIALS_SEED"), 10, 64)
	if err != nil {
		seed = rand.Uint64N(1 << 32)
	}
	fmt.Printf("trials: SEED=%d\n", seed)
	tr := newTrials(t, seed)
	tr.left.Store(int64(n))
	var running sync.WaitGroup
	for lane := range lanes {
		running.Go(func() { tr.lane(lane, rand.New(rand.NewPCG(seed, uint64(lane)+2))) })
	}
	done := make(chan struct{})
	go func() { running.Wait(); close(done) }()
	tr.disturb(done)
	if t.Failed() {
		return
	}
	passed, failed := 0, 0
	for name, jobs := range tr.jobs {
		wrong := tr.judge(name, jobs)
		for _, text := range wrong {
			t.Error(text)
		}
		passed, failed = passed+len(jobs)-len(wrong), failed+len(wrong)
	}
	fmt.Printf("trials: %d passed, %d failed\n", passed, failed)
}

func newTrials(t *testing.T, seed uint64) *trials {
	t.Helper()
	s3 := programs.LaunchS3(t)
	slow := newSlowStore(t, s3.Endpoint, seed)
	s3.Endpoint = slow.URL
	tr := &trials{t: t, dice: rand.New(rand.NewPCG(seed, 0)), data: t.TempDir(), at: programs.FreeAddresses(t, 6), jobs: map[string][]api.Job{}}
	tr.table = &table{t: t, s3: s3, lanceEnv: s3.Env(), env: []string{"LANCEMASTER_ADDR=" + tr.at[0]}}
	tr.master = tr.serve(tr.data, tr.at)
	var err error
	if tr.client, err = client.New(client.Config{Addresses: tr.at[:1], Timeout: time.Minute}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tr.client.Close)
	for _, args := range [][]string{
		{"settings", "set", "admission.enabled=true", "backend.heartbeat_interval=500ms", "worker.lost_after=3s", "dispatch.interval=1s"},
		append([]string{"catalog", "create", "lake", s3.Bucket + "/db"}, s3.Options()...),
	} {
		if code := tr.lancemaster(args...); code != 0 {
			t.Fatalf("%v ended with exit code %d", args, code)
		}
	}
	for i := range tr.worker {
		tr.worker[i] = tr.table.worker(tr.at[2*i:])
	}
	for lane := range lanes {
		tr.address = fmt.Sprintf("%s/db/t%d.lance", s3.Bucket, lane)
		tr.lance("make", "4000")
		others := programs.Launch(t, "others", tr.lanceEnv, python, tr.command("others", strconv.FormatUint(seed, 10))...)
		t.Cleanup(others.Kill)
	}
	return tr
}

// disturb kills and suspends programs until done.
func (tr *trials) disturb(done <-chan struct{}) {
	for {
		timer := time.NewTimer(time.Duration(tr.dice.Int64N(int64(5*time.Second))) + tr.respite())
		select {
		case <-timer.C:
		case <-done:
			return
		}
		i := tr.dice.IntN(len(tr.worker))
		w := tr.worker[i]
		switch tr.dice.IntN(6) {
		case 0:
			tr.master.Kill()
			tr.master = tr.serve(tr.data, tr.at)
		case 1:
			w.Kill()
			tr.worker[i] = tr.table.worker(tr.at[2*i:])
		case 2: // for longer than worker.lost_after, and then it goes on
			w.Signal(syscall.SIGSTOP)
			pause := time.NewTimer(5 * time.Second)
			<-pause.C
			w.Signal(syscall.SIGCONT)
		default:
			for _, pid := range children(tr.t, w.Pid()) {
				_ = syscall.Kill(pid, syscall.SIGKILL)
			}
		}
	}
}

// respite lengthens the pauses between faults while a job is overdue. On a slow machine, no process would otherwise live
// long enough to end it.
func (tr *trials) respite() (longer time.Duration) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	for _, began := range tr.began {
		if !began.IsZero() {
			longer = max(longer, time.Since(began)-30*time.Second)
		}
	}
	return longer
}

func (tr *trials) setBegan(lane int, at time.Time) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.began[lane] = at
}

// lane gives a table one job after the other.
func (tr *trials) lane(lane int, dice *rand.Rand) {
	name := fmt.Sprintf("t%d", lane)
	for tr.left.Add(-1) >= 0 && !tr.t.Failed() {
		s := intake.Submission{
			RequestID: fmt.Sprintf("%s-%d", name, dice.Uint64()), Table: "lake/" + name, Column: "id", IndexName: fmt.Sprintf("i%d", dice.IntN(2)),
			Mutation:  []mutation.Kind{mutation.Create, mutation.Replace, mutation.Replace, mutation.Drop}[dice.IntN(4)],
			IndexType: "btree", ExecuteDeadline: times.Duration([]time.Duration{time.Minute, time.Minute, 2 * time.Second}[dice.IntN(3)]),
		}
		if s.Mutation == mutation.Drop {
			s.Column, s.IndexType = "", ""
		}
		tr.setBegan(lane, time.Now())
		ended, err := tr.one(s, dice.IntN(4) == 0, time.Duration(dice.Int64N(int64(3*time.Second))))
		tr.setBegan(lane, time.Time{})
		if refusal := (*api.Problem)(nil); errors.As(err, &refusal) && (refusal.Code == refuse.CodeIndexExists || refusal.Code == refuse.CodeIndexMissing) {
			tr.left.Add(1) // it was no job
			continue
		}
		if err != nil {
			tr.t.Errorf("%s %s of %s: %v", s.Mutation, s.IndexName, name, err)
			return
		}
		tr.t.Logf("job %d: %s %s of %s: %s after %d attempts: %s", ended.ID, s.Mutation, s.IndexName, name, ended.State, len(ended.Attempts), ended.Result.Message)
		tr.mu.Lock()
		tr.jobs[name] = append(tr.jobs[name], ended)
		tr.mu.Unlock()
	}
}

// one submits a job and waits until its name is free.
func (tr *trials) one(s intake.Submission, cancel bool, after time.Duration) (ended api.Job, err error) {
	ctx, end := context.WithTimeout(tr.t.Context(), patience)
	defer end()
	var made api.Submitted
	if err = tr.insist(ctx, func() (err error) { made, err = tr.client.Submit(ctx, s); return err }); err != nil {
		return ended, err
	}
	ended = *made.Job
	for ended.FenceHeld {
		if cancel {
			timer := time.NewTimer(after)
			<-timer.C
			_, _ = tr.client.Cancel(ctx, ended.ID, api.Verb{}) // it may be over, or a DROP
			cancel = false
		}
		if err = tr.insist(ctx, func() (err error) {
			ended, err = tr.client.WaitJob(ctx, made.Job.ID, ended.Revision, 10*time.Second)
			return err
		}); err != nil {
			return ended, fmt.Errorf("job %d: %w", made.Job.ID, err)
		}
	}
	return ended, nil
}

// insist repeats a call while no master is there.
func (tr *trials) insist(ctx context.Context, call func() error) error {
	for {
		err := call()
		var p *api.Problem
		if !errors.As(err, &p) || p.Code != refuse.CodeUnavailable && p.Code != refuse.CodeNotLeader && p.Code != refuse.CodeOutcomeUnknown || ctx.Err() != nil {
			return err
		}
		pause := time.NewTimer(200 * time.Millisecond)
		<-pause.C
	}
}

// judge compares what the master said of jobs with what their table shows.
func (tr *trials) judge(name string, jobs []api.Job) (wrong []string) {
	file := filepath.Join(tr.t.TempDir(), "jobs.json")
	text, err := json.Marshal(jobs)
	if err == nil {
		err = os.WriteFile(file, text, 0o600)
	}
	if err != nil {
		tr.t.Fatal(err)
	}
	tr.address = fmt.Sprintf("%s/db/%s.lance", tr.s3.Bucket, name)
	return strings.FieldsFunc(tr.lance("judge", file), func(r rune) bool { return r == '\n' })
}
