package rpc

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/expiry"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
)

// Bounds on what a backend's answer may hold.
const (
	maxReply        = 256 << 10 // bytes
	maxReplyItems   = 64        // elements of a list in it
	maxReplyTexts   = 16        // messages kept
	maxReplyVersion = 256
)

// defaultConnectTimeout bounds a dial whose context has no earlier deadline.
const defaultConnectTimeout = 10 * time.Second

// BackendClientConfig says how backends are spoken to.
type BackendClientConfig struct {
	Protocol thriftnet.Protocol // default binary
	Framed   bool
	TLS      func() *tls.Config                                                   // of the next dial; nil: plain TCP
	Dial     func(ctx context.Context, network, address string) (net.Conn, error) // default: TCP
	Timeout  time.Duration                                                        // of a call whose context has no deadline; default 60 s
}

// BackendClient dispatches invocations to backends and asks for their heartbeats. Each dispatch and
// each heartbeat has a connection of its own. It is safe for concurrent use.
type BackendClient struct {
	cfg thriftnet.ClientConfig
	tls func() *tls.Config
}

// NewBackendClient makes a client.
func NewBackendClient(cfg BackendClientConfig) *BackendClient {
	return &BackendClient{tls: cfg.TLS, cfg: thriftnet.ClientConfig{
		Protocol: cfg.Protocol, Framed: cfg.Framed, Timeout: cfg.Timeout, Dial: cfg.Dial,
		MaxMessage: maxReply, MaxContainer: maxReplyItems,
	}}
}

// BackendConn is one fresh connection for one dispatch.
type BackendConn struct{ client *thriftnet.Client }

// Dial connects to a backend's service port, TLS handshake included. When it fails, nothing has been
// sent.
func (b *BackendClient) Dial(ctx context.Context, at job.Address) (*BackendConn, error) {
	c, err := b.dial(ctx, at.Host, at.BePort)
	if err != nil {
		return nil, err
	}
	return &BackendConn{client: c}, nil
}

func (b *BackendClient) dial(ctx context.Context, host string, port int32) (*thriftnet.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, defaultConnectTimeout)
	defer cancel()
	cfg := b.cfg
	if b.tls != nil {
		cfg.TLS = b.tls()
	}
	c, err := thriftnet.Dial(ctx, net.JoinHostPort(host, strconv.Itoa(int(port))), cfg)
	if err != nil && cfg.TLS != nil {
		return nil, noTLS(err)
	}
	return c, err
}

// noTLS says of a TLS handshake that was answered with something else, or with nothing, what that means.
func noTLS(err error) error {
	var record tls.RecordHeaderError
	switch {
	case errors.As(err, &record):
		return fmt.Errorf("no TLS is spoken there, and backend.tls asks for it: %w", err)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET):
		return fmt.Errorf("the backend closed the connection on TLS, which backend.tls asks for and it does not speak, most likely: %w", err)
	}
	return err
}

// Submit sends the invocation and returns the backend's complete answer, whatever its status number. An error that
// wraps backendapi.ErrUnknownMethod is a complete refusal. After any other error the outcome is unknown: the backend may have
// accepted the job.
func (c *BackendConn) Submit(ctx context.Context, inv *backendapi.Invocation) (backendapi.Reply, error) {
	clean := withoutEchoes(append(slices.Collect(maps.Values(inv.StorageOptions)), inv.Secret, string(inv.Where))...)
	status, err := backend.NewBackendServiceClient(c.client).SubmitLanceIndexJob(ctx, dispatchOf(inv))
	if err != nil {
		return backendapi.Reply{}, callError("submit_lance_index_job", err, clean)
	}
	return replyOf(status, clean), nil
}

// RemoteAddr returns the address connected to, resolved.
func (c *BackendConn) RemoteAddr() string { return c.client.RemoteAddr() }

// Close closes the connection.
func (c *BackendConn) Close() error { return c.client.Close() }

// Size returns the invocation's size in the compact protocol. The bound on dispatches is measured so, whatever protocol
// is spoken.
func (b *BackendClient) Size(inv *backendapi.Invocation) (int, error) {
	counter := thrift.NewTMemoryBufferLen(4 << 10)
	p := thrift.NewTCompactProtocolConf(counter, &thrift.TConfiguration{})
	if err := dispatchOf(inv).Write(context.Background(), p); err != nil {
		return 0, fmt.Errorf("cannot serialize the dispatch of job %d: %w", inv.Record.ID, err)
	}
	return counter.Len(), nil
}

// Heartbeat asks the process at an address for a sign of life.
func (b *BackendClient) Heartbeat(ctx context.Context, at job.Address, req backendapi.HeartbeatRequest) (backendapi.HeartbeatReply, error) {
	c, err := b.dial(ctx, at.Host, at.HeartbeatPort)
	if err != nil {
		return backendapi.HeartbeatReply{}, fmt.Errorf("cannot connect: %w", err)
	}
	defer c.Close()
	clean := withoutEchoes(req.Token)
	result, err := backend.NewHeartbeatServiceClient(c).Heartbeat(ctx, masterInfoOf(req))
	if err != nil {
		return backendapi.HeartbeatReply{}, callError("heartbeat", err, clean)
	}
	if result.Status == nil || result.BackendInfo == nil {
		return backendapi.HeartbeatReply{}, errors.New("heartbeat: the answer has no status or no backend info")
	}
	status := replyOf(result.Status, clean)
	info := result.BackendInfo
	return backendapi.HeartbeatReply{
		Status: status.Status, Messages: status.Messages, ProcessEpoch: info.GetBeStartTime(),
		RemoteAddr: c.RemoteAddr(), BePort: info.BePort, Version: cleanText(info.GetVersion(), maxReplyVersion),
		Certificate: expiry.OfChains(c.PeerChains()...), Worker: workerOf(info),
	}, nil
}

// workerOf reads what only workers say; nil for other backends.
func workerOf(info *backend.TBackendInfo) *backendapi.WorkerInfo {
	if info.Slots == nil {
		return nil
	}
	w := &backendapi.WorkerInfo{
		Slots: info.GetSlots(), ShortSlots: info.GetShortSlots(), Engine: cleanText(info.GetEngine(), maxReplyVersion),
		JobMemory: info.GetJobMemoryBytes(), LocalFiles: info.GetLocalFiles(), Protocol: info.GetProtocol(), Jobs: []backendapi.Progress{},
	}
	for _, t := range info.IndexTypes {
		w.IndexTypes = append(w.IndexTypes, indextype.Type(cleanText(t, maxReplyVersion)))
	}
	for _, m := range info.Mutations {
		w.Mutations = append(w.Mutations, cleanText(m, maxReplyVersion))
	}
	for _, p := range info.Jobs {
		w.Jobs = append(w.Jobs, backendapi.Progress{
			InvocationID: p.InvocationID, Stage: cleanText(p.Stage, maxReplyVersion), Done: p.GetDone(), Total: p.GetTotal(),
			Unit: cleanText(p.GetUnit(), maxReplyVersion), Memory: p.GetMemoryBytes(), Left: times.Duration(time.Duration(max(p.GetLeftMs(), 0)) * time.Millisecond),
		})
	}
	return w
}

// callError says what kind of failure a call ended with. Transport errors come first: the library
// wraps them in protocol errors. clean makes the peer's text fit to be kept.
func callError(method string, err error, clean func(string) string) error {
	var application thrift.TApplicationException
	var transport thrift.TTransportException
	var protocol thrift.TProtocolException
	switch {
	case errors.As(err, &application):
		if application.TypeId() == thrift.UNKNOWN_METHOD {
			return fmt.Errorf("%s: %w", method, backendapi.ErrUnknownMethod)
		}
		text := clean(application.Error())
		return fmt.Errorf("%s: the peer answered with an exception of type %d: %s", method, application.TypeId(), text)
	case errors.As(err, &transport):
		return fmt.Errorf("%s: the connection failed: %w", method, err)
	case errors.As(err, &protocol):
		return fmt.Errorf("%s: the answer cannot be read: %w", method, err)
	default:
		return fmt.Errorf("%s: %w", method, err)
	}
}

func replyOf(s *shared.TStatus, clean func(string) string) backendapi.Reply {
	r := backendapi.Reply{Status: int32(s.StatusCode)} //nolint:gosec // read from the wire as an i32
	for _, text := range s.ErrorMsgs {
		if len(r.Messages) == maxReplyTexts {
			break
		}
		r.Messages = append(r.Messages, clean(text))
	}
	return r
}

// addGuards tells a worker what it must leave alone.
func addGuards(d *backend.TLanceIndexJobDispatch, inv *backendapi.Invocation) {
	if inv.Record.NeedsPermits() || inv.AsksForPermits {
		d.NeedsPermits = new(true)
	}
	d.KeepVersions = inv.Spared.Versions
	if spared := inv.Spared; spared.From > 0 {
		d.KeepFromVersion = &spared.From
		d.AdmittedDatasetVersion = slices.Min(append([]int64{spared.From}, spared.Versions...))
	}
	if from := inv.Spared.HandlesFrom; from > 0 {
		d.HandlesFromVersion = &from
	}
	spec := &inv.Record.Spec
	if spec.OldestReader != 0 {
		d.OldestReader, d.UnreadableIndexTypes = new(spec.OldestReader.Number()+".0"), spec.UnreadableTypes(inv.Record.Snapshot)
	}
	if spec.OldestReader != 0 && spec.ByName() {
		d.ByName = new(true)
	}
	if spec.OldestReader != 0 && inv.AcceptsClientBugs {
		d.AcceptsClientBugs = new(true)
	}
	if spec.KeepSince != 0 {
		d.KeepSinceMs = new(int64(spec.KeepSince))
	}
	if spec.NeedsOldTextFormat() {
		d.TextFormatVersion = new(int32(1))
	}
}

// addCleanup tells a worker what a job that frees space may remove and use.
func addCleanup(d *backend.TLanceIndexJobDispatch, inv *backendapi.Invocation) {
	spec := &inv.Record.Spec
	if spec.OlderThan > 0 || spec.Mutation == mutation.Cleanup || spec.Reclaim && spec.Mutation.ChoosesRows() {
		d.OlderThanMs = new(time.Duration(spec.OlderThan).Milliseconds())
	}
	if inv.Spared.Recheck {
		d.RechecksClones = new(true)
	}
	if spec.Step == job.StepFiles {
		d.FilesOnly = new(true)
	}
	if spec.Reclaim {
		d.Reclaim = new(true)
	}
	if spared := inv.Spared; spec.Erases() {
		d.ErasureJSON = encoded(job.Erasure{
			Clones: spared.Clones, HandlesFrom: spared.HandlesFrom, Busy: spared.Busy,
			WithinMs: time.Duration(spared.EraseWithin).Milliseconds(), SinceMs: int64(spared.ErasingSince),
		})
	}
	if spec.OrphanAge > 0 && !inv.Spared.Busy {
		d.OrphanAgeMs = new(time.Duration(spec.OrphanAge).Milliseconds())
	}
}

// addRoutine tells a worker how much of a rule's job pays.
func addRoutine(d *backend.TLanceIndexJobDispatch, spec *job.Spec) {
	if spec.Origin.Rule == "" {
		return
	}
	switch routine := spec.Routine; spec.Mutation {
	case mutation.Optimize, mutation.Compact:
		d.MergeFloorBytes = &routine.MergeFloor
		d.MergeRoomBytes = &routine.MergeRoom
		d.MergeOnly = &routine.MergeOnly
		if routine.AllWorn {
			d.AllWorn = new(true)
		}
	case mutation.Check:
		d.Routine, d.MinRecall = new(true), &routine.Target
	default:
	}
}

// addGoal tells a worker what the index has to achieve, and with which queries.
func addGoal(d *backend.TLanceIndexJobDispatch, spec *job.Spec) {
	if goal := spec.Goal; !goal.IsZero() && spec.Mutation.Builds() {
		d.Choose, d.MinRecall, d.MaxIndexBytes, d.NoWorse = &goal.Choose, &goal.Recall, &goal.MaxSize, &goal.NoWorse
	}
	if spec.Goal.MaxShare != 0 {
		d.MaxIndexShare = new(spec.Goal.MaxShare)
	}
	if spec.Goal.KnowsReaders {
		d.KnowsReaders = new(true)
	}
	d.FilterColumns = spec.Goal.Filters
	d.Limits = spec.Goal.Limits
	if spec.Goal.ExactDistances {
		d.ExactDistances = new(true)
	}
	if spec.Goal.FilteredPercent != 0 {
		d.FilteredPercent = new(spec.Goal.FilteredPercent)
	}
	if spec.Goal.SkipGraphs {
		d.SkipGraphs = new(true)
	}
	if spec.Goal.Unfiltered != "" {
		d.Unfiltered = new(string(spec.Goal.Unfiltered))
	}
	if spec.MetricSource.IsSent(spec.Properties()[indextype.Metric]) {
		d.MetricIsSent = new(true)
	}
	if spec.MetricSource == indextype.MetricOfRequest || spec.MetricSource == indextype.MetricOfRule {
		d.MetricIsNamed = new(true)
	}
	if spec.Goal.Calls != nil {
		d.CallsJSON = encoded(spec.Goal.Calls)
	}
	if spec.GuardsKeys {
		d.GuardsKeys = new(true)
	}
	if spec.Queries != "" {
		d.Queries = &spec.Queries
	}
}

// addArguments tells a worker what to verify, repair, undo or pin.
func addArguments(d *backend.TLanceIndexJobDispatch, spec *job.Spec) {
	switch spec.Mutation {
	case mutation.Verify, mutation.Repair:
		d.IntegrityJSON = encoded(spec.Integrity)
	case mutation.Undo:
		d.UndoesJSON = encoded(spec.Undoes)
	case mutation.Pin, mutation.Unpin:
		d.PinJSON = encoded(spec.Pin)
	default:
	}
}

func encoded(v any) *string {
	text, _ := json.Marshal(v) //nolint:errchkjson // admission has checked its numbers
	return new(string(text))
}

func dispatchOf(inv *backendapi.Invocation) *backend.TLanceIndexJobDispatch {
	rec := inv.Record
	d := &backend.TLanceIndexJobDispatch{
		JobID:                  int64(rec.ID),
		DispatchRevision:       int64(inv.DispatchRevision),
		InvocationID:           inv.InvocationID,
		BeProcessEpoch:         inv.ProcessEpoch,
		DeadlineMs:             int64(inv.DeadlineAt),
		MutationType:           shared.TLanceIndexMutationType(rec.Spec.Mutation.Def().Wire),
		IndexName:              rec.Target.IndexName,
		ColumnName:             rec.Spec.Column,
		IndexType:              string(rec.Spec.IndexType),
		DatasetURI:             catalog.CommitURI(rec.Target.Locator, inv.StorageOptions),
		AdmittedDatasetVersion: rec.Snapshot.DatasetVersion,
		SchemaContractJSON:     rec.Snapshot.SchemaContract,
		StorageOptions:         inv.StorageOptions,
		InvocationSecret:       &inv.Secret,
		MaxNumPartitions:       &rec.Spec.MaxNumPartitions,
		MaxNumSubVectors:       &rec.Spec.MaxNumSubVectors,
	}
	addCleanup(d, inv)
	addRoutine(d, &rec.Spec)
	addGuards(d, inv)
	addGoal(d, &rec.Spec)
	addArguments(d, &rec.Spec)
	if inv.Others != (backendapi.Others{}) {
		d.OthersJSON = encoded(inv.Others)
	}
	if inv.Recalls != nil {
		d.RecallsJSON = encoded(inv.Recalls)
	}
	if inv.Where != "" {
		d.Where = new(string(inv.Where))
	}
	if inv.Mark != nil {
		d.MarkJSON = encoded(inv.Mark)
	}
	if rec.Spec.UUID != "" {
		d.JobUUID = &rec.Spec.UUID
	}
	if n := rec.NextAttempt(); n > 1 {
		d.Attempt = &n
	}
	if rec.Settling != "" {
		d.Settle = new(true)
	}
	if rec.Snapshot.Transaction != "" {
		d.AdmittedTransaction = &rec.Snapshot.Transaction
	}
	if rec.Spec.PropertiesJSON != "" {
		d.PropertiesJSON = &rec.Spec.PropertiesJSON
	}
	if rec.Spec.Mutation == mutation.Create {
		d.IfNotExists = &rec.Spec.IfNotExists
	}
	if rec.Spec.Mutation == mutation.Drop {
		d.IfExists = &rec.Spec.IfExists
	}
	return d
}

func masterInfoOf(req backendapi.HeartbeatRequest) *backend.TMasterInfo {
	id := int64(req.Backend)
	m := &backend.TMasterInfo{
		NetworkAddress: &shared.TNetworkAddress{Hostname: req.ReportHost, Port: req.ReportPort},
		ClusterID:      req.ClusterID, Epoch: req.Epoch, BackendID: &id, CancelledInvocations: req.Cancelled, AbandonedInvocations: req.Abandoned,
	}
	if req.Token != "" {
		m.Token = &req.Token
	}
	return m
}

// cleanText makes text of unknown origin fit for a log, a record and a terminal: valid UTF-8, no
// control characters, at most so many bytes.
func cleanText(text string, most int) string {
	// What is cut off need not be looked at; a replaced byte may grow to three.
	if len(text) > most {
		text = text[:most]
	}
	text = strings.Map(func(r rune) rune {
		if r < ' ' || (r >= 0x7f && r < 0xa0) || r == '\u2028' || r == '\u2029' {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(text, "?"))
	return strings.TrimSpace(text)
}
