package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/test/long"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// TestExitStatusOfWaits is the table that scripts count on.
func TestExitStatusOfWaits(t *testing.T) {
	const drop = "index drop s3://lake/items.lance x --catalog lake --dataset-version 7"
	const wait = "job wait 1"
	for _, tt := range []struct {
		command string
		steps   []string // what happens at each line that the command writes
		want    int
	}{
		{wait, []string{"run 1", "end 1 NATIVE_OK", "refresh 1"}, exit.OK},
		{wait, []string{"run 1", "end 1 PRE_INVOCATION_STALE_ADMISSION"}, exit.NotCommitted},
		{wait, []string{"run 1", "end 1 NATIVE_IO"}, exit.Unknown},
		{wait + " --timeout 50ms", []string{"run 1"}, exit.TimedOut},
		{wait + " --timeout 50ms", []string{"both run 1, end 1 NATIVE_OK"}, exit.TimedOut}, // its name is not free
		{"job wait 99", nil, exit.Failed},
		{"job wait x", nil, exit.WrongUsage},
		{drop + " --wait --if-exists", []string{"run 2", "end 2 NATIVE_NOT_FOUND", "refresh 2"}, exit.OK}, // nothing to do
		{drop + " --wait", []string{"run 2", "end 2 NATIVE_IO"}, exit.Unknown},
		{drop + " --wait --timeout 50ms", nil, exit.TimedOut},
		{drop, nil, exit.OK},
	} {
		s := newSession(t)
		s.happen(t, "backend")
		s.lancemaster(t, "catalog", "create", "lake")
		if status, _, errs := s.lancemaster(t, words(strings.Replace(drop, " x ", " y ", 1))...); status != exit.OK {
			t.Fatal(errs)
		}
		s.then = tt.steps
		if got, _, errs := s.lancemaster(t, words(tt.command)...); got != tt.want || len(s.then) > 0 {
			t.Errorf("%s after %v exits with %d, want %d\n%s", tt.command, tt.steps, got, tt.want, errs)
		}
	}
}

// onLines is a stream that takes a step at each of its first lines. The error of a step is that of the write.
type onLines struct {
	steps []func() error
	bytes.Buffer
}

func (w *onLines) Write(p []byte) (n int, err error) {
	if len(w.steps) > 0 {
		next := w.steps[0]
		w.steps = w.steps[1:]
		err = next()
	}
	n, _ = w.Buffer.Write(p)
	return n, err
}

// A wait goes on when the masters are gone for a while.
func TestAWaitOutlivesAnOutage(t *testing.T) {
	long.Test(t)
	t.Parallel()
	s := newSession(t)
	s.happen(t, "backend")
	s.lancemaster(t, "catalog", "create", "lake")
	s.lancemaster(t, words("index drop s3://lake/items.lance x --catalog lake --dataset-version 7")...)
	address := programs.FreeAddresses(t, 1)[0]
	serve := func() *httptest.Server {
		l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		server := httptest.NewUnstartedServer(api.New(s.master.Config))
		_ = server.Listener.Close()
		server.Listener = l
		server.Start()
		return server
	}
	master := serve()
	errs := &onLines{steps: []func() error{
		func() error {
			master.CloseClientConnections()
			master.Close()
			return nil
		},
		func() error { // it has said that nobody answers
			for _, step := range []string{"run 1", "end 1 NATIVE_OK", "refresh 1"} {
				s.happen(t, step)
			}
			master = serve()
			return nil
		},
	}}
	defer func() { master.Close() }()
	status := Run(t.Context(), []string{"job", "wait", "1"}, []string{"LANCEMASTER_ADDR=" + address}, output.Streams{In: strings.NewReader(""), Out: &bytes.Buffer{}, Err: errs})
	if status != exit.OK || !strings.Contains(errs.String(), "no master answers for now; still waiting") {
		t.Errorf("exit %d\n%s", status, errs.String())
	}
}

// A watch prints all that is kept of a job, and ends without an error when it is stopped. Output that cannot be written
// is an error.
func TestWatch(t *testing.T) {
	s := newSession(t)
	s.happen(t, "backend")
	s.lancemaster(t, "catalog", "create", "lake")
	s.lancemaster(t, words("index drop s3://lake/items.lance x --catalog lake --dataset-version 7")...)
	watch := func(do func() error, args ...string) (int, string, string) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		if do == nil {
			do = func() error { cancel(); return nil }
		}
		out, errs := &onLines{steps: []func() error{do}}, &bytes.Buffer{}
		status := Run(ctx, append([]string{"job", "watch"}, args...), []string{"LANCEMASTER_ADDR=" + s.addr}, output.Streams{In: strings.NewReader(""), Out: out, Err: errs})
		return status, out.String(), errs.String()
	}
	if status, out, errs := watch(nil, "1"); status != exit.OK || !strings.Contains(out, "job 1: PENDING, by anonymous") || errs != "" {
		t.Errorf("exit %d\n%s%s", status, out, errs)
	}
	status, out, _ := watch(nil, "--after", "0", "-o", "json")
	var e job.Event
	if err := json.Unmarshal([]byte(strings.SplitAfter(out, "\n")[0]), &e); status != exit.OK || err != nil || e.Job != 1 || e.Index == 0 {
		t.Errorf("exit %d, %v\n%s", status, err, out)
	}
	if status, _, errs := watch(func() error { return errors.New("broken pipe") }, "1"); status != exit.Failed || !strings.Contains(errs, "broken pipe") {
		t.Errorf("exit %d\n%s", status, errs)
	}
}
