package planlog

import "testing"

func TestPlansAreDroppedWhenTheReaderIsBehind(t *testing.T) {
	p := NewRelay(nil, false)
	p.waitingBytes.Store(maxWaitingBytes + 1)

	p.Feed([]byte(lookupPlan("a")))

	equal(t, p.Close().Stats(), Stats{Plans: 1, Dropped: 1, Lines: 3})
}
