package members

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// maxClockDifference is how far a master's clock may be from another's for the two to agree.
const maxClockDifference = time.Minute

// maxSampleAge bounds how old a clock reading of another master may be.
const maxSampleAge = 30 * time.Second

// clockDifference is how far this node's wall clock is ahead of another master's. The reading is
// carried on by the monotonic clock, so that a step of our own clock since then shows.
func (c *Cluster) clockDifference(s sighting) (difference time.Duration, ok bool) {
	if s.at.IsZero() || time.Since(s.at) > maxSampleAge {
		return 0, false
	}
	return c.aheadOf(s), true
}

func (c *Cluster) aheadOf(s sighting) time.Duration {
	theirs := time.UnixMilli(s.status.WallMillis).Add(time.Since(s.middle))
	return c.cfg.Now().Round(0).Sub(theirs)
}

// ClockCorrection is what to add to this node's wall clock to get the cluster's time, which the whole journal goes by.
// That is the median of the voting masters' clocks. It is zero while this clock is within a minute of the median.
//
// A master that is down counts by its last answer. One that never answered counts as ahead of all others, because times
// that are too late end and remove nothing early.
func (c *Cluster) ClockCorrection() time.Duration {
	ahead, voters := c.votersAhead()
	if len(ahead) <= voters/2 {
		return 0 // see AwaitClocks
	}
	slices.Sort(ahead)
	if median := ahead[voters/2]; median.Abs() > maxClockDifference {
		return median
	}
	return 0
}

// AwaitClocks returns once a majority of the voting masters, this node among them, have told their time. A leader
// journals nothing before that.
func (c *Cluster) AwaitClocks(ctx context.Context) error {
	err := poll(ctx, func() bool {
		ahead, voters := c.votersAhead()
		return len(ahead) > voters/2
	})
	if err != nil {
		return fmt.Errorf("a majority of the masters have not told their time: %w", err)
	}
	return nil
}

// votersAhead returns how far the voting masters' clocks are ahead of this node's, as far as they are known.
func (c *Cluster) votersAhead() (ahead []time.Duration, voters int) {
	for _, server := range c.cfg.Raft.Servers() {
		if !server.Voter {
			continue
		}
		voters++
		if server.ID == c.cfg.NodeID {
			ahead = append(ahead, 0)
		} else if s := c.peers.get(server.ID); !s.at.IsZero() {
			ahead = append(ahead, -c.aheadOf(s))
		}
	}
	return ahead, voters
}

// header is what this node's own commands carry.
func (c *Cluster) header(actor string) job.Header {
	return job.Header{At: times.Millis(c.cfg.Now().Add(c.ClockCorrection()).UnixMilli()), Actor: actor}
}

// AgreesWithMajority says whether this node's wall clock agrees within a minute with a majority of the voting masters,
// including itself. A single master agrees with itself. A master does not count if it has not answered lately, or
// answered with a disk that is not registered.
func (c *Cluster) AgreesWithMajority() bool {
	voters, agree := 0, 0
	for _, server := range c.cfg.Raft.Servers() {
		if !server.Voter {
			continue // it never led, so that nothing in the journal carries its time
		}
		voters++
		if server.ID == c.cfg.NodeID {
			agree++
			continue
		}
		s := c.peers.get(server.ID)
		difference, ok := c.clockDifference(s)
		if ok && c.isRegistered(s) && difference.Abs()+s.uncertain <= maxClockDifference {
			agree++
		}
	}
	return agree*2 > voters
}
