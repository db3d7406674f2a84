package worker

import (
	"io"
	"testing"

	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/test/long"
	"github.com/lancemaster/lancemaster/internal/worker/workertest"
)

func TestOnlyAPermitLetsAJobCommit(t *testing.T) {
	long.Test(t)
	t.Parallel()
	uri := table(t)
	w, m := start(t, io.Discard)
	for _, c := range []struct {
		permits int
		outcome job.WorkerOutcome
		version string
	}{{0, job.OutcomeStopped, "1"}, {100, job.OutcomeDone, "2"}} {
		d := dispatch(w, string(c.outcome), uri)
		d.NeedsPermits = new(true)
		m.FailNext(5)
		m.Grant(c.permits)
		workertest.WantStatus(t, w, d, shared.TStatusCode_OK)
		r := m.ResultOf(t, d.InvocationID)
		if version := runLance(t, "print(lance.dataset(sys.argv[1]).version)", uri); r.GetOutcome() != string(c.outcome) || version != c.version {
			t.Errorf("with %d permits: version %s, %s", c.permits, version, r.GetSanitizedMessage())
		}
	}
}

func TestACleanupThatLosesItsPermitPutsItsVersionsBack(t *testing.T) {
	long.Test(t)
	t.Parallel()
	uri := table(t)
	runLance(t, `for n in range(3): lance.write_dataset(pa.table({"id": [n]}), sys.argv[1], mode="append")`, uri)
	w, m := start(t, io.Discard)
	d := dispatch(w, "cleanup", uri)
	d.MutationType, d.AdmittedDatasetVersion = shared.TLanceIndexMutationType_CLEANUP, 4
	d.NeedsPermits, d.OlderThanMs = new(true), new(int64(0))
	m.Grant(1)
	workertest.WantStatus(t, w, d, shared.TStatusCode_OK)
	r := m.ResultOf(t, d.InvocationID)
	if rows := runLance(t, "print(len(lance.dataset(sys.argv[1], version=1).to_table()))", uri); rows != "1000" || r.GetOutcome() != string(job.OutcomeFailed) {
		t.Errorf("version 1 has %s rows: %s, %s", rows, r.GetOutcome(), r.GetSanitizedMessage())
	}
}
