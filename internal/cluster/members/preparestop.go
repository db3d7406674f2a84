package members

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// stopSettle is how long a stop must have been safe. In that time the others hear that this node is leaving, and
	// load balancers take it out.
	stopSettle = 5 * time.Second
	// leavingTime is how long a node that may stop counts as leaving, in case the stop never comes.
	leavingTime = 30 * time.Second
)

// PrepareStop returns once this node can stop without costing the cluster its quorum, or when ctx ends. The node goes on
// serving, and tells the others that it is leaving.
func (c *Cluster) PrepareStop(ctx context.Context) error {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	safeSince := time.Now()
	told := ""
	for {
		c.mu.Lock()
		c.leavingUntil = time.Now().Add(leavingTime)
		c.mu.Unlock()
		if lacking := strings.Join(c.standsInFor(), ", "); lacking != "" {
			safeSince = time.Now()
			if lacking != told {
				c.log.Warn("the stop of this master waits, since it would cost the quorum; bring the other members back", "not_ready", lacking)
			}
			told = lacking
		}
		if time.Since(safeSince) >= stopSettle {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("it is not yet safe to stop this master: %w", context.Cause(ctx))
		case <-tick.C:
		}
	}
}

// standsInFor returns the voters that are not ready, if the quorum needs this node because of them. It returns none if
// waiting cannot save the quorum: that is lost already, it needs every voter, or all voters are being stopped.
func (c *Cluster) standsInFor() (lacking []string) {
	voters := 0
	present := 0
	staying := 0
	ready := 0
	for _, server := range c.cfg.Raft.Servers() {
		if !server.Voter {
			continue
		}
		voters++
		if server.ID == c.cfg.NodeID {
			continue
		}
		seen := c.peers.get(server.ID)
		up := c.present(seen) && !seen.status.Stopping
		if up {
			present++
		}
		if up && !seen.status.Leaving {
			staying++
		}
		// Of two that are leaving, the greater id goes first.
		goesFirst := seen.status.Leaving && server.ID > c.cfg.NodeID
		if up && !goesFirst && seen.keepsUp() {
			ready++
		} else {
			lacking = append(lacking, server.ID)
		}
	}
	quorum := voters/2 + 1
	self, _ := c.listed(c.cfg.NodeID)
	if !self.Voter || voters == quorum || ready >= quorum || present+1 < quorum || staying == 0 {
		return nil
	}
	slices.Sort(lacking)
	return lacking
}

// keepsUp says whether a member knows a leader and lacks at most MaxLag entries.
func (s sighting) keepsUp() bool {
	return s.refusal == nil && s.status.Leader != "" && max(s.status.Applied, s.status.Passed)+MaxLag >= s.commit
}
