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
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/cli/inbox"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

// besideUp is a folder with a table, a master that serves it, and the session of a learn.
type besideUp struct {
	must      func(error)
	dir, data string
	up        *app.Single
	master    *client.Client
	session   *local.Session
	said      strings.Builder
}

func newBesideUp(t *testing.T) *besideUp {
	t.Helper()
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
	t.Cleanup(master.Close)

	b := &besideUp{must: must, dir: dir, data: data, up: up, master: master}
	host := &local.Host{Warn: func(format string, args ...any) { fmt.Fprintf(&b.said, format+"\n", args...) }}
	remote := local.Remote{ConnectLocal: connect, Connect: func() (*client.Client, error) { return nil, errors.ErrUnsupported }}
	b.session = &local.Session{Host: host, Remote: remote, Limit: time.Hour, Options: local.Options{Data: data}}
	return b
}

func TestOnlyAnAnswerGivesLearnsRuleARetention(t *testing.T) {
	long.Test(t)
	for name, c := range map[string]struct {
		yes, agrees bool
		questions   int
		want        times.Duration
	}{
		"yes to both":       {agrees: true, questions: 2, want: rule.UsualRetention},
		"only to the first": {questions: 2},
		"--yes":             {yes: true, agrees: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBesideUp(t)
			b.must(os.WriteFile(filepath.Join(b.data, datadir.AddressFile), []byte(b.up.Addrs().HTTP), 0o600))
			questions := 0
			options := LearnOptions{Folder: b.dir, Log: planlog.NewReader(nil), Yes: c.yes, Seen: func(*LearnResult) error { return nil }}
			options.Agree = func(context.Context, string) bool {
				questions++
				return questions == 1 || c.agrees
			}
			l := instance{Learner: NewLearner(&Session{Session: b.session}, options)}
			l.lookUp("indexed", 0)

			_, err := l.Finish(t.Context())

			b.must(err)
			all, err := b.master.Rules(t.Context())
			b.must(err)
			if len(all.Rules) != 1 || all.Rules[0].KeepVersions != c.want || len(all.Rules[0].Learned) == 0 || questions != c.questions {
				t.Errorf("after %d questions, the rules are %+v", questions, all.Rules)
			}
		})
	}
}

// An up that starts beside learn gets the first report through the inbox, and any later ones directly, in either order.
func TestLearnMakesItsRuleWhileUpStarts(t *testing.T) {
	long.Test(t)
	const inboxFirst, overtaken, ended = "the inbox is read first", "a later report overtakes it", "learn ends before up is ready"
	const removed = "a person removes the rule, which stays away"
	for _, order := range []string{inboxFirst, overtaken, ended, removed} {
		t.Run(order, func(t *testing.T) {
			t.Parallel()
			b := newBesideUp(t)
			must, dir, data, up, master, s := b.must, b.dir, b.data, b.up, b.master, b.session
			options := LearnOptions{Folder: dir, Log: planlog.NewReader(nil), Yes: true, Wrapped: true, Seen: func(*LearnResult) error { return nil }}
			l := instance{Learner: NewLearner(&Session{Session: s}, options)}
			round := func() {
				l.lookUp("indexed", 0)
				must(l.backgroundRound(t.Context(), inBackground, l.saveNews))
			}
			takeIn := func() { must(inbox.Of(data).TakeIn(t.Context(), master, "file://"+dir, new(inbox.Receipt))) }

			round()
			if inbox.Of(data).IsEmpty() {
				t.Fatal("the first report did not go to the inbox")
			}
			address := filepath.Join(data, datadir.AddressFile)
			ready := func() { must(os.WriteFile(address, []byte(up.Addrs().HTTP), 0o600)) }
			if order != ended {
				ready()
				if order == inboxFirst {
					takeIn()
				}
				round()
				takeIn()
			}
			if order == removed {
				_, err := master.ChangeRules(t.Context(), api.RulesBody{Remove: []string{"local/indexed"}})
				must(err)
				must(os.Remove(address)) // up restarts
				round()
				ready()
				round()
			}
			result, err := l.Finish(t.Context())
			must(err)
			takeIn()

			all, err := master.Rules(t.Context())
			must(err)
			if (len(all.Rules) == 1) == (order == removed) || !result.Saved || strings.Contains(b.said.String(), "no rule matches") != (order == removed) {
				t.Errorf("the rules are %+v, and learn has said:\n%s", all.Rules, &b.said)
			}
		})
	}
}

func TestTheSameCallsChangeNothingAlsoIfTheyWentThroughTheInbox(t *testing.T) {
	long.Test(t)
	b := newBesideUp(t)
	b.must(b.up.Stop(t.Context()))
	for _, isNew := range []bool{true, false} {
		options := LearnOptions{Folder: b.dir, Log: planlog.NewReader(nil), Yes: true, Wrapped: true, Seen: func(*LearnResult) error { return nil }}
		l := instance{Learner: NewLearner(&Session{Session: new(*b.session)}, options)}
		l.lookUp("indexed", 0)
		b.must(l.backgroundRound(t.Context(), inBackground, l.saveNews))
		if inbox.Of(b.data).IsEmpty() {
			t.Fatal("the first report did not go to the inbox")
		}

		result, err := l.Finish(t.Context())

		b.must(err)
		if result.Changed != isNew || len(result.Rules) != 1 {
			t.Errorf("with calls that are new: %t, the result is %+v", isNew, result)
		}
	}
}
