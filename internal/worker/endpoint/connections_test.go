package endpoint_test

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
	"github.com/lancemaster/lancemaster/internal/worker/endpoint"
	"github.com/lancemaster/lancemaster/internal/worker/workertest"
)

// accepting tells of each connection that it accepts.
type accepting struct {
	net.Listener
	accepted chan net.Conn
}

func (l accepting) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		l.accepted <- c
	}
	return c, err
}

func TestCallsShareAConnectionAndOutliveIt(t *testing.T) {
	m := &workertest.Master{}
	accepted := make(chan net.Conn, 10)
	listen := func(ctx context.Context, address string) (net.Listener, error) {
		l, err := thriftnet.Listen(ctx, address)
		return accepting{l, accepted}, err
	}
	server, err := thriftnet.New(thriftnet.Config{Name: "report", Address: "127.0.0.1:0", Processor: report.NewReportServiceProcessor(m), Listen: listen})
	if err == nil {
		err = server.Start(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	defer workertest.Stop(t, server)
	e := start(t, nil, func(cfg *endpoint.Config) { cfg.RetryPause = time.Hour })
	workertest.WantBeat(t, e, workertest.Info(server.Addr().String()), shared.TStatusCode_OK)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for round := range 2 {
		for range 3 {
			if err := e.ReportResult(ctx, endpoint.Result(dispatch(e), shared.TLanceIndexResultCode_NATIVE_OK)); err != nil {
				t.Fatalf("round %d: %v", round, err)
			}
		}
		if len(accepted) != 1 {
			t.Fatalf("round %d: three reports took %d connections", round, len(accepted))
		}
		_ = (<-accepted).Close() // as a master does that restarts
	}
	if got := len(m.Results()); got != 6 {
		t.Errorf("the master got %d reports, want 6", got)
	}
}
