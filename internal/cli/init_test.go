package cli

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/app/control"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/test/long"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// awaitingMaster starts a master of one that awaits an init, and returns it with its flag --config.
func awaitingMaster(t *testing.T) (*served, string) {
	t.Helper()
	dir, err := os.MkdirTemp("", "init") //nolint:usetesting // the path of a socket must be short
	ok(t, err)
	t.Cleanup(func() { ok(t, os.RemoveAll(dir)) })
	free := programs.FreeAddresses(t, 2)
	ok(t, os.WriteFile(dir+"/m1.yaml", fmt.Appendf(nil, `{node_id: m1, data_dir: %[3]s/data, control_socket: %[3]s/socket, http: {listen: %[1]q},
report: {listen: "127.0.0.1:0"}, raft: {listen: %[2]q}, cluster: {await_init: true, members: {m1: %[2]q}}}`, free[0], free[1], dir), 0o600))
	config := "--config=" + dir + "/m1.yaml"
	s := &served{session: &session{dir: dir, addr: free[0]}, ended: make(chan int, 1), log: newLines()}
	ctx, cancel := context.WithCancel(t.Context())
	s.cancel = cancel
	go func() {
		s.ended <- Run(ctx, []string{"serve", config}, nil, output.Streams{In: strings.NewReader(""), Out: newLines(), Err: s.log})
	}()
	t.Cleanup(func() { s.stop(t) })
	s.log.await(t, "the disks of all members are empty", s.ended)
	return s, config
}

func TestInitFoundsOnceAndRestoresOnlyOntoEmptyDisks(t *testing.T) {
	long.Test(t)
	backups := t.TempDir()
	lost, config := awaitingMaster(t)
	refused(t, lost.session, exit.WrongUsage, "--from", "cluster", "init", config, "--from=")
	refused(t, lost.session, exit.Failed, "has no snapshot", "cluster", "init", config, "--from", backups)
	var founded, restored control.Initialized
	run(t, lost.session, &founded, "cluster", "init", config)
	run(t, lost.session, nil, "token", "create", "saved", "--role=read")
	var first struct{ File string }
	run(t, lost.session, &first, "snapshot", "save", backups)
	refused(t, lost.session, exit.Failed, "has the data of a cluster already", "cluster", "init", config, "--from", backups)
	lost.stop(t)

	damaged := filepath.Join(t.TempDir(), "damaged.lms")
	whole, err := os.ReadFile(first.File)
	ok(t, err)
	ok(t, os.WriteFile(damaged, whole[:len(whole)-100], 0o600))
	// The second restore of one file must not give the job ids of the first again.
	for _, incarnation := range []int64{2, 3} {
		m, config := awaitingMaster(t)
		refused(t, m.session, exit.Failed, "snapshot", "cluster", "init", config, "--from", damaged)
		run(t, m.session, &restored, "cluster", "init", config, "--from", first.File)
		m.log.await(t, "the cluster was restored or recovered", m.ended)
		if restored.ClusterID != founded.ClusterID || restored.Restored.Incarnation != incarnation {
			t.Errorf("cluster %d came back as %+v", founded.ClusterID, restored.Restored)
		}
		if _, out, _ := m.lancemaster(t, "token", "list"); !strings.Contains(out, "saved") {
			t.Errorf("the tokens are: %s", out)
		}
		run(t, m.session, nil, "snapshot", "save", backups)
		m.stop(t)
	}
}
