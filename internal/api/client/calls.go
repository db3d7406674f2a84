package client

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

func get[T any](ctx context.Context, c *Client, what string, query url.Values, path string, args ...any) (T, error) {
	return call[T](ctx, c, request{method: http.MethodGet, path: api.Prefix + fmt.Sprintf(path, args...), query: query, what: what})
}

func change[T any](ctx context.Context, c *Client, what, method string, body any, path string, args ...any) (T, error) {
	return call[T](ctx, c, request{method: method, path: api.Prefix + fmt.Sprintf(path, args...), body: body, what: what})
}

// NewRequestID returns a random request id.
func NewRequestID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

// Submit asks for an index to be created, replaced or dropped.
func (c *Client) Submit(ctx context.Context, s intake.Submission) (api.Submitted, error) {
	return call[api.Submitted](ctx, c, request{method: http.MethodPost, path: api.Prefix + "/jobs", body: s,
		what: "the submission", repeatable: s.RequestID != "" || s.DryRun})
}

// SubmitBatch has the leader go on with many submissions, for up to wait. The answer has an item for each.
func (c *Client) SubmitBatch(ctx context.Context, b api.Batch, wait time.Duration) (api.BatchAnswer, error) {
	r := request{method: http.MethodPost, path: api.Prefix + "/jobs/batch", body: b, what: "the submission", repeatable: true, waits: wait}
	if wait > 0 {
		r.query = url.Values{"wait": {times.Duration(wait).String()}}
	}
	answer, err := call[api.BatchAnswer](ctx, c, r)
	if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == refuse.CodeNotFound {
		return answer, problem(refuse.CodeUnsupportedLevel, "the master is of an earlier release, which takes no batch of jobs", remedy.Do("upgrade the masters first"))
	}
	if err == nil && len(answer.Jobs) != len(b.Jobs) {
		return answer, problem(refuse.CodeInternal, fmt.Sprintf("the master has answered for %d of %d submissions", len(answer.Jobs), len(b.Jobs)),
			remedy.Run("see which were started with", remedy.Lancemaster("job", "list")))
	}
	return answer, err
}

// Jobs lists jobs; the names of the query are those of the API.
func (c *Client) Jobs(ctx context.Context, query url.Values) (api.Jobs, error) {
	return get[api.Jobs](ctx, c, "listing jobs", query, "/jobs")
}

// Job returns a job.
func (c *Client) Job(ctx context.Context, id job.ID) (api.Job, error) {
	return get[api.Job](ctx, c, "reading the job", nil, "/jobs/%d", id)
}

// WaitJob answers once the job's revision is above after, or after wait with the job as it then is.
func (c *Client) WaitJob(ctx context.Context, id job.ID, after job.Revision, wait time.Duration) (api.Job, error) {
	return call[api.Job](ctx, c, request{
		method: http.MethodGet, path: fmt.Sprintf("%s/jobs/%d", api.Prefix, id), what: "waiting for the job", waits: wait,
		query: url.Values{"after_revision": {strconv.FormatInt(int64(after), 10)}, "wait": {times.Duration(wait).String()}},
	})
}

// History returns what happened to a job.
func (c *Client) History(ctx context.Context, id job.ID) (api.History, error) {
	return get[api.History](ctx, c, "reading the job's history", nil, "/jobs/%d/history", id)
}

// Explain says why a job is where it is.
func (c *Client) Explain(ctx context.Context, id job.ID) (api.Explanation, error) {
	return get[api.Explanation](ctx, c, "explaining the job", nil, "/jobs/%d/explain", id)
}

// Cancel ends a job that has not begun.
func (c *Client) Cancel(ctx context.Context, id job.ID, v api.Verb) (api.Job, error) {
	return change[api.Job](ctx, c, fmt.Sprintf("cancelling job %d", id), http.MethodPost, v, "/jobs/%d/cancel", id)
}

// Retry submits a job's request again, as a new job.
func (c *Client) Retry(ctx context.Context, id job.ID, r api.Retry) (api.Submitted, error) {
	return call[api.Submitted](ctx, c, request{method: http.MethodPost, path: fmt.Sprintf("%s/jobs/%d/retry", api.Prefix, id), body: r,
		what: fmt.Sprintf("retrying job %d", id), repeatable: r.RequestID != ""})
}

// releaseTime is how long a force release may take: the leader reads the table and refreshes the catalog's metadata first.
const releaseTime = time.Minute

// ForceRelease releases what an UNKNOWN job holds. One that is released already is answered with its record.
func (c *Client) ForceRelease(ctx context.Context, id job.ID, v api.Verb) (api.Job, error) {
	return call[api.Job](ctx, c, request{method: http.MethodPost, path: fmt.Sprintf("%s/jobs/%d/force-release", api.Prefix, id), body: v,
		what: fmt.Sprintf("releasing job %d", id), repeatable: true, waits: releaseTime})
}

// ReleaseSlot releases the slot of a job that has ended.
func (c *Client) ReleaseSlot(ctx context.Context, id job.ID, v api.Verb) (api.Job, error) {
	return change[api.Job](ctx, c, fmt.Sprintf("releasing the slot of job %d", id), http.MethodPost, v, "/jobs/%d/release-slot", id)
}

// Inspect shows what a table holds.
func (c *Client) Inspect(ctx context.Context, in api.Inspect) (api.Table, error) {
	query := url.Values{"table": {in.Table}}
	if in.Column != "" {
		query.Set("column", in.Column)
	}
	if in.Catalog != "" {
		query.Set("catalog", in.Catalog)
	}
	if in.Writes {
		query.Set("writes", "true")
	}
	return get[api.Table](ctx, c, "reading the table", query, "/tables/inspect")
}

// Catalogs returns all catalogs.
func (c *Client) Catalogs(ctx context.Context) (api.Catalogs, error) {
	return get[api.Catalogs](ctx, c, "listing catalogs", nil, "/catalogs")
}

// Catalog returns a catalog.
func (c *Client) Catalog(ctx context.Context, name string) (api.Catalog, error) {
	return get[api.Catalog](ctx, c, "reading the catalog", nil, "/catalogs/%s", url.PathEscape(name))
}

// CheckCatalog has a master try the access to a catalog.
func (c *Client) CheckCatalog(ctx context.Context, name string) (api.CatalogCheck, error) {
	return get[api.CatalogCheck](ctx, c, "checking the catalog", nil, "/catalogs/%s/check", url.PathEscape(name))
}

// CatalogTables returns the names of up to limit tables in a catalog, also in its folders.
func (c *Client) CatalogTables(ctx context.Context, name string, limit int) (api.TableNames, error) {
	query := url.Values{"deep": {"true"}, "limit": {strconv.Itoa(limit)}}
	return get[api.TableNames](ctx, c, "listing tables", query, "/catalogs/%s/tables", url.PathEscape(name))
}

// PutCatalog creates a catalog, or changes the revision that it carries.
func (c *Client) PutCatalog(ctx context.Context, v catalog.Catalog) (api.Catalog, error) {
	return call[api.Catalog](ctx, c, request{
		method: http.MethodPut, path: api.Prefix + "/catalogs/" + url.PathEscape(v.Name), what: "the change of the catalog", body: api.CatalogOf(v),
		query: url.Values{"expected_revision": {strconv.FormatInt(v.Revision, 10)}},
	})
}

// RemoveCatalog removes a catalog.
func (c *Client) RemoveCatalog(ctx context.Context, name string) (api.Catalog, error) {
	return change[api.Catalog](ctx, c, "removing the catalog", http.MethodDelete, nil, "/catalogs/%s", url.PathEscape(name))
}

// Backends returns all backends.
func (c *Client) Backends(ctx context.Context) (api.Backends, error) {
	return get[api.Backends](ctx, c, "listing workers", nil, "/backends")
}

// AddBackend registers a backend.
func (c *Client) AddBackend(ctx context.Context, b api.NewBackend) (api.Backend, error) {
	return change[api.Backend](ctx, c, "registering the backend", http.MethodPost, b, "/backends")
}

// RegisterWorker registers a worker; it may be done again and again.
func (c *Client) RegisterWorker(ctx context.Context, at job.Address) (api.Backend, error) {
	return call[api.Backend](ctx, c, request{method: http.MethodPost, path: api.Prefix + "/workers", body: at, what: "registering the worker", repeatable: true})
}

// WorkerStopped says that a worker stops on purpose.
func (c *Client) WorkerStopped(ctx context.Context, at job.Address) (api.Backend, error) {
	return call[api.Backend](ctx, c, request{method: http.MethodPost, path: api.Prefix + "/workers/stopped", body: at, what: "announcing the stop", repeatable: true})
}

// RemoveBackend removes a backend.
func (c *Client) RemoveBackend(ctx context.Context, id job.BackendID) (api.Backend, error) {
	return change[api.Backend](ctx, c, "removing the backend", http.MethodDelete, nil, "/backends/%d", id)
}

// DrainBackend sends no new jobs to a backend, or with drain false sends them again.
func (c *Client) DrainBackend(ctx context.Context, id job.BackendID, drain bool) (api.Backend, error) {
	verb := "undrain"
	if drain {
		verb = "drain"
	}
	return change[api.Backend](ctx, c, verb+"ing the backend", http.MethodPost, nil, "/backends/%d/%s", id, verb)
}

// Settings returns all settings.
func (c *Client) Settings(ctx context.Context) (api.Settings, error) {
	return get[api.Settings](ctx, c, "listing settings", nil, "/settings")
}

// ChangeSettings changes all the settings given, or none. Nil gives a setting its default back.
func (c *Client) ChangeSettings(ctx context.Context, values map[string]*string) (api.Settings, error) {
	body := struct {
		Values map[string]*string `json:"values"`
	}{values}
	return change[api.Settings](ctx, c, "the change of settings", http.MethodPatch, body, "/settings")
}

// SettingsHistory returns the newest changes: of one setting, or of all where name is empty.
func (c *Client) SettingsHistory(ctx context.Context, name string, limit int) (api.SettingsHistory, error) {
	query := url.Values{"limit": {strconv.Itoa(limit)}}
	if name != "" {
		query.Set("name", name)
	}
	return get[api.SettingsHistory](ctx, c, "reading the history of settings", query, "/settings/history")
}

// Tokens returns all access tokens, without their texts.
func (c *Client) Tokens(ctx context.Context) (api.Tokens, error) {
	return get[api.Tokens](ctx, c, "listing tokens", nil, "/tokens")
}

// CreateToken makes an access token.
func (c *Client) CreateToken(ctx context.Context, t api.NewToken) (api.CreatedToken, error) {
	return change[api.CreatedToken](ctx, c, "creating the token", http.MethodPost, t, "/tokens")
}

// RevokeToken makes an access token worthless.
func (c *Client) RevokeToken(ctx context.Context, name string) (job.Token, error) {
	return change[job.Token](ctx, c, "revoking the token", http.MethodDelete, nil, "/tokens/%s", url.PathEscape(name))
}

// Master is how one master sees itself, or why it does not say so.
type Master struct {
	Address string       `json:"address"`
	Node    *api.Node    `json:"node,omitempty"`
	Problem *api.Problem `json:"problem,omitempty"`
}

// Masters asks every master by itself, all at once. One that does not answer within 2 seconds has a problem.
func (c *Client) Masters(ctx context.Context) []Master {
	out := make([]Master, len(c.cfg.Addresses))
	var all sync.WaitGroup
	for i, address := range c.cfg.Addresses {
		all.Go(func() {
			out[i].Address = address
			if n, err := c.Node(ctx, address); err != nil {
				out[i].Problem, _ = errors.AsType[*api.Problem](err)
				if p := out[i].Problem; !strings.Contains(p.Detail, address) {
					p.Detail = address + ": " + p.Detail
				}
			} else {
				out[i].Node = &n
			}
		})
	}
	all.Wait()
	return out
}

// Node returns how one master sees itself. It is asked once, and not about the others.
func (c *Client) Node(ctx context.Context, address string) (out api.Node, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	r := request{method: http.MethodGet, path: api.Prefix + "/node"}
	if failed := c.attempt(ctx, ctx, address, r, func(answer *http.Response) error { return decode(answer, &out) }); failed != nil {
		return out, failed
	}
	return out, nil
}

// Live asks every master whether its process works. It tells them nothing, so on this machine no certificate is checked.
func (c *Client) Live(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	for _, address := range c.cfg.Addresses {
		ask := func(c *Client) error {
			r := request{method: http.MethodGet, path: "/livez"}
			if failed := c.attempt(ctx, ctx, address, r, func(answer *http.Response) error { return answer.Body.Close() }); failed != nil {
				return failed
			}
			return nil
		}
		if c.cfg.TLS == nil && OwnMachine(address) {
			unchecked, err := New(Config{Addresses: []string{address}, TLS: &tls.Config{InsecureSkipVerify: true}, Dial: c.cfg.Dial}) //nolint:gosec // see above
			if err != nil {
				return err
			}
			err = ask(unchecked)
			unchecked.Close()
			if err == nil {
				continue
			}
		}
		if err := ask(c); err != nil {
			return err
		}
	}
	return nil
}

// Cluster returns the members and what is to be done.
func (c *Client) Cluster(ctx context.Context) (api.Cluster, error) {
	return get[api.Cluster](ctx, c, "reading the cluster's status", nil, "/cluster")
}

// AddMember adds a member, or replaces one.
func (c *Client) AddMember(ctx context.Context, m api.NewMember) (members.MemberStatus, error) {
	return change[members.MemberStatus](ctx, c, "adding "+m.NodeID, http.MethodPost, m, "/cluster/members")
}

// RemoveMember takes a member out of the cluster.
func (c *Client) RemoveMember(ctx context.Context, nodeID string) error {
	_, err := change[struct{}](ctx, c, "removing "+nodeID, http.MethodDelete, nil, "/cluster/members/%s", url.PathEscape(nodeID))
	return err
}

// Transfer hands the leadership over and returns the new leader.
func (c *Client) Transfer(ctx context.Context, nodeID string) (string, error) {
	out, err := change[api.Transfer](ctx, c, "handing over the leadership", http.MethodPost, api.Transfer{NodeID: nodeID}, "/cluster/transfer")
	return out.NodeID, err
}

// Reopen ends a quarantine.
func (c *Client) Reopen(ctx context.Context, r api.Reopening) (api.Node, error) {
	return change[api.Node](ctx, c, "reopening the cluster", http.MethodPost, r, "/cluster/reopen")
}

// Snapshot writes a snapshot of the state to w and returns its size.
func (c *Client) Snapshot(ctx context.Context, w io.Writer) (size int64, err error) {
	r := request{method: http.MethodGet, path: api.Prefix + "/snapshot", what: "the snapshot", streams: true}
	var broken error // what is written already cannot be written again
	err = c.do(ctx, r, func(answer *http.Response) error {
		defer answer.Body.Close()
		size, broken = io.Copy(w, answer.Body)
		if broken == nil && size != answer.ContentLength {
			broken = io.ErrUnexpectedEOF
		}
		return nil
	})
	if err == nil && broken != nil {
		err = fmt.Errorf("the download broke off: %w", broken)
	}
	return size, err
}

// Rules returns the rules of upkeep.
func (c *Client) Rules(ctx context.Context) (api.Rules, error) {
	return get[api.Rules](ctx, c, "listing rules", nil, "/rules")
}

// ChangeRules adds, changes and removes rules: all of them or none.
func (c *Client) ChangeRules(ctx context.Context, b api.RulesBody) (api.Rules, error) {
	return change[api.Rules](ctx, c, "changing rules", http.MethodPatch, b, "/rules")
}

// Observe adds reports of what applications do.
func (c *Client) Observe(ctx context.Context, b api.Observations) (api.Observed, error) {
	return call[api.Observed](ctx, c, request{method: http.MethodPost, path: api.Prefix + api.ObservePath, body: b, what: "saving observations", repeatable: true})
}

// PreviewDeletions says what the rules of a restored journal would delete.
func (c *Client) PreviewDeletions(ctx context.Context) (api.DeletionPreview, error) {
	return get[api.DeletionPreview](ctx, c, "previewing deletions", nil, "/rules/confirmation")
}

// ConfirmRules lets deletions resume, if the rules are still those of a preview.
func (c *Client) ConfirmRules(ctx context.Context, preview string) error {
	_, err := change[struct{}](ctx, c, "confirming the rules", http.MethodPost, api.Confirmation{Preview: preview}, "/rules/confirmation")
	return err
}

// EditRules merges partial rules into the stored ones, or only says what that would lead to.
func (c *Client) EditRules(ctx context.Context, b api.EditRulesBody, dryRun bool) (api.EditedRules, error) {
	return call[api.EditedRules](ctx, c, request{
		method: http.MethodPost, path: api.Prefix + api.EditPath(dryRun), body: b, what: "changing rules", repeatable: dryRun, waits: api.EditTime,
	})
}

// RulesHistory returns up to limit changes, the newest first, of one rule or, if the pattern is empty, of all.
func (c *Client) RulesHistory(ctx context.Context, tables string, limit int) (api.RulesHistory, error) {
	return get[api.RulesHistory](ctx, c, "reading the rules' history", url.Values{"tables": {tables}, "limit": {strconv.Itoa(limit)}}, "/rules/history")
}

// Plan says what rules would change, and which jobs would follow.
func (c *Client) Plan(ctx context.Context, b api.PlanBody) (report.Plan, error) {
	return call[report.Plan](ctx, c, request{method: http.MethodPost, path: api.Prefix + "/rules/plan", body: b, what: "the plan", repeatable: true, waits: planTime})
}

// planTime is how long a plan may take beyond other calls: it reads every table.
const planTime = time.Minute

// Tables lists one page of tables.
func (c *Client) Tables(ctx context.Context, q report.Query) (report.Listing, error) {
	return get[report.Listing](ctx, c, "listing tables", url.Values{
		"search": {q.Search}, "condition": {string(q.Condition)}, "sort": {q.Sort}, "descending": {strconv.FormatBool(q.Descending)},
		"offset": {strconv.Itoa(q.Offset)}, "limit": {strconv.Itoa(q.Limit)},
	}, "/tables")
}

// Status says what needs attention, what runs, and what was gained.
func (c *Client) Status(ctx context.Context) (api.Status, error) {
	return get[api.Status](ctx, c, "reading the status", nil, "/status")
}

// CatchUp begins one, or says how far it is.
func (c *Client) CatchUp(ctx context.Context, ask report.CatchUp) (api.Backlog, error) {
	return call[api.Backlog](ctx, c, request{method: http.MethodPost, path: api.Prefix + "/tables/catch-up", body: ask, what: "the run", repeatable: true})
}

// TableHealth says how healthy a table is, and what will be done for it.
func (c *Client) TableHealth(ctx context.Context, table string) (report.TableHealth, error) {
	return get[report.TableHealth](ctx, c, "looking at the table", url.Values{"table": {table}}, "/tables/health")
}

// TableHealthWithSpace also says where the table's size goes.
func (c *Client) TableHealthWithSpace(ctx context.Context, table string) (report.TableHealth, error) {
	return get[report.TableHealth](ctx, c, "looking at the table", url.Values{"table": {table}, "space": {"true"}}, "/tables/health")
}

// AllTables returns the names of all tables in a catalog, page by page.
func (c *Client) AllTables(ctx context.Context, catalog string) (all api.TableNames, err error) {
	query := url.Values{"deep": {"true"}, "limit": {"10000"}}
	for {
		page, err := get[api.TableNames](ctx, c, "listing tables", query, "/catalogs/%s/tables", url.PathEscape(catalog))
		all.Tables, all.Skipped = append(all.Tables, page.Tables...), append(all.Skipped, page.Skipped...)
		if err != nil || page.Next == "" {
			return all, err
		}
		query.Set("page_token", page.Next)
	}
}
