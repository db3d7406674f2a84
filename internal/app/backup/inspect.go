package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/state/store"
)

// Content is what a snapshot file holds.
type Content struct {
	File        string              `json:"file"`
	Size        int64               `json:"size_bytes"`
	FileSHA256  string              `json:"sha256"`
	SHA256      string              `json:"content_sha256"` // of the snapshot in it, as its last bytes say it
	CreatedAt   times.Millis        `json:"created_at"`
	CreatedBy   string              `json:"created_by"` // the node
	Version     string              `json:"version"`    // of the program that wrote it
	ClusterID   int32               `json:"cluster_id"`
	FormedAt    times.Millis        `json:"formed_at"`
	Incarnation int64               `json:"incarnation"`
	Level       int32               `json:"feature_level"`
	RaftIndex   uint64              `json:"raft_index"` // of the newest entry
	RaftTerm    uint64              `json:"raft_term"`
	Quarantined bool                `json:"quarantined"`
	Jobs        []store.StateCount  `json:"jobs"` // by state
	OpenJobs    int                 `json:"open_jobs"`
	Members     []*job.Member       `json:"members"`
	Catalogs    []*catalog.Catalog  `json:"catalogs"`
	Rules       []*rule.Rule        `json:"rules"`
	Backends    []*job.Backend      `json:"backends"`
	Settings    []job.SettingChange `json:"settings"`      // whose values differ from their defaults
	Tokens      int                 `json:"access_tokens"` // their texts are in no snapshot
}

// Inspect reads all of a snapshot file, holds it to its checksums and says what it holds. It needs room
// for its content in the directory for temporary files.
func Inspect(ctx context.Context, path string) (c *Content, err error) {
	f, err := open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() // it was only read
	dir, err := os.MkdirTemp("", "lancemaster-inspect-")
	if err != nil {
		return nil, fmt.Errorf("cannot unpack the snapshot: %w; TMPDIR names another directory for it", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := f.unpack(ctx, dir); err != nil {
		return nil, err
	}
	c = &Content{
		File: path, SHA256: hex.EncodeToString(f.sum[:]), CreatedAt: f.CreatedAt, CreatedBy: f.NodeID, Version: f.Version,
		Jobs: []store.StateCount{}, Members: []*job.Member{}, Catalogs: []*catalog.Catalog{}, Rules: []*rule.Rule{},
		Backends: []*job.Backend{}, Settings: []job.SettingChange{},
	}
	if err := readState(dir, c.read); err != nil {
		return nil, err
	}
	sum := sha256.New()
	if _, err = f.Seek(0, io.SeekStart); err == nil {
		c.Size, err = io.Copy(sum, reader{ctx, f})
	}
	c.FileSHA256 = hex.EncodeToString(sum.Sum(nil))
	return c, err
}

func (c *Content) read(r *store.Reader) error {
	h, err := check(r)
	if err != nil {
		return err
	}
	c.ClusterID, c.Incarnation, c.Level, c.RaftIndex, c.RaftTerm = h.ClusterID, h.Incarnation, h.Level, h.Applied.Index, h.Applied.Term
	cluster, err := r.Cluster()
	c.FormedAt, c.Quarantined = cluster.FormedAt, cluster.Quarantined
	return errors.Join(err, c.readJobs(r), c.readRegistries(r))
}

func (c *Content) readJobs(r *store.Reader) (err error) {
	if c.Jobs, err = r.StateCounts(); err != nil {
		return err
	}
	jobs, err := r.LiveJobs()
	for _, j := range jobs {
		if j.Open() {
			c.OpenJobs++
		}
	}
	return err
}

func (c *Content) readRegistries(r *store.Reader) error {
	var faults [6]error
	c.Members, faults[0] = r.Members()
	c.Catalogs, faults[1] = r.Catalogs()
	c.Backends, faults[2] = r.Backends()
	tokens, err := r.Tokens()
	c.Tokens, faults[3] = len(tokens), err
	values, err := r.Settings()
	faults[4] = err
	rules, err := r.Rules()
	observed, unread := r.Observed()
	for _, shown := range observed.Shown(rules) {
		c.Rules = append(c.Rules, &shown)
	}
	faults[5] = errors.Join(err, unread)
	for _, s := range values {
		if !slices.Contains(settings.Defaults(), settings.Value{Name: s.Name, Value: s.New}) {
			c.Settings = append(c.Settings, s)
		}
	}
	return errors.Join(faults[:]...)
}
