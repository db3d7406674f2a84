package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/tlsconf"
	"github.com/lancemaster/lancemaster/internal/app/service"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/worker"
)

// What builds indexes.
const enginePylance, engineRay = "pylance", job.EngineRay

// workerOptions are what the command worker is told.
type workerOptions struct {
	worker.Config
	advertise, level, format string
	engine                   string
	port, heartbeatPort      uint16
	healthPort               string
	memory                   int64 // MiB
}

func (a *cli) workerCmd() *cobra.Command {
	var o workerOptions
	cmd := a.leaf(&cobra.Command{
		Use:   "worker",
		Short: "Run a worker, which builds indexes and maintains tables; or list, drain and remove workers",
		Long: `Run a worker. It registers itself with the masters and runs the jobs that they send. Start as many as you like, each
on a machine of its own. "worker list" shows them. One that is offline for an hour leaves the list.

The worker needs Python 3.10 or newer with NumPy and pylance ` + readers.Major(readers.Pylance) + `. With another pylance it only checks indexes. Its token
has the role worker, which may do nothing else: lancemaster token create NAME --role worker.

Masters must reach the two ports of the worker. It listens on this machine only if the master is on it too,
else on all addresses. Then it wants TLS (--tls-cert, --tls-key and --tls-ca, with a certificate of role
worker), or --trusted-network. On this machine and without TLS, it serves only a master of its own user, of root,
or of the user to whom it has first given its token.

With --health-port, /readyz is 200 once the masters have accepted the worker and reached it. An outage of the
masters fails neither it nor /livez.

Ctrl-C or SIGTERM stop it. Jobs have the time of --grace to finish, and then go to other workers.

Exit status: 0 stopped on request, 1 failed or could not start, 2 wrong usage.`,
		Example: `  lancemaster worker
  lancemaster worker --master 10.0.0.1:8030 --token-file worker.token --trusted-network
  lancemaster worker list`,
	}, func(ctx context.Context, cmd *cobra.Command, _ []string) error {
		if cmd.Flags().Changed("master") {
			cmd.Flag("addr").Changed = true // it is another name of that flag
		}
		return a.worker(ctx, o)
	})
	cmd.AddCommand(append(a.backendVerbCmds("worker"), a.workerListCmd())...)
	cmd.SuggestionsMinimumDistance = 2
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return unknownCommand(cmd, args[0])
		}
		return nil
	}
	f := cmd.Flags()
	f.StringVar(&a.addr, "master", a.addr, "a master's host:port, or several with commas; the same as --addr")
	f.StringVar(&o.advertise, "advertise", "", "the host under which masters reach this worker; default: the address that it calls them from")
	f.Uint16Var(&o.port, "port", 9060, "where jobs are taken; 0 picks a free port")
	f.Uint16Var(&o.heartbeatPort, "heartbeat-port", 9050, "where heartbeats are answered; 0 picks a free port")
	f.StringVar(&o.healthPort, "health-port", a.Getenv("LANCEMASTER_HEALTH_PORT", ""), "where /livez and /readyz are served, in plain HTTP; LANCEMASTER_HEALTH_PORT gives the default, else nowhere")
	f.BoolVar(&a.trusted, "trusted-network", false, "you trust every machine that reaches this one, and every user of this one: speak without TLS")
	f.StringVar(&o.Python, "python", "", "the Python to build indexes with; default: python3 beside this program, else in PATH")
	f.StringVar(&o.engine, "engine", enginePylance, "pylance, or ray: spread large builds over the Ray cluster at RAY_ADDRESS")
	a.complete(cmd, "engine", enginePylance, engineRay)
	f.StringVar(&o.Folder, "folder", "", "where temporary files go, which can be as large as an index; default: TMPDIR, else /tmp")
	slotFlags(cmd, &o.Slots, &o.ShortSlots)
	f.Int64Var(&o.memory, "job-memory", 0, "MiB of memory that a job may use; default: 80 % of what there is, divided by the slots")
	f.Float64Var(&o.JobCPUs, "job-cpus", 0, "processors that a job may use, with cgroup v2; default: all")
	f.DurationVar(&o.Grace, "grace", 10*time.Second, "time that jobs have to finish once the worker is asked to stop")
	f.BoolVar(&o.LocalFiles, "shares-files", false, "a path names the same file here as on the masters; default: whether the master is on this machine")
	a.logLevelFlag(cmd, &o.level, "info")
	f.StringVar(&o.format, "log-format", "text", "text or json")
	a.complete(cmd, "log-format", "text", "json")
	return cmd
}

func (a *cli) worker(ctx context.Context, o workerOptions) error {
	level, err := logLevel(o.level)
	if err != nil {
		return err
	}
	if o.format != "text" && o.format != "json" {
		return exit.Usagef("--log-format %q is not text or json", o.format)
	}
	switch {
	case o.engine != enginePylance && o.engine != engineRay:
		return exit.Usagef("--engine %q is not pylance or ray", o.engine)
	case o.engine == engineRay && os.Getenv("RAY_ADDRESS") == "":
		return exit.Usagef("--engine ray wants the cluster's address in RAY_ADDRESS, as 127.0.0.1:6379")
	}
	if o.JobMemory, err = jobMemory(o.memory); err != nil {
		return err
	}
	o.Ray = o.engine == engineRay
	own, near, err := a.place(ctx)
	if err != nil {
		return err
	}
	files := tlsconf.Files{Cert: a.access.cert, Key: a.access.key, CA: a.access.ca}
	if near {
		o.LocalFiles = true
	} else if (files.Cert == "" || files.CA == "") && !a.trusted { // without a CA it would take jobs from anybody
		return exit.Usagef("the masters are on other machines, so this worker wants TLS: give --tls-cert, --tls-key and --tls-ca, or --trusted-network")
	}
	log := config.NewLogger(a.Err, level, o.format)
	host := ""
	if near {
		host = own
	}
	o.Endpoint.Logger, o.Endpoint.Version = log, config.BuildInfo().Version
	o.Endpoint.Listen = net.JoinHostPort(host, strconv.Itoa(int(o.port)))
	o.Endpoint.HeartbeatListen = net.JoinHostPort(host, strconv.Itoa(int(o.heartbeatPort)))
	if files.Cert != "" {
		done, err := o.Endpoint.Secure(files)
		if err != nil {
			return err
		}
		defer done()
	}
	return a.runWorker(ctx, o, host, cmp.Or(o.advertise, own))
}

// runWorker runs a worker that listens on one host, and registers under another.
func (a *cli) runWorker(ctx context.Context, o workerOptions, listen, advertise string) error {
	cfg, err := a.connection()
	if err != nil {
		return err
	}
	cfg.Alias = "" // the worker's entry would belong to a token of that name
	caller := &workerCaller{access: a.access, cfg: cfg}
	if o.Endpoint.TLS == nil && !a.trusted {
		o.Endpoint.Masters = caller.trustMasters(a.access.namesMaster())
	}
	if err := caller.call(func(*client.Client) error { return nil }); err != nil { // a wrong setup fails before the self-test
		return err
	}
	var health net.Listener
	if o.healthPort != "" {
		if port, err := strconv.ParseUint(o.healthPort, 10, 16); err != nil || port == 0 {
			return exit.Usagef("%s %q is not a port from 1 to 65535", a.access.source("health-port"), o.healthPort)
		}
		var lc net.ListenConfig
		if health, err = lc.Listen(ctx, "tcp", net.JoinHostPort(listen, o.healthPort)); err != nil {
			return fmt.Errorf("%w; free the port or change --health-port", err)
		}
		defer health.Close()
	}
	err = service.Worker(ctx, o.Config, caller, advertise, health)
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%w; for another worker on this machine give: --port 0 --heartbeat-port 0", err)
	}
	return err
}

// place returns the address from which this machine calls the masters, and whether one is on this machine.
func (a *cli) place(ctx context.Context) (own string, near bool, err error) {
	addresses, err := client.ParseAddresses(a.addr)
	if err != nil {
		return "", false, exit.Usagef("%s: %v", a.access.source("addr"), err)
	}
	for _, address := range addresses {
		if client.OwnMachine(address) {
			return "127.0.0.1", true, nil
		}
		var d net.Dialer
		c, failed := d.DialContext(ctx, "udp", address) // sends nothing, and tells the way
		if failed != nil {
			err = errors.Join(err, failed)
			continue
		}
		own, _, _ = net.SplitHostPort(c.LocalAddr().String())
		return own, false, c.Close()
	}
	return "", false, fmt.Errorf("cannot tell how masters reach this worker: %w", err)
}
