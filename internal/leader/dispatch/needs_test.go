package dispatch

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/settings"
)

// Not parallel: it moves the pin.
func TestWhoWritesDoesNotDependOnThePin(t *testing.T) {
	pinned := readers.CurrentLance
	t.Cleanup(func() { readers.CurrentLance = pinned })
	all := []string{"CHECK", "CLEANUP", "DROP"}
	for _, c := range []struct {
		engine    string
		mutations []string
		writes    bool
	}{
		{"pylance 15.0.0, ray", all, true},
		{"pylance 16.0.0", all, true}, // a worker of a later release, with its own measurements
		{"pylance 16.0.0", []string{"CHECK"}, false},
		{"pylance 15.0.0", []string{"CHECK"}, false}, // a worker was upgraded, and its Python was not
	} {
		w := &backendapi.WorkerInfo{Engine: c.engine, Mutations: c.mutations, LocalFiles: true, Protocol: job.WorkerProtocol}
		for _, pin := range []readers.LanceVersion{pinned, pinned + readers.Lance(1, 0), pinned + readers.Lance(20, 1)} {
			readers.CurrentLance = pin
			for _, m := range []mutation.Kind{mutation.Check, mutation.Cleanup, mutation.Drop} {
				why := Unable(w, &job.Record{Spec: job.Spec{Mutation: m}}, settings.Settings{}, true)
				allowed := c.writes || m == mutation.Check
				if allowed && why != "" || !allowed && !strings.Contains(why, "with pylance "+readers.Pylance) {
					t.Errorf("%s with %s and %v, under masters with %s: %q", m, c.engine, c.mutations, pin, why)
				}
			}
		}
	}
}
