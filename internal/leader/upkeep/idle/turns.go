package idle

import (
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/background"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
)

// Groups returns those that have tables which are not in memory.
func (s *Store) Groups() (groups []*Group) {
	for _, g := range s.groups {
		if g.Tables > 0 {
			groups = append(groups, g)
		}
	}
	return groups
}

// PassTime moves the polls of the other groups along. Their tables are in memory, and are polled at their own pace.
func (s *Store) PassTime(now time.Time) {
	for _, g := range s.groups {
		if g.Tables == 0 {
			g.nextPoll = times.MillisOf(now) + 1
			g.roundEnd = 0
		}
	}
}

// Turn is a poll that is due.
type Turn struct {
	Locator string
	At      time.Time
}

// Polls hands the turns that have come to a function, the earliest first, until that wants no more. It returns when the next
// one comes.
func (s *Store) Polls(g *Group, now time.Time, poll func(Turn) (more bool)) time.Time {
	period := times.Millis(g.Period.Milliseconds())
	present := times.MillisOf(now)
	if g.roundEnd == 0 && present-g.nextPoll > period {
		g.roundEnd = g.nextPoll + period
		g.resumeAt = present
	}
	for more := true; more; {
		round := g.nextPoll - g.nextPoll%period
		end := round + period
		if g.roundEnd != 0 {
			end = min(end, g.roundEnd)
		}
		from := inventory.NumberKey(pace.FirstPhase(g.nextPoll-round, g.Period))
		for p := range s.stored(inventory.List{Group: g.ID, Name: inventory.Polls}, from) {
			turn := round + pace.Offset(inventory.Phase(p.Locator), g.Period)
			if turn >= end {
				break
			}
			if turn > present || !more && turn >= g.nextPoll { // the turns of one millisecond are taken together
				g.nextPoll = min(turn, present+1)
				return turn.Time()
			}
			g.nextPoll = turn + 1
			more = poll(Turn{p.Locator, turn.Time()}) && more
		}
		g.nextPoll = min(end, present+1)
		if end > present {
			return end.Time()
		}
		if g.roundEnd != 0 && end >= g.roundEnd {
			g.nextPoll = max(g.resumeAt, end)
			g.roundEnd = 0
		}
	}
	return now
}

// place is how far a list has been taken.
type place struct {
	after string    // a key
	until time.Time // the rest has nothing before
}

// Next yields the tables of one of a group's lists that it has not yielded before, unless they have left memory since. Of
// a list of tables with work, it yields those that are due. It returns when there is more.
func (s *Store) Next(g *Group, list string, now time.Time, take func(locator string) (more bool)) time.Time {
	at := g.taken[list]
	if at.until.After(now) {
		return at.until
	}
	at.until = background.Never
	for p := range s.stored(inventory.List{Group: g.ID, Name: list}, at.after) {
		if slices.Contains(DueLists[:], list) {
			if due := times.Millis(inventory.NumberIn(p.Key)).Time(); due.After(now) {
				at.until = due
				break
			}
		}
		at.after = p.Key
		if !take(p.Locator) {
			at.until = now
			break
		}
	}
	g.taken[list] = at
	return at.until
}

// rewind has Next yield a table again.
func (g *Group) rewind(e *inventory.Entry) {
	for _, p := range e.Postings() {
		if at, begun := g.taken[p.List.Name]; begun {
			g.taken[p.List.Name] = place{after: min(at.after, p.Key[:len(p.Key)-1])}
		}
	}
}
