package rpc

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/apache/thrift/lib/go/thrift"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
)

// serve starts the service of a bench.
func serve(t *testing.T, b *bench) *thriftnet.Server {
	t.Helper()
	s, err := NewReportServer(ListenConfig{Address: "127.0.0.1:0"}, b.reports)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), bound)
		defer cancel()
		if err := s.Stop(ctx); err != nil {
			t.Error(err)
		}
	})
	return s
}

func connect(t *testing.T, at net.Addr) *thriftnet.Client {
	t.Helper()
	c, err := thriftnet.Dial(t.Context(), at.String(), thriftnet.ClientConfig{Timeout: bound, MaxMessage: 16 << 20})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func TestReportsOverTheWire(t *testing.T) {
	b := newBench(t)
	r := b.running(t, "a")
	at := serve(t, b).Addr()
	w := reportOf(r, nativeOK)
	w.InvocationSecret = ptr("wrong")
	client := report.NewReportServiceClient(connect(t, at))
	got, err := client.ReportLanceIndexJobResult_(t.Context(), w)
	if err != nil || len(got.ErrorMsgs) != 1 || !strings.HasPrefix(got.ErrorMsgs[0], "unauthenticated") {
		t.Errorf("answered %v, %v", got, err)
	}
	// A required field of the report's is missing, or all of it: the call fails, and says little.
	for name, args := range map[string]thrift.TStruct{
		"no argument":    &report.ReportServiceReportLanceIndexJobResultArgs{},
		"missing fields": missingFields{},
	} {
		_, err := connect(t, at).Call(t.Context(), "reportLanceIndexJobResult", args, &report.ReportServiceReportLanceIndexJobResultResult{})
		var x thrift.TApplicationException
		if !errors.As(err, &x) || strings.Contains(x.Error(), "report.") || strings.Contains(x.Error(), "JobID") {
			t.Errorf("%s: answered %v", name, err)
		}
	}
	c, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", at.String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Write([]byte("GET / HTTP/1.1\r\n\r\n")); err != nil {
		t.Fatal(err)
	}
	if n, err := c.Read(make([]byte, 1)); n != 0 || err == nil {
		t.Error("it answers HTTP")
	}
	if got := testutil.ToFloat64(b.reports.cfg.Metrics.incidents.WithLabelValues("foreign")); got != 1 {
		t.Errorf("counted %v", got)
	}
}

// missingFields writes arguments whose report has one field.
type missingFields struct{}

func (missingFields) Read(context.Context, thrift.TProtocol) error { return nil }

func (missingFields) Write(ctx context.Context, p thrift.TProtocol) error {
	return errors.Join(
		p.WriteStructBegin(ctx, ""), p.WriteFieldBegin(ctx, "", thrift.STRUCT, 1), p.WriteStructBegin(ctx, ""),
		p.WriteFieldBegin(ctx, "", thrift.I64, 1), p.WriteI64(ctx, 7), p.WriteFieldEnd(ctx), p.WriteFieldStop(ctx), p.WriteStructEnd(ctx),
		p.WriteFieldEnd(ctx), p.WriteFieldStop(ctx), p.WriteStructEnd(ctx))
}

// When the server stops, reports that wait for a leader are answered at once.
func TestHeldReportsAreAnsweredAtAStop(t *testing.T) {
	b := newBench(t)
	r := b.running(t, "a")
	held := make(chan struct{})
	b.leader = func(ctx context.Context) (string, error) {
		close(held)
		<-ctx.Done()
		return "", ctx.Err()
	}
	b.reports.cfg.LeaderWait = time.Minute
	server := serve(t, b)
	reporter, reported := connect(t, server.Addr()), make(chan error, 1)
	go func() {
		_, err := report.NewReportServiceClient(reporter).ReportLanceIndexJobResult_(context.Background(), reportOf(r, nativeOK))
		reported <- err
	}()
	<-held
	ctx, cancel := context.WithTimeout(t.Context(), bound)
	defer cancel()
	if err := server.Stop(ctx); err != nil {
		t.Error(err)
	}
	var x thrift.TApplicationException
	if err := <-reported; !errors.As(err, &x) || x.Error() != errStopping.Error() {
		t.Errorf("the held report ends with %v", err)
	}
	if ctx.Err() != nil {
		t.Error("the stop waited for its deadline")
	}
}

// sink reads whatever is answered.
type sink struct{}

func (*sink) Read(ctx context.Context, p thrift.TProtocol) error { return p.Skip(ctx, thrift.STRUCT) }
func (*sink) Write(context.Context, thrift.TProtocol) error      { return nil }

func resultArgs(r *report.TLanceIndexJobReport) thrift.TStruct {
	return &report.ReportServiceReportLanceIndexJobResultArgs{Report: r}
}
