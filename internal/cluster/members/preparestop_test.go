package members

import (
	"context"
	"testing"
	"time"
)

// leave prepares a node's stop in the background, and returns whether it may stop by now.
func (n *node) leave(t *testing.T) (mayStop func() bool) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	done := make(chan error, 1)
	go func() { done <- n.PrepareStop(ctx) }()
	return func() bool { return len(done) > 0 }
}

func TestAStopWaitsOnlyIfThatSavesTheQuorum(t *testing.T) {
	for name, c := range map[string]struct {
		ids   []string
		down  int // the last so many
		waits bool
	}{
		"alone":              {ids: []string{"a"}},
		"all three are up":   {ids: []string{"a", "b", "c"}},
		"one of three down":  {ids: []string{"a", "b", "c"}, down: 1, waits: true},
		"two of three down":  {ids: []string{"a", "b", "c"}, down: 2},
		"one of five down":   {ids: []string{"a", "b", "c", "d", "e"}, down: 1},
		"two of five down":   {ids: []string{"a", "b", "c", "d", "e"}, down: 2, waits: true},
		"two can spare none": {ids: []string{"a", "b"}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *world) {
				nodes := w.cluster(c.ids...)
				for _, n := range nodes[len(nodes)-c.down:] {
					n.stop()
				}
				mayStop := nodes[0].leave(t)
				w.pass(stopSettle - time.Second)
				if mayStop() {
					t.Error("the load balancers had no time")
				}
				w.pass(time.Minute)
				if mayStop() == c.waits {
					t.Errorf("it may stop: %t", mayStop())
				}
			})
		})
	}
}

func TestOfTwoThatLeaveOneWaitsForTheOther(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		nodes := w.cluster("a", "b", "c")
		b := nodes[1].leave(t)
		c := nodes[2].leave(t)
		w.until("that c may stop", c)
		nodes[2].stop()
		w.pass(time.Minute)
		if b() {
			t.Fatal("b may stop, too")
		}

		nodes[2].restart()
		w.until("that b may stop", b)
	})
}

func TestAllMayStopTogether(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		nodes := w.cluster("a", "b", "c")
		nodes[2].stop()
		a := nodes[0].leave(t)
		b := nodes[1].leave(t)
		w.until("that both may stop", func() bool { return a() && b() })
	})
}
