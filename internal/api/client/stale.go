package client

import (
	"context"
	"net/http"

	"github.com/lancemaster/lancemaster/internal/api"
)

type staleKey struct{}

// WithStaleReads says whether the master that is called may answer reads from its own state. That saves the entry in Raft's log
// by which a leader proves that its state is current. Unlike Config.Stale, it does not change which master is called.
func WithStaleReads(ctx context.Context, stale bool) context.Context {
	return context.WithValue(ctx, staleKey{}, stale)
}

func (c *Client) readsStale(ctx context.Context, r request) bool {
	if r.method != http.MethodGet || r.path == api.Prefix+"/node" || r.path == api.Prefix+"/caller" {
		return false // a master always answers those two by itself, and refuses the parameter
	}
	stale, _ := ctx.Value(staleKey{}).(bool)
	return stale || c.cfg.Stale
}
