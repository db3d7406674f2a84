package dispatch

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
)

func TestAWorkerWithAnotherPylanceOnlyChecks(t *testing.T) {
	all := []string{"CHECK", "CLEANUP", "DROP"}
	for _, c := range []struct {
		engine    string
		mutations []string
		writes    bool
	}{
		{"pylance 15.0.0, ray", all, true},
		{"pylance 14.0.3", all, false}, // a worker of an earlier release
		{"pylance 16.0.0", all, true},  // a worker of a later release, with its own measurements
		{"pylance 16.0.0", []string{"CHECK"}, false},
	} {
		w := &job.WorkerInfo{Engine: c.engine, Mutations: c.mutations, LocalFiles: true, Protocol: job.WorkerProtocol}
		for _, m := range []job.Mutation{job.MutationCheck, job.MutationCleanup, job.MutationDrop} {
			why := Unable(w, &job.Record{Spec: job.Spec{Mutation: m}}, job.Settings{}, true)
			if refused := strings.Contains(why, "only with pylance 15"); refused == (c.writes || m == job.MutationCheck) {
				t.Errorf("%s with %s and %v: %q", m, c.engine, c.mutations, why)
			}
		}
	}
}
