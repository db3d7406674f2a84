//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// actor is the tests' name in the history.
const actor = "anonymous"

func ptr[T any](v T) *T { return &v }

// need fails the test if a call returned an error.
func (m *master) need(err error, what string, args ...any) {
	m.t.Helper()
	if err != nil {
		m.t.Fatalf("%s: %v", fmt.Sprintf(what, args...), err)
	}
}

func (m *master) submit(s intake.Submission) api.Submitted {
	m.t.Helper()
	answer, err := m.client.Submit(m.t.Context(), s)
	m.need(err, "submitting %s", s.IndexName)
	return answer
}

// admit submits a request that must become a new job, and returns the id.
func (m *master) admit(s intake.Submission) job.ID {
	m.t.Helper()
	answer := m.submit(s)
	if answer.Outcome != intake.SubmissionAdmitted || answer.Job == nil {
		m.t.Fatalf("submitting %s: %s, want ADMITTED", s.IndexName, answer.Outcome)
	}
	return answer.Job.ID
}

// refuse submits a request that must be refused with this code and these words. It returns the job that is in the way.
func (m *master) refuse(s intake.Submission, code refuse.Code, words ...string) (holder job.ID) {
	m.t.Helper()
	answer, err := m.client.Submit(m.t.Context(), s)
	p, ok := errors.AsType[*api.Problem](err)
	if !ok || p.Code != code {
		m.t.Fatalf("submitting %s: answer %+v, error %v; want a refusal with %s", s.IndexName, answer, err, code)
	}
	says(m.t, err, words...)
	return p.Holder
}

func (m *master) job(id job.ID) api.Job {
	m.t.Helper()
	j, err := m.client.Job(m.t.Context(), id)
	m.need(err, "getting job %d", id)
	return j
}

func (m *master) history(id job.ID) []job.Event {
	m.t.Helper()
	h, err := m.client.History(m.t.Context(), id)
	m.need(err, "the history of job %d", id)
	return h.Events
}

// list returns all jobs that match a filter of names and values.
func (m *master) list(filter ...string) (jobs []api.Job) {
	m.t.Helper()
	q := url.Values{"limit": {"1000"}}
	for pair := range slices.Chunk(filter, 2) {
		q.Set(pair[0], pair[1])
	}
	for {
		page, err := m.client.Jobs(m.t.Context(), q)
		m.need(err, "listing jobs")
		if jobs = append(jobs, page.Jobs...); page.Next == "" {
			return jobs
		}
		q.Set("page_token", page.Next)
	}
}

func idsOf(jobs []api.Job) []job.ID {
	ids := make([]job.ID, 0, len(jobs))
	for _, j := range jobs {
		ids = append(ids, j.ID)
	}
	return ids
}

// until polls a job until cond returns "". Until then, cond returns what is missing.
func (m *master) until(id job.ID, cond func(api.Job) (missing string)) (j api.Job) {
	m.t.Helper()
	programs.Eventually(m.t, patience, func() string {
		j = m.job(id)
		if missing := cond(j); missing != "" {
			return fmt.Sprintf("job %d: %s; it is %+v", id, missing, j)
		}
		return ""
	})
	return j
}

func (m *master) untilState(id job.ID, state job.State) api.Job {
	m.t.Helper()
	return m.until(id, func(j api.Job) string {
		if j.State == state {
			return ""
		}
		return fmt.Sprintf("it is %s, want %s", j.State, state)
	})
}

// untilDone waits until a job is COMMITTED, its refresh is DONE, and it holds nothing.
func (m *master) untilDone(id job.ID) api.Job {
	m.t.Helper()
	return m.until(id, func(j api.Job) string {
		if j.State == job.StateCommitted && j.Refresh.State == job.RefreshDone && !j.FenceHeld && !j.SlotHeld && !j.IsOpen {
			return ""
		}
		return "want COMMITTED, refresh DONE, nothing held"
	})
}

// set changes settings, given as names and values.
func (m *master) set(nameValues ...string) {
	m.t.Helper()
	values := map[string]*string{}
	for pair := range slices.Chunk(nameValues, 2) {
		values[pair[0]] = &pair[1]
	}
	_, err := m.client.ChangeSettings(m.t.Context(), values)
	m.need(err, "setting %q", nameValues)
}

func (m *master) settings() map[string]string {
	m.t.Helper()
	all, err := m.client.Settings(m.t.Context())
	m.need(err, "listing settings")
	out := map[string]string{}
	for _, s := range all.Settings {
		out[s.Name] = s.Value
	}
	return out
}

// putCatalog creates or changes a catalog.
func (m *master) putCatalog(c catalog.Catalog) api.Catalog {
	m.t.Helper()
	got, err := m.client.PutCatalog(m.t.Context(), c)
	m.need(err, "putting catalog %s", c.Name)
	return got
}

// register adds the backend and waits until it is alive.
func (m *master) register(b *scriptedBackend) job.BackendID {
	m.t.Helper()
	added, err := m.client.AddBackend(m.t.Context(), b.Registration())
	m.need(err, "adding a backend")
	m.untilAlive(added.ID)
	return added.ID
}

func (m *master) backends() []api.Backend {
	m.t.Helper()
	all, err := m.client.Backends(m.t.Context())
	m.need(err, "listing workers")
	return all.Backends
}

func (m *master) untilAlive(id job.BackendID) {
	m.t.Helper()
	programs.Eventually(m.t, patience, func() string {
		for _, b := range m.backends() {
			if b.ID == id && b.Alive {
				return ""
			}
		}
		return fmt.Sprintf("backend %d is not alive", id)
	})
}

// Datasets of the repository's fixtures.
const (
	typed     = "typed.lance"
	indexed   = "indexed.lance"
	casetwins = "casetwins.lance"
)

func fixture(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("..", "..", "..", "testdata", "lance", name))
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// createLocal asks for an IVF_PQ index on a fixture.
func createLocal(t *testing.T, dataset, index string) intake.Submission {
	t.Helper()
	return intake.Submission{
		Catalog: "local", Database: "db", Name: "t", Table: fixture(t, dataset), IndexName: index, Mutation: mutation.Create,
		IndexType: "ivf_pq", Column: "vec", Properties: properties("num_partitions", "2", "num_sub_vectors", "2"),
	}
}

func properties(keyValues ...string) map[string]string {
	out := map[string]string{}
	for pair := range slices.Chunk(keyValues, 2) {
		out[pair[0]] = pair[1]
	}
	return out
}

// createRemote asks for a BTREE index on a dataset that the master cannot read.
func createRemote(catalog, uri, index string) intake.Submission {
	return jobtest.Submission(mutation.Create, catalog, uri, index)
}

// dropLocal asks for a DROP on a fixture.
func dropLocal(t *testing.T, dataset, index string) intake.Submission {
	t.Helper()
	return intake.Submission{Catalog: "local", Database: "db", Name: "t", Table: fixture(t, dataset), IndexName: index, Mutation: mutation.Drop}
}

// none returns a refresher that does nothing.
func none() catalog.Refresher { return catalog.Refresher{Kind: catalog.RefresherNone} }

// failing returns a refresher that always fails, since nobody listens on port 1.
func failing() catalog.Refresher {
	return catalog.Refresher{Kind: "http", URL: "http://127.0.0.1:1/refresh", Timeout: times.Duration(time.Second)}
}
