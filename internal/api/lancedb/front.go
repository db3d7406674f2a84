package lancedb

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/api/bodies"
	"github.com/lancemaster/lancemaster/internal/api/inside"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

const (
	// patience is how long a call is held back: while there is no leader, or until an index is gone. The clients wait for
	// five minutes.
	patience = 4 * time.Minute
	// pause is between two looks at a job.
	pause = 100 * time.Millisecond
)

// front serves their routes, and passes all others on.
type front struct {
	own    http.Handler
	anyKey bool
	mux    *http.ServeMux
	bodies *bodies.Budget // not that of our own API, whose calls are made while a body is held here
}

// New puts the routes of LanceDB's clients in front of our own API. With anyKey a key that is no token of ours is as good
// as none, since their clients insist on one.
func New(own http.Handler, anyKey bool) http.Handler {
	f := &front{own: own, anyKey: anyKey, mux: http.NewServeMux(), bodies: bodies.NewBudget()}
	f.routes()
	return f
}

// ServeHTTP serves a request.
func (f *front) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if strings.HasPrefix(r.URL.Path, "/v1/") {
		f.mux.ServeHTTP(w, withSpaces(r))
		return
	}
	f.own.ServeHTTP(w, r)
}

// withSpaces reads a path as Lance's clients write it: + is a space, and %2B a plus.
func withSpaces(r *http.Request) *http.Request {
	raw := r.URL.EscapedPath()
	path, err := url.QueryUnescape(raw)
	if err != nil || !strings.Contains(raw, "+") {
		return r
	}
	r = r.Clone(r.Context())
	r.URL.Path, r.URL.RawPath = path, strings.ReplaceAll(raw, "+", "%20")
	return r
}

// call is a request of theirs that is being served.
type call struct {
	*front
	ctx      context.Context
	r        *http.Request
	database string // that the request names; may be empty
}

func (f *front) newCall(ctx context.Context, r *http.Request) *call {
	return &call{front: f, ctx: ctx, r: r, database: r.Header.Get("X-Lancedb-Database")}
}

// ask makes a call of our own API in the client's name.
func ask[T any](c *call, method, path string, query url.Values, body any) (T, error) {
	return inside.Call[T](c.ctx, inside.Caller{API: c.own, Request: c.r, Token: c.token()}, method, path, query, body)
}

// token is the client's key. Their clients insist on one, so any will do where nobody needs a token.
func (c *call) token() string {
	key := c.r.Header.Get("X-Api-Key")
	if key == "" {
		key = strings.TrimPrefix(c.r.Header.Get("Authorization"), "Bearer ")
	}
	certified := c.r.TLS != nil && len(c.r.TLS.PeerCertificates) > 0
	if (c.anyKey || certified) && !strings.HasPrefix(key, auth.TokenPrefix) {
		return ""
	}
	return key
}

// handle adds a route, with and without the slash at its end.
func (f *front) handle(method, path string, serve func(c *call, body []byte) (any, error), takes fields) {
	served := func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), patience)
		defer cancel()
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(patience + time.Minute)) // each of our servers' connections can
		claim := f.bodies.Claim()
		defer claim.Release()
		body, err := claim.Read(ctx, r.Body)
		c := f.newCall(ctx, r)
		var answer any
		if err != nil {
			err = api.Unread(err)
		} else if err = c.checkFields(takes, body); err == nil {
			answer, err = serve(c, body)
		}
		if err != nil {
			writeError(w, r, err)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Cache-Control", "no-store")
		_ = json.NewEncoder(w).Encode(answer) // the client may be gone
	}
	f.mux.HandleFunc(method+" "+path, served)
	f.mux.HandleFunc(method+" "+path+"/{$}", served)
}

// The numbers of errors, as the Lance Namespace protocol has them.
const (
	codeUnsupported   = 0
	codeNoNamespace   = 1
	codeNoTable       = 4
	codeNoIndex       = 6
	codeIndexExists   = 7
	codeNoTransaction = 10
	codeNoColumn      = 12
	codeInvalid       = 13
	codeConflict      = 14
	codePermission    = 15
	codeCredentials   = 16
	codeUnavailable   = 17
	codeInternal      = 18
	codeThrottled     = 21
)

// meanings are what their clients are told of our codes. The word is for the header; some words have exceptions of their own.
var meanings = map[refuse.Code]struct {
	code, status int
	word         string
}{
	refuse.CodeDatasetMissing:    {codeNoTable, http.StatusNotFound, "table_not_found"},
	refuse.CodeIndexMissing:      {codeNoIndex, http.StatusNotFound, "index_not_found"},
	refuse.CodeDatasetUnreadable: {codeUnavailable, http.StatusServiceUnavailable, "unavailable"},
	refuse.CodeNotFound:          {codeNoTransaction, http.StatusNotFound, "not_found"},
	refuse.CodeIndexExists:       {codeIndexExists, http.StatusConflict, "already_exists"},
	refuse.CodeColumn:            {codeNoColumn, http.StatusBadRequest, "invalid_input"},
	refuse.CodeInvalid:           {codeInvalid, http.StatusBadRequest, "invalid_input"},
	refuse.CodePermission:        {codePermission, http.StatusForbidden, "permission_denied"},
	refuse.CodeUnauthenticated:   {codeCredentials, http.StatusUnauthorized, "unauthenticated"},
	refuse.CodeUnavailable:       {codeUnavailable, http.StatusServiceUnavailable, "unavailable"},
	refuse.CodeNotLeader:         {codeUnavailable, http.StatusServiceUnavailable, "unavailable"},
	refuse.CodeInternal:          {codeInternal, http.StatusInternalServerError, "internal"},
	refuse.CodeOutcomeUnknown:    {codeInternal, http.StatusInternalServerError, "internal"},
	refuse.CodeQuotaTable:        {codeThrottled, http.StatusTooManyRequests, "throttled"},
	refuse.CodeQuotaCatalog:      {codeThrottled, http.StatusTooManyRequests, "throttled"},
	refuse.CodeQuotaGlobal:       {codeThrottled, http.StatusTooManyRequests, "throttled"},
}

// writeError answers with an error as their clients read it.
func writeError(w http.ResponseWriter, r *http.Request, err error) {
	p, ok := errors.AsType[*api.Problem](err)
	if !ok {
		p = &api.Problem{Code: refuse.CodeUnavailable, Detail: "no master answered in time", Step: remedy.Do("try again shortly")}
	}
	m, known := meanings[p.Code]
	if !known {
		m.code, m.status, m.word = codeConflict, http.StatusConflict, "conflict"
	}
	if p.Code == refuse.CodeIndexExists { // it speaks of flags of ours
		p.Step = remedy.Do("to rebuild it, call create_index with replace=True")
	}
	if p.Status == http.StatusNotAcceptable {
		m.code, m.status, m.word = codeUnsupported, p.Status, "unsupported"
	}
	if _, none := errors.AsType[noNamespaceError](err); none {
		p = &api.Problem{Detail: err.Error()}
		m.code, m.status, m.word = codeNoNamespace, http.StatusNotFound, "namespace_not_found"
		if ofLanceDB(r) || strings.HasPrefix(r.URL.Path, "/v1/jobs/") { // they would report a missing table or job
			m.status = http.StatusBadRequest
		}
	}
	if m.status == http.StatusConflict && ofLanceDB(r) { // they would repeat the call
		m.status = http.StatusBadRequest
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Lancedb-Error-Code", m.word)
	w.WriteHeader(m.status)
	_ = json.NewEncoder(w).Encode(map[string]any{"error": p.Error(), "code": m.code}) // the client may be gone
}

// ofLanceDB reports whether a call about tables is of LanceDB's own clients, which end it with a slash.
func ofLanceDB(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, "/") }

func invalid(format string, args ...any) *api.Problem {
	return &api.Problem{Status: http.StatusBadRequest, Code: refuse.CodeInvalid, Detail: fmt.Sprintf(format, args...)}
}
