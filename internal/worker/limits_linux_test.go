package worker

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/gen-go/backend"
)

// A process that needs more memory than its limit is killed, and the reason is known.
func TestMemoryIsLimited(t *testing.T) {
	limits, err := newLimits(20<<20, 0.5)
	if err != nil {
		t.Skipf("memory cannot be limited here: %v", err)
	}
	folder, err := newFolder(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	w := &Worker{python: python(t, "lance"), folder: folder, limits: limits, sizes: sizes{memory: limits.memory}}
	c, err := w.start(launch{})
	if err != nil {
		t.Fatal(err)
	}
	for range c.events {
	}
	<-c.gone
	if err := c.death(); !strings.Contains(err.Error(), "more memory than its limit of 20 MiB") {
		t.Error(err)
	}
	if err := folder.remove(); err != nil {
		t.Error(err)
	}
}

// Whoever must raise the limit learns how far.
func TestWhatABuildNeedsIsSaid(t *testing.T) {
	c := &child{events: make(chan event, 1), in: nowhere{}}
	c.starved.Store(true)
	c.events <- event{Event: "memory", Need: 900 << 20}
	close(c.events)
	tk := &task{dispatch: &backend.TLanceIndexJobDispatch{}, life: t.Context()}
	tk.follow(c)
	for limit, want := range map[int64]string{512: "its limit of 512 MiB; it needs about 900 MiB; raise --job-memory", 1000: "its limit of 1000 MiB; raise --job-memory"} {
		c.limit = limit << 20
		if got := tk.died(c.death()).Message; !strings.Contains(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
