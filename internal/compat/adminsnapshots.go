package compat

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/state/store"
)

// Bounds of snapshots that are open for reading.
const (
	adminMaxSnapshots = 2
	adminSnapshotIdle = time.Minute
	adminSnapshotLife = time.Hour
	adminMaxChunk     = 1 << 20
)

// AdminSnapshot is a snapshot file that is kept for reading in parts.
type AdminSnapshot struct {
	File interface {
		io.ReaderAt
		io.Closer
	}
	Header     store.Header
	Size, Jobs int64
	SHA256     string
	NodeID     string
	CreatedAt  times.Millis
}

// adminSnapshots are the open snapshots, by id.
type adminSnapshots struct {
	mu   sync.Mutex
	open map[string]*adminOpenSnapshot
}

type adminOpenSnapshot struct {
	AdminSnapshot
	expiry *time.Timer // nil while it is fetched
	until  time.Time
}

// snapshotBegin downloads a snapshot from the API and keeps it, since the contract tells its size and sum beforehand.
func (c *adminCall) snapshotBegin(route string) (adminDoc, error) {
	if _, err := c.call("GET /tokens", nil); err != nil { // only an admin takes one of the few places
		return nil, err
	}
	all, id := &c.admin.snapshots, rand.Text()
	if !all.reserve(id) {
		return nil, &api.Problem{
			Code: refuse.CodeInUse, Detail: fmt.Sprintf("%d snapshots are being read from this master already", adminMaxSnapshots),
			Step: remedy.Do("try again when they have been read, or in a minute"),
		}
	}
	s, err := c.admin.cfg.Keep(c, func(w io.Writer) error { return c.stream(c, route, nil, w) })
	if err != nil {
		all.close(id)
		return nil, err
	}
	all.keep(id, s)
	h := s.Header
	return adminDoc{
		"id": id, "size_bytes": s.Size, "sha256": s.SHA256, "jobs": s.Jobs, "created_at": int64(s.CreatedAt), "node_id": s.NodeID,
		"raft_index": int64(h.Applied.Index), "raft_term": int64(h.Applied.Term),
		"cluster_id": int64(h.ClusterID), "incarnation": h.Incarnation, "feature_level": int64(h.Level),
	}, nil
}

func (c *adminCall) snapshotRead(route string) (adminDoc, error) {
	if _, err := c.call(route, nil); err != nil {
		return nil, err
	}
	adminDefault(c.request, "limit", int64(adminMaxChunk))
	offset, limit := adminNumber(c.request["offset"]), adminNumber(c.request["limit"])
	if offset < 0 || limit < 1 || limit > adminMaxChunk {
		return nil, adminInvalid("offset must not be negative, and limit must be between 1 and %d", adminMaxChunk)
	}
	data, err := c.admin.snapshots.read(adminText(c.request["id"]), offset, limit)
	return adminDoc{"data": string(data)}, err
}

func (c *adminCall) snapshotEnd(route string) (adminDoc, error) {
	if _, err := c.call(route, nil); err != nil {
		return nil, err
	}
	c.admin.snapshots.close(adminText(c.request["id"]))
	return adminDoc{}, nil
}

func (all *adminSnapshots) reserve(id string) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	if len(all.open) >= adminMaxSnapshots {
		return false
	}
	if all.open == nil {
		all.open = map[string]*adminOpenSnapshot{}
	}
	all.open[id] = &adminOpenSnapshot{}
	return true
}

func (all *adminSnapshots) keep(id string, s AdminSnapshot) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.open[id] = &adminOpenSnapshot{s, time.AfterFunc(adminSnapshotIdle, func() { all.close(id) }), time.Now().Add(adminSnapshotLife)}
}

func (all *adminSnapshots) read(id string, offset, limit int64) ([]byte, error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	s := all.open[id]
	if s == nil || s.File == nil {
		return nil, &api.Problem{
			Code: refuse.CodeNotFound, Detail: "this master has no such snapshot: it was ended, has expired, or was begun at another master", Step: remedy.Do("begin another one"),
		}
	}
	s.expiry.Reset(min(adminSnapshotIdle, time.Until(s.until)))
	offset = min(offset, s.Size)
	data := make([]byte, min(limit, s.Size-offset))
	if _, err := s.File.ReadAt(data, offset); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return data, nil
}

func (all *adminSnapshots) close(id string) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.open[id].close()
	delete(all.open, id)
}

func (all *adminSnapshots) closeAll() {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, s := range all.open {
		s.close()
	}
	clear(all.open)
}

func (s *adminOpenSnapshot) close() {
	if s != nil && s.File != nil {
		s.expiry.Stop()
		_ = s.File.Close() // it is only read
	}
}
