package compat

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/apache/thrift/lib/go/thrift"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/inside"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
)

// Bounds of the admin service, as the first release had them. The API holds each request to its own.
const (
	adminMaxMessage = 4 << 20
	adminMaxItems   = 1024
	adminMaxConns   = 512
	adminTimeout    = 90 * time.Second // a wait takes up to a minute
	adminPatience   = 5 * time.Second  // for a leader, after which the client asks another master
)

// AdminConfig is what the admin service stands on.
type AdminConfig struct {
	API http.Handler
	// Keep stores the snapshot file that fetch writes.
	Keep       func(ctx context.Context, fetch func(io.Writer) error) (AdminSnapshot, error)
	Registerer prometheus.Registerer
	Logger     *slog.Logger
}

// Admin serves idl/admin.thrift by calls of the HTTP API within the process. So the API alone authenticates, checks roles
// and input, and forwards to the leader.
type Admin struct {
	*thriftnet.Server
	cfg       AdminConfig
	calls     *thriftnet.Calls
	snapshots adminSnapshots
}

// NewAdmin makes the service. Of listen it takes the address, the listener and TLS.
func NewAdmin(cfg AdminConfig, listen thriftnet.Config) (a *Admin, err error) {
	a = &Admin{cfg: cfg, calls: thriftnet.NewCalls(cfg.Registerer, "admin")}
	functions := adminProcessor{functions: map[string]thrift.TProcessorFunction{}}
	for name, signature := range adminContract().methods {
		functions.functions[name] = adminFunction{a, name, signature}
	}
	a.Server, err = thriftnet.New(thriftnet.Config{
		Name: "admin", Address: listen.Address, Listen: listen.Listen, TLS: listen.TLS, Processor: functions,
		MaxMessage: adminMaxMessage, MaxContainer: adminMaxItems, MaxConns: adminMaxConns, RequestTimeout: adminTimeout,
		Logger: cfg.Logger, Observe: a.calls.Observe,
	})
	if err != nil {
		return nil, err
	}
	return a, cfg.Registerer.Register(a.Collector())
}

// Stop stops the server and closes the open snapshots.
func (a *Admin) Stop(ctx context.Context) error {
	defer a.snapshots.closeAll()
	return a.Server.Stop(ctx)
}

// adminProcessor has what thriftnet needs of a processor.
type adminProcessor struct {
	thrift.TProcessor
	functions map[string]thrift.TProcessorFunction
}

func (p adminProcessor) ProcessorMap() map[string]thrift.TProcessorFunction { return p.functions }

// adminFunction serves one method.
type adminFunction struct {
	admin *Admin
	name  string
	idlMethod
}

// Process reads a request and answers it. It reports whether the connection can take another.
func (f adminFunction) Process(ctx context.Context, seq int32, in, out thrift.TProtocol) (bool, thrift.TException) {
	w := &idlWriter{ctx: context.WithoutCancel(ctx), out: out}
	arguments, unreadable := f.arguments.readStruct(ctx, in)
	if unreadable = errors.Join(unreadable, in.ReadMessageEnd(ctx)); unreadable != nil {
		w.did(out.WriteMessageBegin(ctx, f.name, thrift.EXCEPTION, seq),
			thrift.NewTApplicationException(thrift.PROTOCOL_ERROR, "the request cannot be read").Write(ctx, out), out.WriteMessageEnd(ctx), out.Flush(ctx))
		return false, thrift.WrapTException(unreadable)
	}
	began, code := time.Now(), "OK"
	c := f.admin.newCall(ctx, adminObject(arguments["request"]))
	answer, err := c.serve(f)
	result := idlField{idlType: f.result, label: "success", key: ".", required: true}
	if err != nil {
		answer = c.failure(f.name, err)
		result = idlField{idlType: adminContract().types["TAdminError"], id: 1, label: "error", key: ".", required: true}
		code = adminText(answer["code"])
	}
	f.admin.calls.Served(f.name, code, time.Since(began))
	w.did(out.WriteMessageBegin(w.ctx, f.name, thrift.REPLY, seq))
	w.writeStruct(&idlType{fields: []idlField{result}}, answer)
	if w.err != nil {
		f.admin.cfg.Logger.Error("an answer of the admin service cannot be written", "method", f.name, "error", w.err.Error())
		return false, thrift.WrapTException(w.err)
	}
	w.did(out.WriteMessageEnd(w.ctx), out.Flush(w.ctx))
	return w.err == nil, thrift.WrapTException(w.err)
}

// adminCall is one request under way.
type adminCall struct {
	context.Context
	admin   *Admin
	caller  inside.Caller
	stale   bool
	request adminDoc // without its context
}

func (a *Admin) newCall(ctx context.Context, request adminDoc) *adminCall {
	who := adminObject(request["ctx"])
	delete(request, "ctx")
	// With a server in the context, a forwarded answer that breaks off is noticed.
	ctx = context.WithValue(api.WithForwarded(ctx, a.calls.Forwarded), http.ServerContextKey, &http.Server{}) //nolint:gosec // it serves nothing
	// The API checks the host against pages of other sites, and no browser speaks Thrift.
	came := &http.Request{Host: "localhost", RemoteAddr: thriftnet.Peer(ctx), TLS: thriftnet.TLS(ctx), Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1}
	return &adminCall{
		Context: ctx, admin: a, stale: who["stale"] == true, request: request,
		caller: inside.Caller{API: a.cfg.API, Request: came, Token: adminText(who["token"]), Alias: adminText(who["client_name"]), Patience: adminPatience},
	}
}

func (c *adminCall) serve(f adminFunction) (adminDoc, error) {
	m := adminMethods[f.name]
	if err := c.check(m, f.arguments.fields[0].idlType); err != nil {
		if _, stranger := c.call("GET /node", nil); stranger != nil {
			return nil, stranger
		}
		return nil, err
	}
	if m.waits {
		defer c.endWithCaller()()
	}
	if m.serve != nil {
		return m.serve(c, m.route)
	}
	return c.call(m.route, c.request)
}

// check refuses what the API would not see, or would take for something else, and brings the request into the API's form.
func (c *adminCall) check(m adminMethod, request *idlType) error {
	if strings.ContainsFunc(c.caller.Token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		c.caller.Token = "malformed" // no header can carry it to the leader, and it is refused all the same
	}
	if c.stale && !strings.HasPrefix(m.route, http.MethodGet) {
		return adminInvalid("stale is only for reads, and this call makes a change")
	}
	for _, f := range request.fields {
		if v := c.request[f.key]; (v == nil || v == "") && slices.Contains(strings.Fields(m.needs), f.label) {
			return adminInvalid("%s is missing", f.label)
		}
	}
	if m.prepare == nil {
		return nil
	}
	return m.prepare(c.request)
}

func adminInvalid(format string, args ...any) error {
	return &api.Problem{Code: refuse.CodeInvalid, Detail: fmt.Sprintf(format, args...), Step: remedy.Do("correct the request and send it again")}
}

// endWithCaller has the call end when the client is gone or the server stops.
func (c *adminCall) endWithCaller() (end func()) {
	ctx, cancel := context.WithCancel(c.Context)
	c.Context = ctx
	go func() {
		defer cancel()
		select {
		case <-thriftnet.Draining(ctx):
		case <-thriftnet.Gone(ctx):
		case <-ctx.Done():
		}
	}()
	return cancel
}

// call makes a call of the API; see stream.
func (c *adminCall) call(route string, fields adminDoc) (answer adminDoc, err error) {
	var body bytes.Buffer
	if err := c.stream(c, route, fields, &body); err != nil {
		return nil, err
	}
	return adminParse(body.Bytes())
}

func adminParse(text []byte) (doc adminDoc, err error) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return doc, decoder.Decode(&doc)
}

// stream calls a route such as "PUT /catalogs/{name}?expected_revision". The fields that it does not name are the query
// of a GET, and the body of a change. A change that may have been made is never sent again.
func (c *adminCall) stream(ctx context.Context, route string, fields adminDoc, into io.Writer) error {
	method, pattern, _ := strings.Cut(route, " ")
	pattern, parameter, _ := strings.Cut(pattern, "?")
	target, query, rest := url.URL{}, url.Values{}, adminDoc{}
	maps.Copy(rest, fields)
	for part := range strings.SplitSeq(pattern[1:], "/") {
		if key := strings.Trim(part, "{}"); key != part {
			part = fmt.Sprint(rest[key])
			delete(rest, key)
		}
		target.Path += "/" + part
		target.RawPath += "/" + strings.ReplaceAll(url.PathEscape(part), ".", "%2E")
	}
	for key, v := range rest {
		if method == http.MethodGet || key == parameter {
			delete(rest, key)
			if text := adminParameter(v); text != "" {
				query.Set(key, text)
			}
		}
	}
	if c.stale && pattern != "/node" { // which is always the asked master's own
		query.Set("stale", "true")
	}
	target.RawQuery = query.Encode()
	var body any
	if method != http.MethodGet && method != http.MethodDelete {
		body = rest
	}
	err := c.caller.Stream(ctx, method, target, body, into)
	if p, ok := errors.AsType[*api.Problem](err); ok && method == http.MethodGet && (p.Code == refuse.CodeOutcomeUnknown || ctx.Err() != nil) {
		return errAdminCutOff
	}
	return err
}

var errAdminCutOff = &api.Problem{Code: refuse.CodeUnavailable, Detail: "the answer broke off: this master or the leader may be stopping", Step: remedy.Do("ask again")}

func adminParameter(v any) string {
	list, ok := v.([]any)
	if !ok {
		return fmt.Sprint(v)
	}
	var words []string
	for _, elem := range list {
		words = append(words, adminText(elem))
	}
	return strings.Join(words, ",")
}

// failure is the TAdminError of a call.
func (c *adminCall) failure(method string, err error) adminDoc {
	p, told := errors.AsType[*api.Problem](err)
	if r, refused := refuse.As(err); refused {
		p = &api.Problem{Code: r.Code, Detail: r.Message, Step: r.Step}
	} else if !told {
		c.admin.cfg.Logger.Error("an admin request failed", "method", method, "error", err.Error())
		p = &api.Problem{Code: refuse.CodeInternal, Detail: "this master failed to answer", Step: remedy.Do("its log says why; look for " + method)}
	}
	doc := adminDoc{"code": adminCode(p.Code.String()), "message": p.Detail}
	if p.Next != "" {
		doc["next"] = p.Next
	}
	if p.Holder != 0 {
		doc["holder_job_id"] = int64(p.Holder)
	}
	// These are extras: a refusal stands without them.
	c.caller.Patience = time.Nanosecond
	switch id := c.request["job_id"]; {
	case p.Code == refuse.CodeNotLeader:
		node, _ := c.call("GET /node", nil)
		doc["leader_address"] = node["leader_address"]
	case id != nil && slices.Contains([]refuse.Code{refuse.CodeRevisionMismatch, refuse.CodeWrongState, refuse.CodeTooEarly}, p.Code):
		if present, err := c.call("GET /jobs/{job_id}", adminDoc{"job_id": id}); err == nil {
			doc["present"] = present
		}
	}
	return doc
}

// adminCode is a code that the contract has. The later ones all refuse a request for what it asks.
func adminCode(name string) string {
	names := adminContract().types["TAdminErrorCode"]
	return cmp.Or(names.names[names.number(name)], refuse.CodeInvalid.String())
}
