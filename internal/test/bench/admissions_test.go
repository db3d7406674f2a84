//go:build bench

package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

const patience = time.Minute

// BenchmarkAdmissions submits jobs to one master, and puts the same bytes into one etcd under the request's id. Both
// sync before they answer. They take turns, so that a change in the machine's load hits both.
func BenchmarkAdmissions(b *testing.B) {
	const turns = 10
	for _, load := range []struct {
		name              string
		clients, requests int
	}{{"1 client", 1, 10_000}, {"64 clients", 64, 50_000}} {
		b.Run(load.name, func(b *testing.B) {
			m, e := startMaster(b), startEtcd(b)
			each := scaled(b, load.requests/turns)
			var ours, theirs time.Duration
			for turn := range turns {
				requests := submissions(b, turn*each, each)
				ours += send(b, load.clients, requests, func(ctx context.Context, r request) error { return m.submit(ctx, r.body) })
				theirs += send(b, load.clients, requests, func(ctx context.Context, r request) error { return e.put(ctx, r.id, r.body) })
			}
			all := float64(turns * each)
			m.proc.Terminate()
			e.proc.Kill()
			cpu := func(p *programs.Process) float64 {
				return float64((p.Cmd.ProcessState.UserTime() + p.Cmd.ProcessState.SystemTime()).Microseconds()) / all
			}
			figure("durable admissions, "+load.name,
				fmt.Sprintf("%.0f/s, %.2fx; %.0f µs of CPU each", all/ours.Seconds(), theirs.Seconds()/ours.Seconds(), cpu(m.proc)),
				fmt.Sprintf("etcd: %.0f puts/s; %.0f µs of CPU each", all/theirs.Seconds(), cpu(e.proc)), "at least 0.5x")
		})
	}
}

type request struct {
	id   string
	body []byte
}

// submissions each ask for an index on another table. They bring version and schema along, so no table is read.
func submissions(b *testing.B, first, n int) []request {
	b.Helper()
	requests := make([]request, n)
	for i := range requests {
		s := jobtest.Submission(mutation.Create, "lake", fmt.Sprintf("s3://bucket/table_%d.lance", first+i), "id_idx")
		s.RequestID, s.Name = randomUUID(), fmt.Sprint("table_", first+i)
		body, err := json.Marshal(s)
		must(b, err)
		requests[i] = request{s.RequestID, body}
	}
	return requests
}

// send returns how long some clients take for all requests. Each client waits for one answer before it sends again.
func send(b *testing.B, clients int, requests []request, do func(context.Context, request) error) time.Duration {
	b.Helper()
	var taken atomic.Int64
	group, ctx := errgroup.WithContext(b.Context())
	began := time.Now()
	for range clients {
		group.Go(func() error {
			for i := taken.Add(1); i <= int64(len(requests)); i = taken.Add(1) {
				if err := do(ctx, requests[i-1]); err != nil {
					return err
				}
			}
			return nil
		})
	}
	must(b, group.Wait())
	return time.Since(began)
}

// master is a cluster of one member. No worker takes its jobs, so its quotas are raised; all else is default.
type master struct {
	proc   *programs.Process
	url    string
	client *http.Client
}

func startMaster(b *testing.B) *master {
	b.Helper()
	at := programs.FreeAddresses(b, 3)
	m := &master{
		url:    "http://" + at[0] + api.Prefix + "/jobs",
		client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64}, Timeout: patience},
		proc: programs.Launch(b, "lancemaster", nil, programs.Path(b, "lancemaster"), "serve", "--data-dir", filepath.Join(b.TempDir(), "data"),
			"--http-listen", at[0], "--report-listen", at[1], "--raft-listen", at[2]),
	}
	c, err := client.New(client.Config{Addresses: at[:1], Timeout: patience})
	must(b, err)
	defer c.Close()
	programs.Eventually(b, patience, func() string {
		if node, err := c.Node(b.Context(), at[0]); err != nil || !node.Ready {
			return fmt.Sprint("the master is not ready: ", node.NotReady, err)
		}
		return ""
	})
	_, err = c.ChangeSettings(b.Context(), map[string]*string{
		"admission.enabled": new("true"), "admission.max_unresolved_global": new("100000"), "admission.max_unresolved_per_catalog": new("100000"),
	})
	must(b, err)
	_, err = c.PutCatalog(b.Context(), catalog.Catalog{Name: "lake", Store: "objects"})
	must(b, err)
	return m
}

func (m *master) submit(ctx context.Context, body []byte) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, m.url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	answer, err := m.client.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err == nil && !bytes.Contains(text, []byte(`"outcome":"admitted"`)) {
		return fmt.Errorf("the job was not admitted: %s", text)
	}
	return err
}
