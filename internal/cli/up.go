package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/worker"
	"github.com/lancemaster/lancemaster/internal/worker/endpoint"
	"github.com/lancemaster/lancemaster/internal/worker/stub"
)

// defaultAddress is where a master's API is, if nothing else is said.
const defaultAddress = "127.0.0.1:8030"

// upStop bounds the stop of a master and its worker.
const upStop = 10 * time.Second

// upMemoryShare is the percentage of memory that a job may use. The application most likely runs on the same machine.
const upMemoryShare = 50

// up is what the command up is told.
type up struct {
	data, listen, python, level string
	stub, withStdin             bool
	readOnly                    bool   // the worker takes only jobs that change no table, and so starts faster
	onlyCleanup                 bool   // likewise
	brief                       bool   // likewise
	temp                        string // for temporary files; empty: TMPDIR
	memory                      int64  // MiB
	slots, shortSlots           int
}

func (a *cli) upCmd() *cobra.Command {
	var o up
	cmd := a.leaf(&cobra.Command{
		Use:   "up [DIR|URI]",
		Short: "Run a master and a worker on this machine, for the tables in a folder",
		Long: `Run a master and a worker on this machine. DIR is the folder with your tables, by default this one:
DIR/items.lance is the table local/items. Only this machine can call the master. For a URI such as s3://lake/db, the
credentials and the endpoint are those of the environment, as AWS_PROFILE and AWS_ENDPOINT_URL.

It maintains only tables that have a rule, from lancemaster keep or from an earlier lancemaster run.

The worker needs Python 3.10 or newer. If that has no pylance, or one that does not fit, a private one is installed into
your cache folder, once. Your own packages stay as they are.

The journal is in DIR/.lancemaster, and for a URI in ~/.local/state/lancemaster. Ctrl-C stops both; the next start
goes on where this one ended, also after DIR was moved or copied.

Exit status: 0 stopped on request, 1 failed or could not start, 2 wrong usage.`,
		Example: `  lancemaster up
  lancemaster up ~/tables
  lancemaster up s3://lake/db`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		if err := callsNobody(cmd); err != nil {
			return err
		}
		tables, err := a.folderArg(append(args, ".")[0])
		if err != nil {
			return err
		}
		if tables.isTable() {
			return usagef("%s is a table; name the folder that it is in", tables)
		}
		reclaim := reclaimCommand(tables, dataFlag(o.data))
		var apart *rootJournal
		if o.data == "" {
			if o.data, apart, err = a.ownJournal(tables); err != nil {
				return err
			}
			defer apart.close()
			a.warnOfOtherJournals(tables)
		}
		// Before anything is installed.
		if err := isFree(ctx, o.listen); err != nil {
			return err
		}
		if err = apart.move(); err == nil {
			err = a.up(ctx, o, tables, apart)
		}
		return withReclaim(err, o.data, reclaim)
	})
	a.localFlags(cmd, &o)
	f := cmd.Flags()
	f.StringVar(&o.listen, "listen", defaultAddress, "host:port of the API, which the other commands call")
	f.BoolVar(&o.stub, "stub", false, "run a stub in place of the worker: it builds nothing, and every job ends NOT_COMMITTED")
	cmd.MarkFlagsMutuallyExclusive("python", "stub")
	return cmd
}

// localFlags are those of a master and a worker in this process.
func (a *cli) localFlags(cmd *cobra.Command, o *up) {
	f := cmd.Flags()
	f.StringVar(&o.data, "data", "", "folder of the journal and the state; default: DIR/.lancemaster")
	f.StringVar(&o.python, "python", "", "the Python to build indexes with; default: python3 beside this program, else in PATH")
	f.Int64Var(&o.memory, "job-memory", 0, "MiB of memory that a job may use; default: half of what there is, divided by the slots")
	f.BoolVar(&o.withStdin, "stop-with-stdin", false, "stop when standard input ends, as with the program that has started this one")
	slotFlags(cmd, &o.slots, &o.shortSlots)
	a.logLevelFlag(cmd, &o.level, "")
	f.Lookup("log-level").Usage += "; default: warnings and errors, as plain text"
}

// stopSignals tells when a master in this process is to stop.
func (a *cli) stopSignals(o up) (<-chan os.Signal, func()) {
	signals, end := notify(syscall.SIGHUP) // the terminal was closed
	if o.withStdin {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // whoever has closed it reads no output either
		go func() {
			_, _ = io.Copy(io.Discard, a.In) // an error ends it, too
			signals <- syscall.SIGTERM
		}()
	}
	return signals, end
}

// logger is that of a master and its worker, with its level. Without --log-level it is a [plainLog].
func (a *cli) logger(o up, reports bool) (*slog.Logger, *slog.LevelVar, error) {
	asked, err := logLevel(cmp.Or(o.level, "warn"))
	level := new(slog.LevelVar)
	level.Set(asked)
	if o.level == "" {
		return slog.New(plainLog{level: level, note: a.note, mu: new(sync.Mutex), reports: reports && a.output != "wide"}), level, err
	}
	return config.NewLogger(a.Err, level, "text"), level, err
}

func isFree(ctx context.Context, address string) error {
	if strings.HasPrefix(address, "unix:") {
		return nil
	}
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("%w; is lancemaster up running already? Stop it, or choose another address with --listen", err)
	}
	return l.Close()
}

func (a *cli) up(ctx context.Context, o up, tables folder, apart *rootJournal) error {
	log, level, err := a.logger(o, false)
	if err != nil {
		return err
	}
	if _, err := jobMemory(o.memory); err != nil {
		return err
	}
	signals, end := a.stopSignals(o)
	defer end()
	var s *app.Single
	noted := filepath.Join(o.data, datadir.AddressFile)
	return tend(ctx, tending{
		signals: signals,
		bound:   func() time.Duration { return upStop },
		start: func(ctx context.Context) (_ node, err error) {
			options := app.SingleOptions{Tables: tables.String(), DataDir: o.data, Listen: o.listen, Logger: log, LogLevel: level, Stub: o.stub}
			if o.stub {
				options.Backend, err = stub.New(localEndpoint(log))
			} else {
				options.Backend, err = a.localWorker(ctx, o, log, worker.Check)
			}
			if err != nil {
				return nil, err
			}
			s, err = app.StartSingle(ctx, options)
			return s, err
		},
		up: func() error {
			// Both are for lancemaster run.
			if err := errors.Join(a.noteOrigin(o.data, tables), os.WriteFile(noted, []byte(s.Addrs().HTTP+"\n"), 0o600)); err != nil {
				return err
			}
			if err := apart.follow(ctx, s.Addrs().HTTP); err != nil {
				return err
			}
			return a.ready(ctx, s.Addrs().HTTP, tables, o.data)
		},
		ending: func() {
			_ = os.Remove(noted) // one that stays is found to be wrong
			_ = apart.follow(ctx, s.Addrs().HTTP)
		},
	})
}

// ready says where the master is. If it cannot read its store it goes on, so that the catalog can be given options.
func (a *cli) ready(ctx context.Context, address string, tables folder, data string) error {
	at := struct {
		Address string `json:"address"`
		Tables  string `json:"tables"`
		Data    string `json:"data"`
		Next    string `json:"next,omitzero"` // the command that starts maintenance, if no rule does it
	}{Address: address, Tables: tables.String(), Data: data}
	maintained := someMaintained
	if c, err := client.New(client.Config{Addresses: []string{address}}); err == nil {
		defer c.Close()
		if !tables.onDisk() {
			if err := a.checkStore(ctx, c, "local"); err != nil {
				a.report(err)
			}
		}
		if all, err := c.Rules(ctx); err == nil {
			maintained = maintenanceUnder(all.Rules)
		}
	}
	if maintained == noneMaintained {
		at.Next = firstKeep(address)
	}
	return a.print(at, func(out *page) {
		out.printf("Ready: the tables in %s are the catalog local.\n\n", at.Tables)
		if at.Next != "" {
			out.printf("%s To start, run this in another terminal:\n\n  %s\n\n", maintained, at.Next)
			out.printf("New rows are then indexed, small fragments compacted, and versions older than 7 days deleted. Also try:\n\n")
		} else {
			out.printf("%s Try, in another terminal:\n\n", maintained)
		}
		if at.Address != defaultAddress {
			fmt.Fprintf(out, "  export LANCEMASTER_ADDR=%s\n", at.Address)
		}
		out.printf("  lancemaster table list\n  lancemaster index create local/TABLE COLUMN --wait\n  lancemaster status\n\n")
		out.printf("In a browser:  http://%s/\nIn LanceDB:    lancedb.connect(\"db://local\", api_key=\"any\", host_override=\"http://%s\")\n\nCtrl-C stops it.\n", at.Address, at.Address)
	})
}

// What up says of its tables. someMaintained is true of any rules, so it also stands for those that could not be read.
const (
	noneMaintained = "Nothing is maintained yet, as they have no rule."
	someMaintained = "Only those that a rule matches are maintained; table list --state no-rule shows the others."
	allMaintained  = "They are maintained as their rules say."
)

// maintenanceUnder says which tables of the catalog local are maintained.
func maintenanceUnder(rules []rule.Rule) string {
	switch {
	case slices.ContainsFunc(rules, func(r rule.Rule) bool { return r.Tables == "local/**" }):
		return allMaintained
	case slices.ContainsFunc(rules, func(r rule.Rule) bool { return strings.HasPrefix(r.Tables, "local/") }):
		return someMaintained
	}
	return noneMaintained
}

// firstKeep returns the command that puts the tables of the catalog local under a rule.
func firstKeep(address string) string {
	command := "lancemaster keep 'local/**'"
	if address != defaultAddress {
		command += " --addr " + safetext.Quoted(address)
	}
	return command
}

// checkStore says why a master cannot list a catalog.
func (a *cli) checkStore(ctx context.Context, c *client.Client, catalog string) error {
	check, err := c.CheckCatalog(ctx, catalog)
	if err != nil || check.Listed || len(check.Warnings) == 0 {
		return err
	}
	w := check.Warnings[len(check.Warnings)-1]
	return &statusError{status: exitFailed, message: w.Message, next: "check the URI, and the credentials and the endpoint in the environment"}
}

func localEndpoint(log *slog.Logger) endpoint.Config {
	return endpoint.Config{Listen: app.AnyPort, HeartbeatListen: app.AnyPort, Version: config.BuildInfo().Version, Logger: log.With("part", "worker")}
}

// localWorker makes a worker that has a Python with pylance, which it installs if need be.
func (a *cli) localWorker(ctx context.Context, o up, log *slog.Logger, check worker.PythonCheck) (*worker.Worker, error) {
	memory, err := jobMemory(o.memory)
	if err != nil {
		return nil, err
	}
	python, err := a.findPython(ctx, o.python, o.data, check)
	if err != nil {
		return nil, err
	}
	private := localEndpoint(log)
	private.ListenWith = app.ListenPrivately
	return worker.New(worker.Config{
		Endpoint: private, Python: python, LocalFiles: true, JobMemory: memory, MemoryShare: upMemoryShare, Slots: o.slots, ShortSlots: o.shortSlots,
		ReadOnly: o.readOnly, OnlyCleanup: o.onlyCleanup, Brief: o.brief, Folder: o.temp,
	})
}
