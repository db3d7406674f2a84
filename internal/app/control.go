package app

import (
	"context"
	"errors"
	"sync"

	"github.com/lancemaster/lancemaster/internal/app/backup"
	"github.com/lancemaster/lancemaster/internal/app/control"
)

// startControl serves the commands that run beside this node.
func (a *App) startControl(ctx context.Context) error {
	if a.cfg.ControlSocket == "" {
		return nil
	}
	begin := &initializer{app: a}
	stop, err := control.Serve(ctx, a.cfg.ControlSocket, control.Master{
		CheckInit: a.members.CheckUnformed, Init: begin.init, PrepareStop: a.members.PrepareStop,
	})
	if err != nil {
		return err
	}
	a.onStop("control socket", stop)
	return nil
}

// initializer begins a cluster on empty disks, at most once.
type initializer struct {
	app *App
	// busy is held during an init, and for good after a restore: until it restarts, the node still looks empty.
	busy sync.Mutex
}

func (i *initializer) init(ctx context.Context, in control.Init) (out control.Initialized, err error) {
	if !i.busy.TryLock() {
		return out, errors.New("another init is under way; see the master's log")
	}
	if in.Snapshot == "" {
		defer i.busy.Unlock()
		out.ClusterID, err = i.app.members.Found(ctx)
		return out, err
	}
	plan, err := i.app.stageRestore(ctx, in)
	if err != nil {
		i.busy.Unlock()
		return out, err
	}
	i.app.log.Info("a snapshot was restored; the node restarts on it", "cluster_id", plan.ClusterID, "cause", plan.Cause)
	i.app.opts.Restart()
	return control.Initialized{ClusterID: plan.ClusterID, Restored: &plan}, nil
}

// stageRestore checks the members at the last moment, since the unpacking may take long.
func (a *App) stageRestore(ctx context.Context, in control.Init) (backup.Plan, error) {
	return backup.Stage(ctx, backup.Options{
		DataDir: a.cfg.DataDir, NodeID: a.cfg.NodeID, Address: a.endpoint.Addr(), ClusterID: a.cfg.ClusterID,
		Incarnation: in.Incarnation, After: in.After,
		Confirm: func(backup.Plan) error { return a.members.CheckUnformed(ctx) }, Logger: a.log,
	}, in.Snapshot)
}
