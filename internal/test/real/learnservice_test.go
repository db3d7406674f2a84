//go:build real && linux

package real

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// service is service.py under learn --yes.
type service struct {
	t              *testing.T
	folder, orders string
	address        string // of up
}

func newService(t *testing.T, orders string) *service {
	t.Helper()
	s := &service{t: t, folder: t.TempDir(), orders: filepath.Join(t.TempDir(), "orders")}
	s.order(orders)
	return s
}

func (s *service) order(lines string) { must(s.t, os.WriteFile(s.orders, []byte(lines), 0o600)) }

func (s *service) start() *programs.Process {
	script, _ := filepath.Abs("service.py")
	return programs.Launch(s.t, "service", nil, programs.Path(s.t, "lancemaster"), "learn", s.folder, "--yes", "--", python, "-B", script, s.folder, s.orders)
}

func (s *service) up() *programs.Process {
	up := programs.Launch(s.t, "up", nil, programs.Path(s.t, "lancemaster"), "up", s.folder, "--listen", "127.0.0.1:0", "--python", python)
	s.address = up.ExpectLine(`127\.0\.0\.1:\d+`)[0]
	return up
}

func (s *service) awaitStatus(want string) {
	s.t.Helper()
	programs.Eventually(s.t, patience, func() string {
		if r := programs.Run(s.t, nil, programs.Path(s.t, "lancemaster"), "status", s.folder); !strings.Contains(r.Stdout, want) {
			return fmt.Sprintf("the status lacks %q: %s", want, r)
		}
		return ""
	})
}

func (s *service) master() *client.Client {
	c, err := client.New(client.Config{Addresses: []string{s.address}, Stale: true}) // its reads add nothing to Raft's log
	must(s.t, err)
	s.t.Cleanup(c.Close)
	return c
}

func (s *service) awaitTable(name string, fits func(report.TableHealth) bool) (table report.TableHealth) {
	s.t.Helper()
	c := s.master()
	programs.Eventually(s.t, patience, func() string {
		var err error
		if table, err = c.TableHealth(s.t.Context(), "local/"+name); err != nil || !fits(table) {
			return fmt.Sprintf("%s is %s with %v, %+v, %+v, %v", name, table.Condition, table.Problems, table.Next, table.Observed, err)
		}
		return ""
	})
	return table
}

func (s *service) awaitIndexes(name string, indexes int, condition report.Condition) report.TableHealth {
	s.t.Helper()
	return s.awaitTable(name, func(t report.TableHealth) bool { return len(t.Health.Indexes) == indexes && t.Condition == condition })
}

// awaitSearches waits until so many more have used the table's index.
func (s *service) awaitSearches(name string, more int64) {
	s.t.Helper()
	before := s.awaitIndexes(name, 1, report.Healthy).Observed.Calls[0].Indexed
	s.awaitTable(name, func(t report.TableHealth) bool { return t.Observed.Calls[0].Indexed > before+more })
}

func TestLearningGoesOnBesideUp(t *testing.T) {
	t.Parallel()
	s := newService(t, "tenant_a")
	up := s.up()
	running := s.start()
	s.awaitIndexes("tenant_a", 1, report.Attention)
	s.awaitStatus("restart your application")

	up.Kill()
	s.order("tenant_a:kind = 'secret3'\ntenant_b")
	s.up()
	s.awaitIndexes("tenant_a", 2, report.Attention)
	s.awaitIndexes("tenant_b", 1, report.Attention)

	running.Terminate()
	if _, report, _ := strings.Cut(running.Out(), "local/tenant_a:\n"); report == "" || strings.Count(report, "\n") > 20 || strings.Contains(report, "restart") {
		t.Errorf("the report of a service that has ended is:\n%s", report)
	}
	s.start()
	s.awaitIndexes("tenant_a", 2, report.Healthy)
	s.awaitIndexes("tenant_b", 1, report.Healthy)
	s.awaitStatus("Nothing needs attention")

	s.order("tenant_b") // the share of tenant_a's filtered searches still rises, and that is saved
	s.awaitSearches("tenant_b", 40)
	before := s.journaled()
	s.awaitSearches("tenant_b", 40)
	if after := s.journaled(); after != before || before == "" {
		t.Errorf("mere counts went into the journal: %s, and then %s", before, after)
	}
}

// journaled returns the metric that counts the entries in Raft's log.
func (s *service) journaled() string {
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, "http://"+s.address+"/metrics", nil)
	must(s.t, err)
	answer, err := http.DefaultClient.Do(request)
	must(s.t, err)
	defer answer.Body.Close()
	metrics, err := io.ReadAll(answer.Body)
	must(s.t, err)
	return strings.Join(regexp.MustCompile(`(?m)^lancemaster_raft_last_log_index.*`).FindAllString(string(metrics), -1), "\n")
}

func TestLearningGoesOnBetweenRuns(t *testing.T) {
	t.Parallel()
	s := newService(t, "items:kind = 'secret3'")
	killed := s.start()
	inbox := filepath.Join(s.folder, ".lancemaster", "inbox", "open.json")
	programs.Eventually(t, patience, func() string {
		if posted, err := os.ReadFile(inbox); err != nil || bytes.Contains(posted, []byte("secret")) {
			return fmt.Sprintf("the inbox has %s, %v", posted, err)
		}
		return ""
	})
	killed.Kill()
	moved := filepath.Join(t.TempDir(), "moved")
	must(t, os.Rename(s.folder, moved))
	s.folder = moved
	d := disk{t, nil}
	d.says(0, "for cosine as used by the observed queries", "run", s.folder, "--dry-run")

	stale := s.start()
	stale.ExpectLine("round 1")
	d.says(0, "built kind_idx", "run", s.folder)
	s.awaitStatus("restart your application")
	d.says(3, "SEARCHES_SCAN", "run", s.folder)
	stale.Kill()
	s.start()
	s.awaitStatus("Nothing needs attention")
	s.awaitStatus(" 26,000 rows indexed")
}

func TestTheWrongFolderIsToldWhileTheServiceRuns(t *testing.T) {
	t.Parallel()
	script, _ := filepath.Abs("service.py")
	empty, other := t.TempDir(), t.TempDir()
	must(t, os.CopyFS(filepath.Join(other, "items.lance"), os.DirFS("../../../testdata/lance/typed.lance")))
	for _, wrong := range [][]string{{empty, "--yes"}, {filepath.Join(empty, "misspelled")}, {other}, {other, "--yes"}} {
		s := newService(t, "items")
		args := slices.Concat([]string{"learn"}, wrong, []string{"--", python, "-B", script, s.folder, s.orders})

		running := programs.Launch(t, "service", nil, programs.Path(t, "lancemaster"), args...)

		running.ExpectLine("give learn the folder " + regexp.QuoteMeta(s.folder))
		running.Kill()
	}
}
