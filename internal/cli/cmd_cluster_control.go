package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/app/backup"
	"github.com/lancemaster/lancemaster/internal/app/control"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/config"
)

const (
	// masterStart is how long init waits for a master that has no socket yet.
	masterStart = 30 * time.Second
	// initTime bounds an init, with the download and the check of a large snapshot.
	initTime = time.Hour
)

func (a *cli) clusterInitCmd() *cobra.Command {
	var from string
	var incarnation int64
	var load func() (config.Config, error)
	cmd := a.leaf(&cobra.Command{
		Use:   "init",
		Short: "Form or restore a cluster on masters that wait with empty disks",
		Long: `Form a new cluster from running masters that have cluster.await_init, or restore a cluster with --from. Run the
command on the member with the smallest node id, as that master's user.

The command is refused unless every member answers and has an empty disk, so it never replaces a cluster. After a
restore, this master is the only member, as with "lancemaster snapshot restore".`,
		Example: `  lancemaster cluster init
  lancemaster cluster init --from s3://backups/lancemaster/`,
	}, func(ctx context.Context, cmd *cobra.Command, _ []string) error {
		if err := filled(cmd, "from"); err != nil { // an unset variable must not found an empty cluster
			return err
		}
		if incarnation < 0 || incarnation > 0 && from == "" {
			return exit.Usagef("--incarnation must be positive, and goes with --from")
		}
		cfg, err := load()
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, initTime)
		defer cancel()
		master := control.Client{Socket: cfg.ControlSocket, Patience: masterStart}
		if err := master.CheckInit(ctx); err != nil { // before a download fills the disk of a live master
			return err
		}
		var source backup.Source
		if from != "" {
			if source, err = backup.Fetch(ctx, from, a.In, cfg.DataDir); err != nil {
				return err
			}
			defer source.Close()
		}
		done, err := master.Init(ctx, control.Init{Snapshot: source.Path, Incarnation: incarnation, After: source.Incarnation})
		if err != nil {
			return source.Named(err)
		}
		return a.Print(done, func(out *output.Page) { view.Initialized(out, done, source.Name, cfg.Members) })
	})
	load = a.ownMaster(cmd)
	cmd.Flags().StringVar(&from, "from", "", "the snapshot to restore: a file, a URI, a folder for its newest snapshot, or - for standard input")
	cmd.Flags().Int64Var(&incarnation, "incarnation", 0, "the cluster's new incarnation number; default: one above the highest in the snapshot's folder")
	return cmd
}

func (a *cli) clusterPrepareStopCmd() *cobra.Command {
	var timeout time.Duration
	var load func() (config.Config, error)
	cmd := a.leaf(&cobra.Command{
		Use:   "prepare-stop",
		Short: "Wait until the cluster would keep its quorum without this master",
		Long: `Wait until the cluster would keep its quorum without the master on this machine, and then 5 seconds more. Run the
command as the master's user, right before you stop the master. Meanwhile the master serves as usual, and logs which
members it waits for.

The command does not wait if the quorum is already lost, or if all masters are preparing to stop.`,
		Example: `  lancemaster cluster prepare-stop --config /etc/lancemaster/lancemaster.yaml`,
	}, func(ctx context.Context, _ *cobra.Command, _ []string) error {
		if timeout <= 0 {
			return exit.Usagef("--timeout must be positive")
		}
		cfg, err := load()
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		err = control.Client{Socket: cfg.ControlSocket}.PrepareStop(ctx)
		if errors.Is(err, context.DeadlineExceeded) {
			return fmt.Errorf("after %s it is not yet safe to stop %s; see which members are missing: lancemaster cluster status", timeout, cfg.NodeID)
		}
		if err != nil {
			return err
		}
		return a.Done(map[string]string{"may_stop": cfg.NodeID}, "%s may be stopped now", cfg.NodeID)
	})
	load = a.ownMaster(cmd)
	cmd.Flags().DurationVar(&timeout, "timeout", time.Hour, "how long to wait")
	return cmd
}

// ownMaster gives a command the flag --config, and returns what reads the configuration of the master beside it.
func (a *cli) ownMaster(cmd *cobra.Command) func() (config.Config, error) {
	file := cmd.Flags().String("config", a.Getenv("LANCEMASTER_CONFIG", ""), "the master's YAML file; also LANCEMASTER_CONFIG")
	return func() (config.Config, error) {
		if err := errors.Join(callsNobody(cmd), filled(cmd, "config")); err != nil {
			return config.Config{}, err
		}
		cfg, err := config.Load(*file, a.Env, nil)
		if err == nil && cfg.ControlSocket == "" {
			err = exit.Usagef("the configuration has no control_socket; run this beside a master that has one, with its --config and environment")
		}
		return cfg, err
	}
}
