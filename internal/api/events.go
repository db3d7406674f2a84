package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

const (
	eventBatch = 100
	// eventPause is how long a stream of events says nothing before it shows that it lives.
	eventPause = 15 * time.Second
	// streamStall is how long a reader may take nothing.
	streamStall = 30 * time.Second
)

// CaughtUp is the comment by which a stream of events says that it has sent all that there are.
const CaughtUp = ": "

type watch struct {
	After int64  `query:"after" default:"-1" doc:"begin after this raft_index; missing: with the next event"`
	Last  string `header:"Last-Event-ID" doc:"the raft_index of the last event seen, as browsers send it"`
	Job   job.ID `query:"job" doc:"only of this job"`
}

func (s *Server) registerEvents() {
	watching := operation{id: "watch-events", method: http.MethodGet, path: "/events", role: authz.RoleRead, access: reads, scoped: true,
		summary: "Watch what happens to jobs"}
	op := s.describe(watching)
	op.Responses["200"] = &huma.Response{
		Description: "server-sent events: the id is a raft_index, the data an event as in a job's history",
		Content:     map[string]*huma.MediaType{"text/event-stream": {Schema: &huma.Schema{Type: huma.TypeString}}},
	}
	huma.Register(s.api, op, func(_ context.Context, in *watch) (*huma.StreamResponse, error) {
		newest := s.cfg.State.Applied().Index
		after := newest
		if in.After >= 0 {
			after = uint64(in.After)
		}
		if seen, err := strconv.ParseUint(in.Last, 10, 64); err == nil {
			after = seen
		}
		if after > newest {
			return nil, problem(refuse.CodeInvalid, fmt.Sprintf("event %d has not happened: the newest is %d", after, newest),
				"the cluster was restored, or is another one; watch again from 0")
		}
		return &huma.StreamResponse{Body: func(c huma.Context) {
			r, w := humago.Unwrap(c)
			s.stream(c.Context(), w, after, in.Job, func() bool {
				_, err := s.authenticate(r, watching)
				return err == nil
			})
		}}, nil
	})
}

// stream sends events until the reader is gone or may no longer see them, this master stops, or it no longer leads. The
// reader then goes on at another master.
func (s *Server) stream(ctx context.Context, w http.ResponseWriter, after uint64, only job.ID, may func() bool) {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	control := http.NewResponseController(w)
	alive := time.NewTicker(eventPause)
	defer alive.Stop()
	send := func(text string) bool {
		_ = control.SetWriteDeadline(time.Now().Add(streamStall)) // each of this server's connections can
		_, err := fmt.Fprint(w, text)
		return err == nil && control.Flush() == nil
	}
	behind := false
	for ok := send(fmt.Sprintf("id: %d\n\n", after)); ok && may(); {
		changed := s.cfg.State.AppliedChanged()
		events, err := s.cfg.State.EventsAfter(after, eventBatch)
		if err != nil {
			s.cfg.Logger.Error("cannot read events", "error", err.Error())
			return
		}
		if len(events) > 0 {
			after, behind, ok = events[len(events)-1].Index, true, sendEvents(send, events, s.wanted(ctx, only))
			continue
		}
		if behind { // for readers that take events in batches
			behind, ok = false, send(CaughtUp+"\n\n")
			continue
		}
		select {
		case <-changed:
		case <-alive.C:
			leader, err := s.cfg.Leadership.WaitLeader(ctx)
			ok = send(CaughtUp+"\n\n") && (ctx.Value(staleKey{}) != nil || err == nil && leader == "")
		case <-s.cfg.Stopping:
			return
		case <-ctx.Done():
			return
		}
	}
}

// wanted says which events a reader gets: those of the job that it has named, on the tables that it may see.
func (s *Server) wanted(ctx context.Context, only job.ID) func(job.Event) bool {
	return func(e job.Event) bool {
		if only != 0 && e.Job != only {
			return false
		}
		if scope(ctx) == "" {
			return true
		}
		_, err := s.record(ctx, e.Job)
		return err == nil
	}
}

func sendEvents(send func(string) bool, events []job.Event, wanted func(job.Event) bool) bool {
	ok := true
	for i, e := range events {
		if wanted(e) {
			data, _ := json.Marshal(e) // numbers and text
			ok = ok && send("data: "+string(data)+"\n")
		}
		// A reader that reconnects continues after the newest id. So the id follows only the last event of a command.
		if i == len(events)-1 || events[i+1].Index != e.Index {
			ok = ok && send(fmt.Sprintf("id: %d\n\n", e.Index))
		}
	}
	return ok
}
