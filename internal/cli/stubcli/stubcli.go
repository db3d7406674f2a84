// Package stubcli is the command line of lanceworker-stub, a backend that accepts no work. It answers every dispatch
// with NOT_IMPLEMENTED_ERROR, so that you can see a job's whole life without building an index. For tests and
// demonstrations it can simulate outcomes, and labels them as simulated.
package stubcli

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api/tlsconf"
	"github.com/lancemaster/lancemaster/internal/cli/repeats"
	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/localuser"
	"github.com/lancemaster/lancemaster/internal/worker/stub"
)

// stopTimeout bounds the stop after a signal.
const stopTimeout = 5 * time.Second

const help = `Run a stand-in backend that accepts no work. The stub answers heartbeats, and refuses every job with
NOT_IMPLEMENTED_ERROR, so that jobs end NOT_COMMITTED. It stores nothing, and stops on SIGTERM.

With --tls-cert and --tls-key, the stub uses only TLS, and reloads the files when they change. The certificate needs
the role backend, and the host under which the stub is registered. With --tls-ca, the stub talks only to masters
whose certificate has the role master. Without --tls-ca, the stub accepts any caller, and verifies masters against
the system's CAs.

With --simulate, the stub fakes outcomes for tests and demonstrations. It still builds nothing, and marks its
output, log, version and reports as SIMULATED. Register it with --label simulated=true, and never beside a real
backend. Like a real backend, the stub tries to send a report up to three times. SIGHUP simulates a restart, which
loses all its jobs.` + "\n\n" + stub.RulesHelp

// Command is the program's only command.
func Command(out, errOut io.Writer) *cobra.Command {
	var listen, heartbeat, format string
	var rules []string
	var trusted bool
	var files tlsconf.Files
	cmd := &cobra.Command{
		Use:   "lanceworker-stub",
		Short: "A stand-in backend that accepts no work",
		Long:  help,
		Example: "  lanceworker-stub\n" +
			"  lanceworker-stub --listen 0.0.0.0:9060 --heartbeat-listen 0.0.0.0:9050 --tls-cert be-1.crt --tls-key be-1.key --tls-ca ca.crt\n" +
			"  lanceworker-stub --simulate report=NATIVE_OK,after=2s,proof=CHILD_REAPED\n" +
			"  lanceworker-stub --simulate 'lost_*:report=NATIVE_IO' --simulate 'busy_*:status=TOO_MANY_TASKS'",
		Version:       config.BuildInfo().Version,
		Args:          cobra.NoArgs,
		SilenceUsage:  true,
		SilenceErrors: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if format != "text" && format != "json" {
				return fmt.Errorf("--log-format %q is neither text nor json", format)
			}
			cfg := stub.Config{
				Listen: listen, HeartbeatListen: heartbeat, Version: "lanceworker-stub " + config.BuildInfo().Version,
				Logger: config.NewLogger(errOut, slog.LevelInfo, format),
			}
			done, err := cfg.Secure(files)
			if err != nil {
				return err
			}
			defer done()
			if cfg.TLS == nil && !trusted {
				cfg.Masters = localuser.Own
			}
			if len(rules) == 0 {
				return run(cmd.Context(), out, cfg, "accepts no work", nil)
			}
			if cfg, err = simulating(cfg, rules); err != nil {
				return fmt.Errorf("--simulate: %w", err)
			}
			cfg.Logger.Warn("outcomes are SIMULATED: no index is built, whatever is reported", "rules", rules)
			restarts := make(chan os.Signal, 1)
			signal.Notify(restarts, syscall.SIGHUP)
			defer signal.Stop(restarts)
			return run(cmd.Context(), out, cfg, "SIMULATES outcomes and builds no index", restarts)
		},
	}
	cmd.SetOut(out)
	cmd.SetErr(errOut)
	cmd.Flags().StringVar(&listen, "listen", stub.DefaultListen, "host:port for jobs; port 0 picks a free port")
	cmd.Flags().StringVar(&heartbeat, "heartbeat-listen", stub.DefaultHeartbeatListen, "host:port for heartbeats; port 0 picks a free port")
	cmd.Flags().StringVar(&files.Cert, "tls-cert", "", "use TLS, with the certificate from this PEM file")
	cmd.Flags().StringVar(&files.Key, "tls-key", "", "PEM file of the certificate's key, mode 0600")
	cmd.Flags().StringVar(&files.CA, "tls-ca", "", "PEM file of the CAs that sign the masters' certificates")
	cmd.Flags().BoolVar(&trusted, "trusted-network", false, "without TLS, also serve masters that run as other users")
	cmd.Flags().StringVar(&format, "log-format", "text", "text or json, on standard error")
	cmd.Flags().StringArrayVar(&rules, "simulate", nil, "SIMULATE an outcome: a `RULE` as above; may be repeated, the first that matches decides")
	repeats.Guard(cmd)
	cmd.PersistentPreRunE = func(*cobra.Command, []string) error {
		return repeats.Check(cmd, config.NewLogger(errOut, slog.LevelWarn, format))
	}
	return cmd
}

// simulating makes a stub follow rules, and say of itself that it does.
func simulating(cfg stub.Config, rules []string) (stub.Config, error) {
	behaviour, err := stub.ParseRules(rules)
	cfg.Behaviour = behaviour
	cfg.Version += " SIMULATED"
	return cfg, err
}

// run serves until ctx ends, saying what it does, and looks like a restarted process after each
// signal of restarts.
func run(ctx context.Context, out io.Writer, cfg stub.Config, does string, restarts <-chan os.Signal) error {
	s, err := stub.New(cfg)
	if err != nil {
		return err
	}
	if err := s.Start(ctx); err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "lanceworker-stub %s; backend %s heartbeat %s\n", does, s.Addr(), s.HeartbeatAddr())
	for err == nil && ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-restarts:
			s.Restart(max(time.Now().UnixMilli(), s.ProcessEpoch()+1))
			_, err = fmt.Fprintf(out, "lanceworker-stub simulates a restart; process epoch %d\n", s.ProcessEpoch())
		}
	}
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	if stopErr := s.Stop(stopping); stopErr != nil {
		return stopErr
	}
	return err
}
