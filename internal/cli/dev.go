package cli

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/worker/stub"
)

// devAddresses are where dev listens, and its data folder.
type devAddresses struct {
	Admin  string `json:"admin"`
	Report string `json:"report"`
	HTTP   string `json:"http"`
	Raft   string `json:"raft"`
	Stub   string `json:"stub"`
	Data   string `json:"data"`

	heartbeat string
}

// devCmd is what release 0.1.0 had in place of up --stub.
func (a *cli) devCmd() *cobra.Command {
	var at devAddresses
	var o up
	cmd := a.leaf(&cobra.Command{
		Use:     "dev",
		Short:   "Run a master and a stub as release 0.1.0 did; lancemaster up replaces it",
		Example: "  lancemaster dev --data /tmp/try --admin-listen 127.0.0.1:0",
		Hidden:  true,
	}, func(ctx context.Context, cmd *cobra.Command, _ []string) error {
		if err := callsNobody(cmd); err != nil {
			return err
		}
		return a.dev(ctx, o, at)
	})
	f := cmd.Flags()
	f.StringVar(&at.Data, "data", "./lancemaster-data", "folder of the journal and the state")
	f.StringVar(&at.Admin, "admin-listen", config.FormerAdminListen, "host:port of the Thrift admin service and the API")
	f.StringVar(&at.Report, "report-listen", "127.0.0.1:9020", "host:port on which backends report")
	f.StringVar(&at.HTTP, "http-listen", defaultAddress, "host:port of /livez, /readyz and /metrics")
	f.StringVar(&at.Raft, "raft-listen", "127.0.0.1:9010", "host:port of Raft")
	f.StringVar(&at.Stub, "stub-listen", "127.0.0.1:9060", "host:port on which the stub takes jobs")
	f.StringVar(&at.heartbeat, "stub-heartbeat-listen", "127.0.0.1:9050", "host:port on which the stub answers heartbeats")
	a.logLevelFlag(cmd, &o.level, "warn")
	return cmd
}

func (a *cli) dev(ctx context.Context, o up, at devAddresses) error {
	log, _, err := a.logger(o, false)
	if err != nil {
		return err
	}
	listen := localEndpoint(log)
	listen.Listen, listen.HeartbeatListen = at.Stub, at.heartbeat
	backend, err := stub.New(listen)
	if err != nil {
		return err
	}
	signals, end := notify()
	defer end()
	var s *app.Single
	return tend(ctx, tending{
		signals: signals,
		bound:   func() time.Duration { return upStop },
		start: func(ctx context.Context) (_ node, err error) {
			s, err = app.StartSingle(ctx, app.SingleOptions{Backend: backend, Stub: true, Logger: log, Config: map[string]string{
				"node_id": "dev", "data_dir": at.Data,
				"admin.listen": at.Admin, "report.listen": at.Report, "http.listen": at.HTTP, "raft.listen": at.Raft,
			}})
			return s, err
		},
		up: func() error {
			bound := s.Addrs()
			at.Admin, at.Report, at.HTTP, at.Raft, at.Stub = bound.Admin, bound.Report, bound.HTTP, bound.Raft, backend.Addr().String()
			return a.print(at, at.text)
		},
	})
}

func (at devAddresses) text(out *page) {
	out.printf("One master and a stub backend, for trying things on; data in %s.\n\n", at.Data)
	out.printf("  admin   %s\n  report  %s\n  http    http://%s\n  raft    %s\n  stub    %s\n", at.Admin, at.Report, at.HTTP, at.Raft, at.Stub)
	out.printf("\nThe stub builds nothing, so every job ends NOT_COMMITTED. To build indexes, use: lancemaster up\n\n")
	if at.Admin != config.FormerAdminListen {
		out.printf("  export LANCEMASTER_ADDR=%s\n\n", at.Admin)
	}
	out.printf("Ctrl-C stops it.\n")
}
