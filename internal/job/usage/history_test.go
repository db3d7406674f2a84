package usage

import (
	"math"
	"reflect"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/lancemaster/lancemaster/internal/job/times"
)

var midnight = times.MillisOf(time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC))

// steady returns the history of one scanning search at each interval.
func steady(span, interval time.Duration) (h History) {
	for passed := time.Duration(0); passed < span; passed += interval {
		h = h.Plus(HistoryAt(midnight+millis(passed), Search, false, 1))
	}
	return h
}

func total(h History) (n int64) {
	for _, c := range h.cells() {
		n += c.count
	}
	return n
}

func TestPeriodsGrowWithTheHistory(t *testing.T) {
	for _, c := range []struct {
		span, interval, step time.Duration
		periods              int
		calls                int64
	}{
		{5 * time.Minute, time.Second, 5 * time.Second, 60, 300},
		{time.Hour, 10 * time.Second, time.Minute, 60, 360},
		{30 * times.Day, time.Hour, 12 * time.Hour, 60, 720},
		{365 * times.Day, 12 * time.Hour, times.Day, 90, 180},
	} {
		h := steady(c.span, c.interval)

		if time.Duration(h.Step) != c.step || h.Periods() != c.periods || total(h) != c.calls {
			t.Errorf("%v make %d calls in %d periods of %v", c.span, total(h), h.Periods(), h.Step)
		}
	}
}

func TestCallsAfterALongPauseGetShortPeriodsAgain(t *testing.T) {
	later := HistoryAt(midnight+millis(200*times.Day), Search, true, 3)

	if got := steady(30*times.Day, time.Hour).Plus(later); !reflect.DeepEqual(got, later) {
		t.Errorf("got %+v", got)
	}
}

func TestHistoriesAddUpInAnyOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		span := millis(rapid.SampledFrom([]time.Duration{time.Minute, time.Hour, 80 * times.Day}).Draw(t, "span"))
		parts := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) History {
			at := midnight + times.Millis(rapid.Int64Range(0, int64(span)).Draw(t, "at"))
			return HistoryAt(at, rapid.SampledFrom(Kinds).Draw(t, "kind"), rapid.Bool().Draw(t, "indexed"), 2)
		}), 1, 40).Draw(t, "parts")
		var inOrder History
		var instances [3]History

		for i, part := range rapid.Permutation(parts).Draw(t, "order") {
			inOrder = inOrder.Plus(parts[i])
			instances[i%3] = instances[i%3].Plus(part)
		}

		sum := instances[2].Plus(instances[0]).Plus(instances[1])
		if !reflect.DeepEqual(sum, inOrder) || total(sum) != int64(2*len(parts)) || sum.invalid() {
			t.Fatalf("the instances make %+v, and one log %+v", sum, inOrder)
		}
	})
}

func TestSpreadKeepsTheTotal(t *testing.T) {
	plans := History{From: midnight, Step: times.Duration(time.Minute), Series: []Series{{Lookup, false, []int64{10, 0, 10, 10}}}}
	for count, want := range map[int64][]int64{30: {10, 0, 10, 10}, 4: {1, 0, 2, 1}} {
		if got := plans.Spread(Count, true, count).Counts(Count, true); !slices.Equal(got, want) {
			t.Errorf("%d calls are spread as %v", count, got)
		}
	}
	if got := (History{}).Spread(Count, true, 5); !got.IsZero() {
		t.Errorf("calls without a time have the history %+v", got)
	}
}

func TestAClockThatIsAheadLeavesNoCallsInTheFuture(t *testing.T) {
	now := midnight - millis(400*times.Day)
	r := Report{Seen: Seen{History: steady(time.Minute, time.Second)}}

	h := History{}.Plus(r.Until(now).History)

	if h.At(h.Periods()-1) != now || total(h) != 60 {
		t.Errorf("got %+v", h)
	}
}

func TestImpossibleHistoriesAreRefused(t *testing.T) {
	for name, spoil := range map[string]func(*History){
		"no step":         func(h *History) { h.Step = 0 },
		"an odd step":     func(h *History) { h.Step = times.Duration(7 * time.Second) },
		"a late start":    func(h *History) { h.From = math.MaxInt64 },
		"an unknown kind": func(h *History) { h.Series[0].Kind = "join" },
		"a negative sum":  func(h *History) { h.Series[0].Counts[0] = -1 },
		"many periods":    func(h *History) { h.Series[0].Counts = make([]int64, maxPeriods+1) },
		"many series":     func(h *History) { h.Series = slices.Repeat(h.Series, 2*len(Kinds)+1) },
	} {
		r := Report{Table: "lake/t", ID: "1", Seen: Seen{History: HistoryAt(midnight, Search, true, 1)}}
		if refusal := r.Check(); refusal != nil {
			t.Fatal(refusal)
		}

		spoil(&r.History)

		if r.Check() == nil {
			t.Errorf("a history with %s passes", name)
		}
	}
}
