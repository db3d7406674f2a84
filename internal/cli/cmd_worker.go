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
		Short: "Run a worker, or list, drain and remove workers",
		Long: `Run a worker, which registers with the masters and runs their jobs. Start as many workers as you like, each on its
own machine. A worker that is offline for an hour is removed from the list.

A worker needs Python 3.10 or newer, with NumPy and pylance ` + readers.Major(readers.Pylance) + `. With another pylance, the worker only checks
indexes. Create its token with "lancemaster token create NAME --role worker".

The masters must reach the worker's --port and --heartbeat-port. If the master is on the same machine, the worker
listens only on loopback. Without TLS, such a worker serves only a master that runs as the worker's user, as root,
or as the user who first received its token.

If the master is on another machine, the worker listens on all addresses. Such a worker needs --trusted-network, or
--tls-cert, --tls-key and --tls-ca with a certificate of the role worker.

With --health-port, /readyz answers 200 once the masters have accepted and reached the worker. An outage of the
masters fails neither /readyz nor /livez.

After Ctrl-C or SIGTERM, jobs have the time of --grace to finish, and then go to other workers.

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
	f.StringVar(&o.advertise, "advertise", "", "the host at which masters reach this worker; default: the source address of its calls")
	f.Uint16Var(&o.port, "port", 9060, "port for jobs; 0 picks a free port")
	f.Uint16Var(&o.heartbeatPort, "heartbeat-port", 9050, "port for heartbeats; 0 picks a free port")
	f.StringVar(&o.healthPort, "health-port", a.Getenv("LANCEMASTER_HEALTH_PORT", ""), "port for /livez and /readyz, in plain HTTP; also LANCEMASTER_HEALTH_PORT; default: none")
	f.BoolVar(&a.trusted, "trusted-network", false, "work without TLS, and trust every local user and every machine that can connect")
	f.StringVar(&o.Python, "python", "", "the Python to build indexes with; default: python3 beside this program, else in PATH")
	f.StringVar(&o.engine, "engine", enginePylance, "pylance, or ray: spread large builds over the Ray cluster at RAY_ADDRESS")
	a.complete(cmd, "engine", enginePylance, engineRay)
	f.StringVar(&o.Folder, "folder", "", "where temporary files go, which can be as large as an index; default: TMPDIR, else /tmp")
	slotFlags(cmd, &o.Slots, &o.ShortSlots)
	f.Int64Var(&o.memory, "job-memory", 0, "MiB of memory that a job may use; default: 80 % of the memory, divided by the slots")
	f.Float64Var(&o.JobCPUs, "job-cpus", 0, "processors that a job may use, with cgroup v2; default: all")
	f.DurationVar(&o.Grace, "grace", 10*time.Second, "time that jobs have to finish once the worker is asked to stop")
	f.BoolVar(&o.LocalFiles, "shares-files", false, "this worker sees the same files as the masters; default: true if the master is on this machine")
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
