package api

import (
	"testing"
	"testing/synctest"
	"time"
)

// A follower soon gives up a call to a former leader, unless the call itself made it hand over.
func TestACallThatHandsOverHasLonger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Server{cfg: Config{Node: func() Node { return Node{LeaderID: "m2"} }}}
		for handsOver, want := range map[bool]time.Duration{false: 4 * time.Second, true: 30 * time.Second} {
			began, after := time.Now(), time.Duration(0)
			s.watchLeader(t.Context(), func() { after = time.Since(began) }, operation{handsOver: handsOver}, "m1")
			if after != want {
				t.Errorf("handsOver %t: the call was given up after %s, want %s", handsOver, after, want)
			}
		}
	})
}
