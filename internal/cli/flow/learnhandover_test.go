package flow

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/cli/inbox"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

// An up that starts beside learn gets the first report through the inbox, and the later ones directly, in either order.
func TestLearnMakesAndAnnouncesItsRuleWhileUpStarts(t *testing.T) {
	long.Test(t)
	for name, inboxFirst := range map[string]bool{"the inbox is read first": true, "a later report overtakes it": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			dir, err := filepath.EvalSymlinks(t.TempDir())
			must(err)
			must(os.CopyFS(filepath.Join(dir, "indexed.lance"), os.DirFS("../../../testdata/lance/indexed.lance")))
			data := filepath.Join(dir, ".lancemaster")
			up, err := app.StartSingle(t.Context(), app.SingleOptions{Tables: dir, DataDir: data, Listen: app.AnyPort, Logger: slog.New(slog.DiscardHandler)})
			must(err)
			t.Cleanup(func() { _ = up.Stop(context.WithoutCancel(t.Context())) })
			connect := func(address string) (*client.Client, error) {
				return client.New(client.Config{Addresses: []string{address}})
			}
			master, err := connect(up.Addrs().HTTP)
			must(err)
			defer master.Close()

			var said strings.Builder
			host := &local.Host{Warn: func(format string, args ...any) { fmt.Fprintf(&said, format+"\n", args...) }}
			remote := local.Remote{ConnectLocal: connect, Connect: func() (*client.Client, error) { return nil, errors.ErrUnsupported }}
			s := &local.Session{Host: host, Remote: remote, Options: local.Options{Data: data}}
			l := instance{Learner: NewLearner(&Session{Session: s}, LearnOptions{Folder: dir, Log: planlog.NewReader(nil), Yes: true, Wrapped: true})}
			round := func() {
				l.lookUp("indexed", 0)
				must(l.backgroundRound(t.Context(), inBackground, l.saveNews))
			}
			takeIn := func() { must(inbox.Of(data).TakeIn(t.Context(), master, "file://"+dir, new(inbox.Receipt))) }

			round()
			if inbox.Of(data).IsEmpty() {
				t.Fatal("the first report did not go to the inbox")
			}
			must(os.WriteFile(filepath.Join(data, datadir.AddressFile), []byte(up.Addrs().HTTP), 0o600))
			if inboxFirst {
				takeIn()
			}
			round()
			takeIn()
			round()

			all, err := master.Rules(t.Context())
			must(err)
			if len(all.Rules) != 1 || !l.changed || strings.Count(said.String(), "deletes versions older than 7 days") != 1 {
				t.Errorf("the rules are %+v, and learn has said:\n%s", all.Rules, &said)
			}
		})
	}
}
