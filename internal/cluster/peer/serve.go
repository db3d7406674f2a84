package peer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"strings"
	"time"
)

// open says whether a route is also for nodes that are no members: its path begins with /open/.
func open(route string) bool {
	_, path, _ := strings.Cut(route, "/")
	return strings.HasPrefix(path, "open/")
}

// route is the pattern of Config.Routes that a request belongs to, on either side; empty where there is none.
func (e *Endpoint) route(r *http.Request) string {
	_, pattern := e.cfg.Routes.Handler(r)
	return pattern
}

// callConn is a connection in the hands of net/http.
type callConn struct {
	net.Conn
	link  *link
	ended chan struct{} // of one in: closed when the server has done with it
}

// Write gives the other side a bounded time to take each piece, so that whole answers need no bound.
func (c *callConn) Write(data []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(pieceTimeout)); err != nil {
		return 0, err
	}
	return c.Conn.Write(data)
}

// Close closes the connection and forgets it.
func (c *callConn) Close() error {
	c.link.kill()
	return nil
}

// callListener passes connections whose handshake is done to the HTTP server.
type callListener struct {
	e     *Endpoint
	conns chan *callConn
}

// Accept waits for a connection, until the endpoint closes.
func (l callListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.e.stopping:
		return nil, net.ErrClosed
	}
}

// Close does nothing: the endpoint's Close ends Accept.
func (callListener) Close() error { return nil }

// Addr returns the advertised address.
func (l callListener) Addr() net.Addr { return l.e.advertise }

// serve has the HTTP server use a connection, and returns when it has ended.
func (l callListener) serve(link *link) {
	conn := &callConn{Conn: link.conn, link: link, ended: make(chan struct{})}
	select {
	case l.conns <- conn:
		<-conn.ended
	case <-l.e.stopping:
		link.kill()
	}
}

// newServer makes the serving side. What may be long has no time limit: it must only keep moving.
func newServer(e *Endpoint) *http.Server {
	return &http.Server{
		Handler:     http.HandlerFunc(e.answer),
		BaseContext: func(net.Listener) context.Context { return e.base },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			if conn, ok := c.(*callConn); ok {
				ctx = With(ctx, conn.link.peer())
			}
			return ctx
		},
		ConnState: func(c net.Conn, state http.ConnState) {
			conn, ok := c.(*callConn)
			if !ok {
				return
			}
			conn.link.setBusy(state == http.StateActive)
			if state == http.StateClosed || state == http.StateHijacked {
				close(conn.ended)
			}
		},
		ReadHeaderTimeout: serverIdle,
		IdleTimeout:       serverIdle,
		MaxHeaderBytes:    maxHeader,
		ErrorLog:          slog.NewLogLogger(e.cfg.Logger.Handler(), slog.LevelDebug),
	}
}

type identityKey struct{}

// With returns a context that says who asks.
func With(ctx context.Context, from Identity) context.Context {
	return context.WithValue(ctx, identityKey{}, from)
}

// From returns who asks, in a handler of Config.Routes.
func From(ctx context.Context) (Identity, bool) {
	from, ok := ctx.Value(identityKey{}).(Identity)
	return from, ok
}

// answer serves a request of another master, if it may ask this.
func (e *Endpoint) answer(w http.ResponseWriter, r *http.Request) {
	route := e.route(r)
	from, _ := From(r.Context())
	noted := &noted{ResponseWriter: w}
	defer func() {
		p := recover()
		e.metrics.called(route, "in", e.served(route, from, noted, p))
		if p != nil {
			panic(http.ErrAbortHandler) // the caller sees the connection end: something may have been done
		}
	}()
	member, refusal := e.judge(KindCall, from)
	if r.ContentLength != 0 {
		body := &movingBody{ReadCloser: r.Body, control: http.NewResponseController(w), stall: pieceTimeout}
		if !member {
			body.stall = e.cfg.StallTimeout
		}
		body.extend() // the server itself reads what is left unread
		r.Body = body
	}
	switch {
	case refusal != nil:
	case route == "":
		refusal = refuse(CodeUnknownMethod, "node %s has no route %s %.128q; upgrade it", e.cfg.Self().NodeID, r.Method, r.URL.Path)
	case !member && !open(route):
		refusal = refuse(CodeMembersOnly, "%s of node %s is for members of its cluster, and node %s is none as it knows", route, e.cfg.Self().NodeID, from.NodeID)
	}
	if refusal != nil {
		Refuse(noted, refusal)
		return
	}
	if !member {
		r.Body = http.MaxBytesReader(w, r.Body, maxUntrustedRequest)
	}
	e.cfg.Routes.ServeHTTP(noted, r)
}

// served classes how a request went, for a metric's label, and logs a panic.
func (e *Endpoint) served(route string, from Identity, w *noted, panicked any) string {
	switch {
	case panicked == http.ErrAbortHandler: //nolint:errorlint // it is thrown as it is
		return "unanswered"
	case panicked != nil:
		// Its type and place and never its value, which may hold what the request held.
		e.cfg.Logger.Error("the handler of a call between masters panicked", "method", route, "node", from.NodeID, "panic", fmt.Sprintf("%T", panicked), "stack", string(debug.Stack()))
		return "panic"
	}
	if refusal := refusalIn(w.Header()); refusal != nil {
		e.metrics.refused(refusal)
		return "refused"
	}
	if w.failed {
		return "error"
	}
	return "ok"
}

// noted notes whether an answer is an error.
type noted struct {
	http.ResponseWriter
	failed bool
}

// WriteHeader notes the status.
func (n *noted) WriteHeader(status int) {
	n.failed = status >= http.StatusBadRequest
	n.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (n *noted) Unwrap() http.ResponseWriter { return n.ResponseWriter }

// movingBody is a request's body, which may be long but must not stop arriving.
type movingBody struct {
	io.ReadCloser
	control *http.ResponseController
	stall   time.Duration
}

// extend gives the next piece its time. A connection on which that fails has ended.
func (b *movingBody) extend() { _ = b.control.SetReadDeadline(time.Now().Add(b.stall)) }

// Read reads. After the end nothing is waited for, and the server must be free to see the caller go.
func (b *movingBody) Read(into []byte) (int, error) {
	b.extend()
	n, err := b.ReadCloser.Read(into)
	if errors.Is(err, io.EOF) {
		_ = b.control.SetReadDeadline(time.Time{})
	}
	return n, err
}

// Refuse answers that nothing was done, and why.
func Refuse(w http.ResponseWriter, refusal *Refusal) {
	sent := &Refusal{Code: refusal.Code, Message: shorten(refusal.Cause())}
	text, _ := json.Marshal(sent.Then(refusal.Step)) // only texts
	w.Header().Set(refusalHeader, string(text))
	w.WriteHeader(http.StatusForbidden)
}

// shorten cuts a text to a bound.
func shorten(text string) string {
	if len(text) > maxErrorText {
		return text[:maxErrorText]
	}
	return text
}

// Handle has a function answer a route, JSON in and out, within a time. An error of it reaches Ask as a *RemoteError,
// a *Refusal as itself: then it must have done nothing.
func Handle[In, Out any](routes *http.ServeMux, pattern string, limit time.Duration, do func(ctx context.Context, from Identity, in In) (Out, error)) {
	routes.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		var in In
		if r.Method != http.MethodGet {
			if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxMessage)).Decode(&in); err != nil {
				http.Error(w, "the request cannot be read: "+err.Error(), http.StatusBadRequest)
				return
			}
		}
		ctx, cancel := context.WithTimeout(r.Context(), limit)
		defer cancel()
		from, _ := From(ctx)
		out, err := do(ctx, from, in)
		var text []byte
		if err == nil {
			text, err = json.Marshal(out)
		}
		if refusal, ok := errors.AsType[*Refusal](err); ok {
			Refuse(w, refusal)
			return
		}
		if err != nil {
			http.Error(w, shorten(err.Error()), http.StatusInternalServerError)
			return
		}
		_, _ = w.Write(text) // the caller may be gone; nothing to do about it
	})
}
