package compat

import (
	"bytes"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/joblist"
)

func adminWait(request adminDoc) error {
	adminDefault(request, "wait", "30s")
	if wait, err := time.ParseDuration(adminText(request["wait"])); err != nil || wait <= 0 || wait > api.MaxWait {
		return adminInvalid("wait_ms must be between 1 and %d", api.MaxWait.Milliseconds())
	}
	return nil
}

func adminWatch(request adminDoc) error {
	adminDefault(request, "limit", int64(joblist.DefaultPageLimit))
	if limit := adminNumber(request["limit"]); limit < 1 || limit > joblist.MaxPageLimit {
		return adminInvalid("limit must be between 1 and %d", joblist.MaxPageLimit)
	}
	if adminNumber(request["after"]) < 0 {
		return adminInvalid("after_index must not be negative")
	}
	return adminWait(request)
}

// watchJobs answers with one batch of the API's stream of events.
func (c *adminCall) watchJobs(route string) (adminDoc, error) {
	ctx, cancel := context.WithCancel(c)
	defer cancel()
	batch := &adminBatch{limit: int(adminNumber(c.request["limit"])), end: cancel}
	batch.wait, _ = time.ParseDuration(adminText(c.request["wait"])) // checked before
	after, resumes := c.request["after"]
	id, one := c.request["job_id"]
	from := adminDoc{}
	if resumes {
		from["after"] = after
	}
	if !resumes || one { // the stream only tells where to go on from
		batch.limit = 0
	}
	err := c.stream(ctx, route, from, batch)
	switch {
	case batch.timer == nil && err == nil:
		return nil, errAdminCutOff
	case batch.timer == nil:
		return nil, err
	}
	batch.timer.Stop()
	if one {
		return c.watchJob(id, batch.next, resumes)
	}
	return adminDoc{"events": batch.events, "next_index": batch.next}, nil
}

// watchJob answers with a job and its events after an index, up to the job's revision.
func (c *adminCall) watchJob(id any, after int64, wait bool) (adminDoc, error) {
	for ask := (adminDoc{"job_id": id}); ; wait = false {
		present, err := c.call("GET /jobs/{job_id}", ask)
		if err != nil {
			return nil, err
		}
		history, err := c.call("GET /jobs/{job_id}/history", adminDoc{"job_id": id})
		if err != nil {
			return nil, err
		}
		events, next := []any{}, after
		for _, e := range adminList(history["events"]) {
			if index := adminNumber(adminAt(e, "raft_index")); index > after && adminNumber(adminAt(e, "revision")) <= adminNumber(present["revision"]) {
				events, next = append(events, e), index
			}
		}
		if len(events) > 0 || !wait {
			return adminDoc{"events": events, "next_index": next, "job": present}, nil
		}
		ask["wait"], ask["after_revision"] = c.request["wait"], present["revision"]
	}
}

// adminBatch reads server-sent events until it has enough, the stream has caught up, or the wait is over.
type adminBatch struct {
	limit int
	wait  time.Duration
	end   func()

	timer   *time.Timer // nil until the stream has said where it begins
	unread  []byte
	pending []any // events count once their index has come
	events  []any
	next    int64
	full    bool
}

func (b *adminBatch) Write(data []byte) (int, error) {
	for b.unread = append(b.unread, data...); !b.full; {
		line, rest, whole := bytes.Cut(b.unread, []byte("\n"))
		if !whole {
			return len(data), nil
		}
		b.unread = rest
		if err := b.take(string(line)); err != nil {
			return 0, err
		}
	}
	b.end()
	b.unread = nil
	return len(data), nil
}

func (b *adminBatch) take(line string) error {
	switch name, value, _ := strings.Cut(line, ": "); {
	case name == "data":
		event, err := adminParse([]byte(value))
		b.pending = append(b.pending, event)
		return err
	case name == "id":
		next, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			return err
		}
		b.events, b.pending, b.next = append(b.events, b.pending...), nil, next
		b.full = len(b.events) >= b.limit
		if b.timer == nil {
			b.timer = time.AfterFunc(b.wait, b.end)
		}
	case line == api.CaughtUp:
		b.full = len(b.events) > 0
	}
	return nil
}
