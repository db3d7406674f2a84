package metrics_test

import (
	"maps"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
	"github.com/lancemaster/lancemaster/internal/metrics"
)

func TestSlotsAreThoseThatTheDispatcherKeepsTo(t *testing.T) {
	w := newWorld(t)
	announced := map[job.BackendID]*backendapi.WorkerInfo{}
	r := prometheus.NewPedanticRegistry()
	r.MustRegister(metrics.NewSlots(w, func(id job.BackendID) (backends.Status, bool) {
		return backends.Status{Worker: announced[id]}, announced[id] != nil
	}))
	expect := func(when string, want map[string]float64) {
		t.Helper()
		families, err := r.Gather()
		got := map[string]float64{}
		for _, f := range families {
			for _, m := range f.GetMetric() {
				name := f.GetName()[len("lancemaster_backend_"):]
				for _, label := range m.GetLabel() {
					name += " " + label.GetValue()
				}
				got[name] = m.GetGauge().GetValue()
			}
		}
		if err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: got %v, %v; want %v", when, got, err, want)
		}
	}
	expect("without backends", map[string]float64{"slots_limit": 2})
	w.do(job.AddBackend{Header: w.head(), Worker: true, Address: job.Address{Host: "w", BePort: 9060, HeartbeatPort: 9050}})
	expect("on a follower", nil)
	announced[1] = &backendapi.WorkerInfo{Slots: 1, ShortSlots: 16}
	expect("with a worker", map[string]float64{"slots_limit": 1, "slots 1 build": 1, "slots 1 short": 16})
	w.backend(2)
	w.set("dispatch.max_inflight_per_backend", "3")
	expect("with another backend", map[string]float64{"slots_limit": 3, "slots 1 build": 1, "slots 1 short": 16, "slots 2 build": 3, "slots 2 short": 0})
}
