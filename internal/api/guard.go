package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/http/httputil"
	"net/url"
	"reflect"
	"runtime/debug"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/cluster/peer"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/value"
)

// access says what a call does with the journal.
type access int

const (
	local  access = iota // answers from this master alone
	reads                // wants a state that shows all that was acknowledged before the call
	writes               // proposes, or moves the leadership
)

// operation is a call as it is registered.
type operation struct {
	id      string // names it in the document and the log: cancel-job
	method  string
	path    string // below Prefix
	summary string // begins with a verb
	role    authz.Role
	access  access
	lost    remedy.Step // what to do when nobody knows whether a change was made
	// handsOver says that the leader may give up its leadership for the call, and then goes on with it.
	handsOver bool
	// pushed says that services of others call it, with headers and forms of their own: see asPushed.
	pushed bool
	// scoped says that the handler keeps to the caller's tables. Any other call refuses a token that is limited to some.
	scoped bool
	// walks says that a small request can make it hold all tables of a catalog in memory. Such calls take turns.
	walks bool
}

// maxWalks is how many calls may walk at once.
const maxWalks = 8

// output is how the library wants an answer.
type output[O any] struct{ Body O }

// register adds a call. The handler's error is a *Problem, a *refuse.Refusal, or anything else. Of any other error the
// caller learns only what it means for the change.
func register[I, O any](s *Server, op operation, handler func(ctx context.Context, in *I) (O, error)) {
	described := s.describe(op)
	described.Middlewares = append(described.Middlewares, s.boundBody, anySpelling[I])
	huma.Register(s.api, described, func(ctx context.Context, in *I) (_ *output[O], err error) {
		defer func() {
			if p := recover(); p != nil { // never its value, which may hold what the request held
				err = s.problem(op, fmt.Errorf("a panic with %T: %s", p, debug.Stack()))
			}
		}()
		if op.walks {
			if err := s.walking.Acquire(ctx, 1); err != nil {
				return nil, s.failed(op, err)
			}
			defer s.walking.Release(1)
		}
		var out O
		if err = respell(in); err == nil {
			out, err = handler(ctx, in)
		}
		if err != nil {
			return nil, s.failed(op, err)
		}
		s.calls.WithLabelValues(op.id, "ok").Inc()
		return &output[O]{out}, nil
	})
}

func (s *Server) describe(op operation) huma.Operation {
	var parameters []*huma.Param
	if op.access == reads {
		parameters = append(parameters, &huma.Param{
			Name: "stale", In: "query", Schema: &huma.Schema{Type: huma.TypeBoolean},
			Description: "answer from what the master that is asked has, which may be behind",
		})
	}
	middlewares := huma.Middlewares{s.guard(op)}
	if op.pushed {
		middlewares = huma.Middlewares{asPushed, s.guard(op)}
	}
	limit := ""
	if !op.scoped && authz.RoleSubmit.Includes(op.role) {
		limit = " for all tables"
	}
	return huma.Operation{
		Parameters: parameters, SkipValidateBody: op.pushed,
		OperationID: op.id, Method: op.method, Path: Prefix + op.path, Summary: op.summary, MaxBodyBytes: MaxBody,
		Description: "Needs the role " + op.role.String() + limit + ".", Middlewares: middlewares,
		Responses: map[string]*huma.Response{"default": {
			Description: "a problem", Content: map[string]*huma.MediaType{"application/problem+json": {
				Schema: s.api.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[Problem](), true, ""),
			}},
		}},
	}
}

// leaderWait is how long a call waits for a leader.
const leaderWait = 5 * time.Second

type (
	passedOnKey struct{}
	staleKey    struct{}
)

// callerHeader names the caller that another master has let in by a certificate.
const callerHeader = "Lancemaster-Caller"

// header is what the commands of a call carry.
func (s *Server) header(ctx context.Context) job.Header {
	return job.Header{At: times.Millis(s.cfg.Now().UnixMilli()), Actor: actor(ctx)}
}

// guard lets a call pass to its handler here, or has the leader serve it.
func (s *Server) guard(op operation) func(huma.Context, func(huma.Context)) {
	return func(c huma.Context, next func(huma.Context)) {
		r, w := humago.Unwrap(c)
		if _, err := url.ParseQuery(r.URL.RawQuery); err != nil {
			writeProblem(w, problem(refuse.CodeInvalid, "the query cannot be read: "+err.Error(), "correct the request and send it again"))
			return
		}
		stale := op.access == reads && takeStale(r)
		if stale {
			c = huma.WithValue(c, staleKey{}, true)
		}
		here := func() {
			who, err := s.authenticateSoon(r, op)
			if err == nil && op.access == reads && !stale {
				err = s.barrier(r.Context())
			}
			if err != nil {
				writeProblem(w, s.failed(op, err))
				return
			}
			next(huma.WithValue(c, callerKey{}, who))
		}
		if op.access == local || stale {
			here()
			return
		}
		wait, cancel := context.WithTimeout(r.Context(), leaderWait)
		defer cancel()
		leader, err := s.cfg.Leadership.WaitLeader(wait)
		switch {
		case err != nil:
			writeProblem(w, s.leaderless())
		case leader == "":
			here()
		case r.Context().Value(passedOnKey{}) != nil:
			writeProblem(w, problem(refuse.CodeNotLeader, "this master does not lead, "+leader+" does; nothing was changed", "try again"))
		default:
			s.passOn(w, r, op, leader)
		}
	}
}

// takeStale says whether the caller wants the answer of the very master that it asks. The parameter is no handler's.
func takeStale(r *http.Request) bool {
	query := r.URL.Query()
	stale, _ := value.Bool(query.Get("stale")) // else the leader answers
	query.Del("stale")
	r.URL.RawQuery = query.Encode()
	return stale
}

// authenticate finds out who calls, and whether they may.
func (s *Server) authenticate(r *http.Request, op operation) (auth.Principal, error) {
	var who auth.Principal
	if said := r.Header.Get(callerHeader); said != "" {
		if err := json.Unmarshal([]byte(said), &who); err != nil {
			return who, err
		}
	} else {
		var err error
		if who, err = s.cfg.Auth.Authenticate(r); err != nil {
			return who, err
		}
	}
	return who, op.permits(who)
}

// newToken is how long a token that was just made may take to reach a follower.
const newToken = time.Second

// authenticateSoon is authenticate, but for a token that may still be on its way to this master.
func (s *Server) authenticateSoon(r *http.Request, op operation) (auth.Principal, error) {
	ctx, cancel := context.WithTimeout(r.Context(), newToken)
	defer cancel()
	for {
		changed := s.cfg.State.AppliedChanged() // before the look, or a change in between goes unseen
		who, err := s.authenticate(r, op)
		if !refuse.Is(err, refuse.CodeUnauthenticated) || r.Header.Get("Authorization") == "" {
			return who, err
		}
		if node := s.cfg.Node(); node.LeaderID == node.NodeID {
			return who, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return who, err
		}
	}
}

// errBarrier marks errors after which nothing can have been changed.
var errBarrier = errors.New("the state could not be made current")

func (s *Server) barrier(ctx context.Context) error {
	if err := s.cfg.Leadership.ReadBarrier(ctx); err != nil {
		return fmt.Errorf("%w: %w", errBarrier, err)
	}
	return nil
}

// leaderless is the answer of a master that knows no leader in time.
func (s *Server) leaderless() *Problem {
	return refused(refuse.New(refuse.CodeNotLeader, cmp.Or(s.cfg.Node().NotReady, "the leader is changing"),
		remedy.Run("ask another master, or try again shortly; what this one knows", remedy.Lancemaster("cluster", "status", "--stale"))))
}

// WaitingHost is the Host of calls to the leader that wait for a change. The route for it has connections of its own, so
// that they hold up no short calls.
const WaitingHost = "waiting"

// passOn has the leader serve a call. A token is the leader's to judge; who shows a certificate is judged here, where the
// connection is.
func (s *Server) passOn(w http.ResponseWriter, r *http.Request, op operation, leader string) {
	if r.Header.Get("Authorization") == "" {
		who, err := s.authenticate(r, op)
		if err != nil {
			writeProblem(w, s.failed(op, err))
			return
		}
		said, err := json.Marshal(who)
		if err != nil {
			writeProblem(w, s.problem(op, err))
			return
		}
		r.Header.Set(callerHeader, string(said))
	}
	// A caller that sends slowly must not keep one of the few connections to the leader.
	claim := s.bodies.Claim()
	defer claim.Release()
	body, err := claim.Receive(r.Body)
	if err != nil {
		writeProblem(w, Unread(err))
		return
	}
	r.Body, r.ContentLength, r.TransferEncoding = io.NopCloser(bytes.NewReader(body)), int64(len(body)), nil
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	go s.watchLeader(ctx, cancel, op, leader)
	late := time.AfterFunc(time.Hour, cancel) // others may have all connections to the leader
	defer late.Stop()
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { late.Reset(leaderWait) }, GotConn: func(httptrace.GotConnInfo) { late.Stop() },
	})
	proxy := httputil.ReverseProxy{
		Rewrite: func(p *httputil.ProxyRequest) {
			p.SetURL(&url.URL{Scheme: "http", Host: leader})
			if p.In.URL.Query().Has("wait") {
				p.Out.Host = WaitingHost
			}
		},
		Transport:     s.cfg.Leader,
		FlushInterval: -1, // events
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			writeProblem(w, s.unanswered(op, leader, err))
		},
	}
	proxy.ServeHTTP(lasting{w}, r.WithContext(ctx))
}

// lasting is an answer that may take as long as its reader takes something.
type lasting struct{ http.ResponseWriter }

// Unwrap is for http.ResponseController.
func (l lasting) Unwrap() http.ResponseWriter { return l.ResponseWriter }

func (l lasting) Write(b []byte) (int, error) {
	return patient{l.ResponseWriter, http.NewResponseController(l.ResponseWriter)}.Write(b)
}

// overtaken is how long a former leader has for calls that it serves still. It has longer for one that made it hand over.
const overtaken, handedOver = 2 * time.Second, 15 * time.Second

// watchLeader gives a call up when another master leads: the former leader may hang.
func (s *Server) watchLeader(ctx context.Context, giveUp func(), op operation, leader string) {
	grace := overtaken
	if op.handsOver {
		grace = handedOver
	}
	tick := time.NewTicker(grace)
	defer tick.Stop()
	strikes := 0
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if now := s.cfg.Node().LeaderID; now == "" || now == leader {
			strikes = 0
		} else if strikes++; strikes > 1 {
			giveUp()
			return
		}
	}
}

// wasNotSent reports whether a call that the leader did not answer cannot have reached it.
func wasNotSent(err error) bool {
	_, refused := errors.AsType[*peer.Refusal](err)
	lost, _ := errors.AsType[*peer.CallError](err)
	return refused || lost != nil && !lost.Sent
}

// unanswered is the answer to a call that the leader did not answer.
func (s *Server) unanswered(op operation, leader string, err error) *Problem {
	s.cfg.Logger.Warn("the leader did not answer a forwarded call", "operation", op.id, "leader", leader, "error", err.Error())
	if op.access != writes || wasNotSent(err) {
		return problem(refuse.CodeUnavailable, "the leader, "+leader+", could not be reached; nothing was changed", "try again shortly")
	}
	return refused(refuse.New(refuse.CodeOutcomeUnknown, "it is not known whether this was done: the answer of the leader, "+leader+", was lost", op.lost))
}

// failed counts a call that ends here with an error, and returns its problem.
func (s *Server) failed(op operation, err error) *Problem {
	p := s.problem(op, err)
	s.calls.WithLabelValues(op.id, p.Code.String()).Inc()
	s.noteRefusal(op, p)
	return p
}

// problem is what the caller is told of an error. The log has the rest.
func (s *Server) problem(op operation, err error) *Problem {
	if told, ok := errors.AsType[*Problem](err); ok {
		return told
	}
	if refusal, ok := refuse.As(err); ok {
		p := refused(refusal)
		p.basic = op.pushed
		return p
	}
	if !errors.Is(err, context.Canceled) { // else the caller has hung up
		s.cfg.Logger.Error("a call failed", "operation", op.id, "error", err.Error())
	}
	switch {
	case errors.Is(err, job.ErrNotAppended), errors.Is(err, errBarrier):
		return problem(refuse.CodeUnavailable, "the cluster cannot serve this now; nothing was changed", "try again shortly")
	case op.access == writes:
		return refused(refuse.New(refuse.CodeOutcomeUnknown, "it is not known whether this was done: the journal did not answer", op.lost))
	}
	return problem(refuse.CodeInternal, "this master failed to answer", "its log says why; look for "+op.id)
}

func writeProblem(w http.ResponseWriter, p *Problem) {
	w.Header().Set("Content-Type", p.ContentType(""))
	if p.Status == http.StatusUnauthorized {
		if p.basic { // SNS sends its password only after this challenge
			w.Header().Add("WWW-Authenticate", `Basic realm="lancemaster"`)
		}
		w.Header().Add("WWW-Authenticate", "Bearer")
		w.Header().Set("Connection", "close") // it need not be kept for a body that nobody reads
	}
	w.WriteHeader(p.Status)
	_ = json.NewEncoder(w).Encode(p) // the client may be gone
}
