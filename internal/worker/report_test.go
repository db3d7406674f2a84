package worker

import (
	"encoding/json"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/test/long"
	"github.com/lancemaster/lancemaster/internal/worker/workertest"
)

func TestFaultsOfAStoreAreToldApart(t *testing.T) {
	long.Test(t)
	t.Parallel()
	b := newBucket(t)
	w, m := start(t, io.Discard)
	want := func(d *backend.TLanceIndexJobDispatch, outcome job.WorkerOutcome, text string, retry bool) {
		t.Helper()
		workertest.WantStatus(t, w, d, shared.TStatusCode_OK)
		if r := wantResult(t, m, d.InvocationID, shared.TLanceIndexResultCode(outcome.Code()), text, retry); r.GetOutcome() != string(outcome) {
			t.Errorf("%s ended as %s, want %s", d.InvocationID, r.GetOutcome(), outcome)
		}
	}
	down, noCommit := b.serve(""), b.serve("no commit")
	down.Close()
	want(down.job(w, "down"), job.OutcomeUnreachable, "s3://bucket/table", true)
	want(b.serve("overloaded").job(w, "overloaded"), job.OutcomeUnreachable, "503", true)
	want(b.serve("read only").job(w, "read only"), job.OutcomeDenied, "403", false)
	want(noCommit.job(w, "no commit"), job.OutcomeDenied, "_versions", false)
	seal := noCommit.job(w, "no seal")
	seal.Settle = new(true)
	want(seal, job.OutcomeDenied, "_versions", true)

	file := b.keys("table/data")[0]
	if _, err := b.objects.PutObject("bucket", file, nil, strings.NewReader(""), 0, nil); err != nil {
		t.Fatal(err)
	}
	want(b.serve("").job(w, "empty"), job.OutcomeDamaged, file+" is damaged: it is empty", false)
}

func TestAJobThatDiesReportsWhatItHadCommitted(t *testing.T) {
	c := &child{events: make(chan event, 1), in: nowhere{}}
	c.events <- event{Event: "figures", Figures: map[string]int64{"fragments_rewritten": 5, "bytes_wasted": 7, job.FigureBytesWritten: 9}}
	close(c.events)
	tk := &task{dispatch: &backend.TLanceIndexJobDispatch{MutationType: shared.TLanceIndexMutationType_COMPACT}, life: t.Context()}
	tk.follow(c)
	r := tk.report(tk.died(io.EOF), shared.TLanceIndexTerminationProof_CHILD_REAPED)
	if r.GetAmount() != 5 || r.GetWastedBytes() != 7 || r.Figures[job.FigureBytesWritten] != 9 || r.GetOutcome() != "failed" {
		t.Errorf("reported %v", r)
	}
}

func TestAReportHasTheEnginesFieldsButNoSecret(t *testing.T) {
	const message = `{"code": "DISK_FULL", "detail": "no room at swordfish", "action": "run", "command": ["rm", "swordfish"], "severity": "note"}`
	var end event
	line := `{"outcome": "refused", "parts": M, "notices": [M], "measurements": [{"notices": [M]}], "integrity": {"notices": [M]}}`
	if err := json.Unmarshal([]byte(strings.ReplaceAll(line, "M", message)), &end); err != nil {
		t.Fatal(err)
	}
	tk := &task{dispatch: &backend.TLanceIndexJobDispatch{StorageOptions: map[string]string{"aws_secret_access_key": "swordfish"}}}

	r := tk.report(end, shared.TLanceIndexTerminationProof_CHILD_REAPED)

	if all, _ := json.Marshal(r); strings.Contains(string(all), "swordfish") || r.GetDetail() != "no room at ***" || len(r.Command) != 2 {
		t.Errorf("reported %s", all)
	}
	for text, want := range map[string]string{
		r.GetNoticesJSON():      `"command":["rm","***"]`,
		r.GetMeasurementsJSON(): `"command":["rm","***"]`,
		r.GetIntegrityJSON():    `"command":["rm","***"]`,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%s lacks %s", text, want)
		}
	}
}

func TestAFullDiskThatKeepsAProcessFromStartingHasItsCode(t *testing.T) {
	tk := &task{dispatch: &backend.TLanceIndexJobDispatch{}, life: t.Context()}

	end := tk.died(&os.PathError{Op: "mkdir", Path: "/tmp/job", Err: syscall.ENOSPC})

	if end.Reason != reason.DiskFull {
		t.Errorf("got %+v", end)
	}
}

type nowhere struct{}

func (nowhere) Write(p []byte) (int, error) { return len(p), nil }
func (nowhere) Close() error                { return nil }
