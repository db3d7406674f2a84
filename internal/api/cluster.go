package api

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

var lookAtCluster = remedy.Run("look at the cluster before asking again", remedy.Lancemaster("cluster", "status"))

func (s *Server) registerCluster() {
	register(s, operation{id: "get-node", method: http.MethodGet, path: "/node", role: authz.RoleRead, access: local, scoped: true,
		summary: "Show the master that answers"}, func(context.Context, *struct{}) (Node, error) { return s.cfg.Node(), nil })
	register(s, operation{id: "get-cluster", method: http.MethodGet, path: "/cluster", role: authz.RoleRead, access: reads, scoped: true,
		summary: "Show the members and what is to be done"}, s.cluster)
	register(s, operation{id: "add-member", method: http.MethodPost, path: "/cluster/members", role: authz.RoleAdmin, access: writes,
		summary: "Add or replace a member", lost: lookAtCluster}, s.addMember)
	register(s, operation{id: "remove-member", method: http.MethodDelete, path: "/cluster/members/{id}", role: authz.RoleAdmin, access: writes,
		summary: "Remove a member", lost: lookAtCluster, handsOver: true}, s.removeMember)
	register(s, operation{id: "transfer-leadership", method: http.MethodPost, path: "/cluster/transfer", role: authz.RoleAdmin, access: writes,
		summary: "Hand the leadership over", lost: lookAtCluster, handsOver: true}, s.transfer)
	register(s, operation{id: "reopen-cluster", method: http.MethodPost, path: "/cluster/reopen", role: authz.RoleAdmin, access: writes,
		summary: "End the quarantine after a restore or a recovery", lost: lookAtCluster}, s.reopen)
	s.registerSnapshot()
}

func (s *Server) cluster(ctx context.Context, _ *struct{}) (Cluster, error) {
	o, err := s.cfg.Cluster.Overview(ctx)
	o.Warnings = s.warningsFor(ctx, o.Warnings, s.cfg.Upkeep.Overview().Troubles(scope(ctx)))
	return Cluster{Node: s.cfg.Node(), Overview: o}, err
}

func (s *Server) addMember(ctx context.Context, in *struct{ Body NewMember }) (members.MemberStatus, error) {
	if in.Body.Replace {
		return s.cfg.Cluster.ReplaceMember(ctx, actor(ctx), in.Body.NodeID, in.Body.Address)
	}
	return s.cfg.Cluster.AddMember(ctx, actor(ctx), in.Body.NodeID, in.Body.Address)
}

type nodeID struct {
	ID string `path:"id"`
}

// done is the answer where there is nothing to show.
type done struct {
	Done bool `json:"done"`
}

func (s *Server) removeMember(ctx context.Context, in *nodeID) (done, error) {
	return done{true}, s.cfg.Cluster.RemoveMember(ctx, actor(ctx), in.ID)
}

func (s *Server) transfer(ctx context.Context, in *struct{ Body Transfer }) (Transfer, error) {
	leader, err := s.cfg.Cluster.TransferLeader(ctx, actor(ctx), in.Body.NodeID)
	return Transfer{NodeID: leader}, err
}

func (s *Server) registerSnapshot() {
	op := s.describe(operation{id: "download-snapshot", method: http.MethodGet, path: "/snapshot", role: authz.RoleBackup, access: reads,
		summary: "Download a snapshot of the state"})
	op.Responses["200"] = &huma.Response{Description: "a snapshot file, which checks itself when it is restored",
		Content: map[string]*huma.MediaType{"application/octet-stream": {Schema: &huma.Schema{Type: huma.TypeString, Format: "binary"}}}}
	huma.Register(s.api, op, func(ctx context.Context, _ *struct{}) (*huma.StreamResponse, error) {
		file, size, err := s.cfg.Snapshot(ctx)
		if err != nil {
			return nil, s.problem(operation{id: "download-snapshot"}, err)
		}
		return &huma.StreamResponse{Body: func(c huma.Context) {
			defer file.Close()
			_, w := humago.Unwrap(c)
			w.Header().Set("Content-Type", "application/octet-stream")
			w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
			_, err := io.Copy(patient{w, http.NewResponseController(w)}, file) // a reader that got less sees it by the length
			if err == nil && principal(ctx).Role == authz.RoleBackup {         // an admin's snapshot is no sign of a schedule
				s.backedUp.Store(s.cfg.Now().Unix())
			}
		}}, nil
	})
}

// patient gives a download time for as long as the reader takes something.
type patient struct {
	io.Writer
	control *http.ResponseController
}

func (p patient) Write(b []byte) (int, error) {
	_ = p.control.SetWriteDeadline(time.Now().Add(streamStall)) // each of this server's connections can
	return p.Writer.Write(b)
}
