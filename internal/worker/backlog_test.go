package worker

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestReportsWaitOnlyBesideMoreJobsThatWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		delay := func(due <-chan struct{}) time.Duration {
			began := time.Now()
			<-due
			return time.Since(began)
		}
		var b backlog
		if d := delay(b.join()); d != 0 {
			t.Errorf("the report of an idle worker waited %s", d)
		}

		b.count(3)
		if d := delay(b.join()); d != longestDelay {
			t.Errorf("a report without company waited %s, want %s", d, longestDelay)
		}

		first, second := b.join(), b.join()
		select {
		case <-first:
			t.Error("two reports left while three jobs waited")
		default:
		}
		b.count(-1)
		if d := delay(first) + delay(second); d != 0 {
			t.Errorf("two reports waited %s beside two jobs", d)
		}
	})
}
