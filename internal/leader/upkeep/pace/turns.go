package pace

import (
	"math/bits"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// In each period, a table has its turn at a point that follows from a hash of its locator. So the work is spread evenly,
// every leader finds the same times, and nothing has to be stored of a table that does not change.

// Offset is how far into each period the table with an [inventory.Phase] has its turn.
func Offset(phase uint64, period time.Duration) times.Millis {
	offset, _ := bits.Mul64(phase, uint64(period.Milliseconds()))
	return times.Millis(offset)
}

// FirstPhase is the lowest phase with an offset, or a later one. The offset must lie within the period.
func FirstPhase(offset times.Millis, period time.Duration) uint64 {
	millis := uint64(period.Milliseconds())
	phase, _ := bits.Div64(uint64(offset), millis-1, millis) // rounds up
	return phase
}

// HadTurn reports whether a table has had its turn to be read after one time, and up to another. It goes by another hash
// than the polls, or the readings of one round would all fall into the same few seconds of it.
func HadTurn(locator string, period time.Duration, after, until time.Time) bool {
	offset := Offset(inventory.Phase(locator+"/"), period)
	round := func(t time.Time) int64 { return int64(times.MillisOf(t)-offset) / period.Milliseconds() }
	return round(until) > round(after)
}

// NextTurn is when a table is first polled after a time.
func NextTurn(locator string, period time.Duration, after time.Time) time.Time {
	millis := times.Millis(period.Milliseconds())
	at := times.MillisOf(after)
	return (at + millis - (at-Offset(inventory.Phase(locator), period))%millis).Time()
}

// Lot draws a table's place among so many for one day. It is below their number.
func Lot(locator string, tables int, now time.Time) int {
	return int(inventory.Phase(locator+now.UTC().Format(time.DateOnly)) % uint64(max(tables, 1)))
}
