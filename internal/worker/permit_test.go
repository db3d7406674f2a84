package worker

import (
	"io"
	"testing"

	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/worker/workertest"
)

func TestOnlyAPermitLetsAJobCommit(t *testing.T) {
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
