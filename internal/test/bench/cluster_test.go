//go:build bench

package bench

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/test/programs"
	"github.com/lancemaster/lancemaster/internal/test/simworker"
)

func procFile(b *testing.B, p *programs.Process, name string) string {
	b.Helper()
	text, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(p.Pid()), name))
	must(b, err)
	return string(text)
}

func cpuOf(b *testing.B, p *programs.Process) time.Duration {
	b.Helper()
	const utime, tick = 13, 10 * time.Millisecond
	var user, system int64
	_, err := fmt.Sscan(strings.Join(strings.Fields(procFile(b, p, "stat"))[utime:], " "), &user, &system)
	must(b, err)
	return time.Duration(user+system) * tick
}

func megabytes(b *testing.B, p *programs.Process, field string) int64 {
	b.Helper()
	kib, err := strconv.ParseInt(regexp.MustCompile(field + `:\s*(\d+)`).FindStringSubmatch(procFile(b, p, "status"))[1], 10, 64)
	must(b, err)
	return kib * 1024 / 1e6
}

// cluster is three masters.
type cluster struct {
	*client.Client
	b       *testing.B
	masters []*member
}

type member struct {
	*programs.Process
	name, api, dir string
	args           []string
}

func startCluster(b *testing.B) *cluster {
	b.Helper()
	at := programs.FreeAddresses(b, 9)
	apis, reports, peers := at[:3], at[3:6], at[6:]
	c := &cluster{b: b}
	for n, address := range apis {
		m := &member{name: fmt.Sprint("m", n), api: address, dir: filepath.Join(b.TempDir(), "data")}
		m.args = []string{
			"serve", "--node-id", m.name, "--data-dir", m.dir, "--cluster-members", fmt.Sprintf("m0=%s,m1=%s,m2=%s", peers[0], peers[1], peers[2]),
			"--http-listen", address, "--report-listen", reports[n], "--raft-listen", peers[n], "--http-debug-listen", "127.0.0.1:0",
		}
		c.masters = append(c.masters, m)
		c.launch(m)
	}
	var err error
	c.Client, err = client.New(client.Config{Addresses: apis, Timeout: patience})
	must(b, err)
	b.Cleanup(c.Close)
	c.leader()
	return c
}

func (c *cluster) launch(m *member) {
	env := []string{"AWS_EC2_METADATA_DISABLED=true", "AWS_ACCESS_KEY_ID=simulated", "AWS_SECRET_ACCESS_KEY=simulated"}
	m.Process = programs.Launch(c.b, m.name, env, programs.Path(c.b, "lancemaster"), m.args...)
}

// leader waits until there is one.
func (c *cluster) leader() (leader *member) {
	programs.Eventually(c.b, patience, func() string {
		for _, m := range c.masters {
			if !m.Running() {
				continue
			}
			if node, err := c.Node(c.b.Context(), m.api); err == nil && node.Ready {
				leader = m
				return ""
			}
		}
		return "no master leads"
	})
	return leader
}

// send calls the leader without the client, and wants a success.
func (c *cluster) send(m *member, method, path, body string) {
	request, err := http.NewRequestWithContext(c.b.Context(), method, "http://"+m.api+path, strings.NewReader(body))
	must(c.b, err)
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	must(c.b, err)
	defer response.Body.Close()
	if text, err := io.ReadAll(response.Body); err != nil || response.StatusCode != http.StatusOK {
		c.b.Fatalf("%s: %s %s, %v", path, response.Status, text, err)
	}
}

func (c *cluster) set(name, value string) {
	_, err := c.ChangeSettings(c.b.Context(), map[string]*string{name: &value})
	must(c.b, err)
}

func (c *cluster) addWorkers(n int, cfg simworker.Config) {
	for range n {
		w, err := simworker.Start(cfg)
		must(c.b, err)
		c.b.Cleanup(func() { must(c.b, w.Stop(context.Background())) })
		_, err = c.RegisterWorker(c.b.Context(), w.Address())
		must(c.b, err)
	}
}

// serve makes a lake a catalog, on loopback.
func (c *cluster) serve(l *lake) {
	store := httptest.NewServer(l)
	c.b.Cleanup(store.Close)
	c.set("admission.enabled", "true")
	_, err := c.PutCatalog(c.b.Context(), catalog.Catalog{
		Name: "lake", Root: lakeRoot, Refresher: catalog.Refresher{Kind: catalog.RefresherNone},
		Options: []catalog.Option{{Key: "allow_http", Value: "true"}, {Key: "aws_endpoint", Value: store.URL}},
	})
	must(c.b, err)
}
