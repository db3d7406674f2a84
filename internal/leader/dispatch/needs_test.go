package dispatch

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/settings"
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
		for _, m := range []mutation.Kind{mutation.Check, mutation.Cleanup, mutation.Drop} {
			why := Unable(w, &job.Record{Spec: job.Spec{Mutation: m}}, settings.Settings{}, true)
			if refused := strings.Contains(why, "only with pylance "+readers.Pylance); refused == (c.writes || m == mutation.Check) {
				t.Errorf("%s with %s and %v: %q", m, c.engine, c.mutations, why)
			}
		}
	}
}

// An older worker would do an ordinary compaction, and report success.
func TestOnlyAWorkerThatErasesGetsAnErasure(t *testing.T) {
	for protocol, want := range map[int32]string{job.FilterProtocol: "is too old to erase; upgrade it", job.WorkerProtocol: ""} {
		w := &job.WorkerInfo{Mutations: []string{"COMPACT"}, Protocol: protocol}
		if why := Unable(w, &job.Record{Spec: job.Spec{Mutation: mutation.Compact, Erase: true}}, settings.Settings{}, true); why != want {
			t.Errorf("with protocol %d: %q", protocol, why)
		}
	}
}
