package members

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// initTime bounds the wait for founders that are still starting.
const initTime = 30 * time.Second

// waitForInit is what founders wait for when all of them are there, and empty.
func (c *Cluster) waitForInit() reason.Reason {
	step := fmt.Sprintf("on member %s, restore a backup with `lancemaster cluster init --from SNAPSHOT`; or, to found a new, empty cluster, run", c.cfg.Founders[0].ID)
	return waitf("for an operator, since the disks of all members are empty").Then(remedy.Run(step, remedy.Lancemaster("cluster", "init")))
}

// CheckUnformed returns nil if this node may begin a cluster, by founding or restoring one. That is when it is the
// coordinator, and every founder has just answered with an empty disk. So no cluster is replaced while a member has its data.
func (c *Cluster) CheckUnformed(ctx context.Context) error {
	deadline := time.Now().Add(initTime)
	for {
		switch {
		case !c.empty() || c.standing().RegisteredAt != 0:
			return fmt.Errorf("%s has the data of a cluster already; see it with: lancemaster cluster status", c.cfg.NodeID)
		case !c.cfg.AwaitInit || c.cfg.Join:
			return fmt.Errorf("%s does not wait for an init; that needs cluster.await_init, and no cluster.join", c.cfg.NodeID)
		case !c.coordinates():
			return fmt.Errorf("only the member with the smallest id begins a cluster; run this on %s", c.cfg.Founders[0].ID)
		}
		c.peers.askAll(ctx, pollTimeout)
		_, why := c.obstacles()
		if why.Detail == "" {
			return nil
		}
		if why.Words() != "" { // it needs an operator, so waiting does not help
			return errors.New(why.Line())
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s; every member must run, to show that its disk is empty", why.Detail)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(formInterval):
		}
	}
}

// Found forms a new cluster of the founders that await an init, and returns its id.
func (c *Cluster) Found(ctx context.Context) (int32, error) {
	if err := c.CheckUnformed(ctx); err != nil {
		return 0, err
	}
	answer := make(chan bool, 1)
	select {
	case c.inits <- answer:
		if <-answer { // each step of the formation has a bound
			return c.standing().ClusterID, nil
		}
	case <-time.After(initTime):
	case <-ctx.Done():
	}
	return 0, errors.New("the members did not form the cluster; see their logs, and run the command again")
}
