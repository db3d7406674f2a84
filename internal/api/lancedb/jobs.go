package lancedb

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/joblist"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// createIndex starts a job and answers at once.
func (c *call) createIndex(body []byte) (any, error) {
	var given map[string]json.RawMessage
	if err := json.Unmarshal(body, &given); err != nil {
		return nil, invalid("the request is no JSON: %v", err)
	}
	if err := unwrapPlugin(given); err != nil {
		return nil, err
	}
	var kind string
	if raw, ok := given["index_type"]; ok && json.Unmarshal(raw, &kind) == nil {
		ours, built := typeNamed(kind)
		if !built {
			return nil, invalid("indexes of the type %.64s are not built here", kind).Then(remedy.Do("choose " + builtTypes()))
		}
		kind = ours
	}
	table, err := c.table()
	if err != nil {
		return nil, err
	}
	s := intake.Submission{Table: table, IndexType: kind, Mutation: mutation.Replace, RequestID: c.requestID(), Properties: map[string]string{}}
	if err := choose(&s, given); err != nil {
		return nil, err
	}
	s.IndexName = cmp.Or(s.IndexName, strings.ReplaceAll(s.Column, "`", "")+"_idx") // their clients wait for this name
	keep := c.r.URL.Query().Get("exist_ok") == "true"
	if keep {
		s.Mutation = mutation.Create
	}
	made, err := c.submit(s)
	if p, ok := errors.AsType[*api.Problem](err); ok && keep {
		switch {
		case p.Code == refuse.CodeIndexExists:
			return struct{}{}, nil
		case p.Code == refuse.CodeFenceHeld && c.builds(p.Holder): // somebody else is creating it; wait with them
			return created(p.Holder), nil
		}
	}
	if err != nil {
		return nil, err
	}
	if made.Job == nil {
		return struct{}{}, nil
	}
	return created(made.Job.ID), nil
}

// builds reports whether a job builds an index. If it holds the name of another build, it builds the same index.
func (c *call) builds(id job.ID) bool {
	j, err := c.look(id)
	return err == nil && j.Spec.Mutation.Builds() && (j.State == job.StateCommitted || !j.State.Terminal() && j.Cancelled == nil)
}

// refreshTime bounds the wait for a job that has ended to free its index name.
const refreshTime = time.Minute

// submit submits a job. One that has ended holds its name until the catalog is refreshed. Clients know nothing of that,
// so this waits for it.
func (c *call) submit(s intake.Submission) (api.Submitted, error) {
	for end := time.Now().Add(refreshTime); ; {
		made, err := ask[api.Submitted](c, http.MethodPost, "/jobs", nil, s)
		p, refused := errors.AsType[*api.Problem](err)
		if !refused || p.Code != refuse.CodeFenceHeld || time.Now().After(end) {
			return made, err
		}
		if j, failed := c.look(p.Holder); failed != nil || !j.State.Terminal() || j.State == job.StateUnknown {
			return made, err
		}
		select {
		case <-c.ctx.Done():
			return made, err
		case <-time.After(5 * pause):
		}
	}
}

func (c *call) look(id job.ID) (api.Job, error) {
	return ask[api.Job](c, http.MethodGet, fmt.Sprintf("/jobs/%d", id), nil, nil)
}

func created(id job.ID) any {
	text := strconv.FormatInt(int64(id), 10)
	return map[string]string{"job_id": text, "transaction_id": text}
}

// requestID makes a request that is repeated one job. Calls of our own API are repeated, too.
func (c *call) requestID() string {
	return cmp.Or(c.r.Header.Get("X-Request-Id"), client.NewRequestID())
}

func builtTypes() string {
	var names []string
	for _, d := range indextype.All() {
		names = append(names, typeName(d.Name))
	}
	return strings.Join(names, ", ")
}

// dropIndex answers when the index is gone: their clients have no way to wait.
func (c *call) dropIndex(_ []byte) (any, error) {
	table, err := c.table()
	if err != nil {
		return nil, err
	}
	made, err := c.submit(intake.Submission{
		Table: table, Mutation: mutation.Drop, IndexName: c.r.PathValue("name"), RequestID: c.requestID(),
	})
	if err != nil {
		return nil, err
	}
	for j := *made.Job; ; {
		switch {
		case j.State == job.StateCommitted:
			return struct{}{}, nil
		case j.State.Terminal():
			return nil, invalid("the index was not dropped: %s", j.Result.Message)
		}
		id := j.ID
		j, err = ask[api.Job](c, http.MethodGet, fmt.Sprintf("/jobs/%d", id), url.Values{
			"wait": {"20s"}, "after_revision": {strconv.FormatInt(int64(j.Revision), 10)},
		}, nil)
		select {
		case <-c.ctx.Done():
			return nil, invalid("job %d has yet to drop the index", id).Then(remedy.Run("see what it waits for with", id.Command("explain")))
		case <-time.After(pause): // a master that stops holds no call back
		}
		if err != nil {
			return nil, err
		}
	}
}

func idOf(j api.Job) string { return strconv.FormatInt(int64(j.ID), 10) }

// The states of a job. Their clients take any other for one that still runs.
const (
	inProgress = "IN_PROGRESS"
	done       = "DONE"
	failed     = "FAILED"
	cancelled  = "CANCELLED"
)

func stateOf(j api.Job) string {
	switch {
	case j.State == job.StateCommitted, j.Result != nil && j.Result.Reason == job.ReasonIfConditionNoop:
		return done
	case !j.State.Terminal():
		return inProgress
	case j.Result != nil && (j.Result.Reason == job.ReasonCancelled || j.Result.Reason == job.ReasonCancelledBeforeDispatch):
		return cancelled
	}
	return failed
}

func (c *call) job(body []byte) (api.Job, error) {
	var asked struct {
		ID string `json:"job_id"`
	}
	if err := json.Unmarshal(body, &asked); err != nil {
		return api.Job{}, invalid("the request is no JSON: %v", err)
	}
	return c.jobByID(asked.ID)
}

func (c *call) jobByID(text string) (api.Job, error) {
	id, err := strconv.ParseInt(text, 10, 64)
	if err != nil || id <= 0 {
		return api.Job{}, &api.Problem{Code: refuse.CodeNotFound, Detail: fmt.Sprintf("there is no job %.64q", text)}
	}
	return c.look(job.ID(id))
}

func message(j api.Job) string {
	if j.Result == nil {
		return ""
	}
	return j.Result.Message
}

func (c *call) describeJob(body []byte) (any, error) {
	j, err := c.job(body)
	if err != nil {
		return nil, err
	}
	out := map[string]any{
		"job_id": idOf(j), "job_type": j.Spec.Mutation.Def().LanceDB, "job_state": stateOf(j), "creation_ms": int64(j.CreatedAt), "failure": nil,
		"spec": map[string]any{"column": j.Spec.Column, "index_type": typeName(j.Spec.IndexType), "name": j.Target.IndexName},
	}
	if stateOf(j) == failed {
		out["failure"] = map[string]any{"phase": "execute", "message": message(j), "retryable": false}
	}
	if p := j.Progress; p != nil {
		out["progress"] = map[string]any{"phase": p.Stage, "rows_planned": p.Total, "rows_remaining": max(p.Total-p.Done, 0)}
	}
	return out, nil
}

// mostPages bounds what one call looks through.
const mostPages = 20

// statesOf are our states that can be one of theirs.
var statesOf = map[string]string{"in_progress": "PENDING,RUNNING", "succeeded": "COMMITTED,NOT_COMMITTED", "failed": "NOT_COMMITTED,UNKNOWN", "canceled": "NOT_COMMITTED"}

// shown are the states in a list of jobs, which has other words.
var shown = map[string]string{inProgress: "in_progress", done: "succeeded", failed: "failed", cancelled: "canceled"}

// jobFilter is a request for a list of jobs.
type jobFilter struct {
	Database string `json:"database"` // see checkFields
	Table    *struct {
		Database string `json:"db_name"`
		ID       struct {
			Path []string `json:"namespace_path"`
			Name string   `json:"table_name"`
		} `json:"table_id"`
	} `json:"table_ref"`
	State string   `json:"state"`
	Types []string `json:"job_types"`
	Since int64    `json:"created_at_gte_millis"`
	Until int64    `json:"created_at_lt_millis"`
	Limit int      `json:"limit"`
	Token string   `json:"page_token"`
}

func (c *call) jobFilter(body []byte) (jobFilter, error) {
	asked := jobFilter{Limit: joblist.DefaultPageLimit}
	strict := json.NewDecoder(bytes.NewReader(body))
	strict.DisallowUnknownFields()
	if err := strict.Decode(&asked); err != nil && !errors.Is(err, io.EOF) {
		return asked, invalid("the request cannot be read: %v", err)
	}
	if asked.Table != nil {
		return asked, c.useDatabase(asked.Table.Database)
	}
	return asked, nil
}

func (c *call) listJobs(body []byte) (any, error) {
	asked, err := c.jobFilter(body)
	if err != nil {
		return nil, err
	}
	catalog, _, err := c.place()
	if err != nil {
		return nil, err
	}
	query := url.Values{"catalog": {catalog}}
	if states := statesOf[asked.State]; states != "" {
		query.Set("state", states)
	}
	if asked.Table != nil {
		query.Set("table", strings.Join(slices.Concat([]string{catalog}, asked.Table.ID.Path, []string{asked.Table.ID.Name}), "/"))
	}
	for name, at := range map[string]int64{"since": asked.Since, "until": asked.Until} {
		if at > 0 {
			query.Set(name, time.UnixMilli(at).UTC().Format(time.RFC3339Nano))
		}
	}
	list := []map[string]any{}
	// Each page is as long as what is missing, so that a filter leaves none out. A client goes on where this ends early.
	most := min(max(asked.Limit, 1), joblist.MaxPageLimit)
	for range mostPages {
		left := most - len(list)
		if left == 0 {
			break
		}
		query.Set("limit", strconv.Itoa(left))
		query.Set("page_token", asked.Token)
		page, err := ask[api.Jobs](c, http.MethodGet, "/jobs", query, nil)
		if err != nil {
			return nil, err
		}
		for _, j := range page.Jobs {
			kind, state := j.Spec.Mutation.Def().LanceDB, shown[stateOf(j)]
			if (asked.State == "" || asked.State == state) && (len(asked.Types) == 0 || slices.Contains(asked.Types, kind)) {
				list = append(list, map[string]any{"job_id": idOf(j), "table": j.Target.Table, "job_type": kind, "state": state, "created_at_millis": int64(j.CreatedAt)})
			}
		}
		if asked.Token = page.Next; asked.Token == "" {
			break
		}
	}
	out := map[string]any{"jobs": list, "page_token": nil}
	if asked.Token != "" {
		out["page_token"] = asked.Token
	}
	return out, nil
}

// cancelJob is accepted for a job that has ended, too.
func (c *call) cancelJob(body []byte) (any, error) {
	j, err := c.job(body)
	if err == nil && !j.State.Terminal() {
		_, err = ask[api.Job](c, http.MethodPost, fmt.Sprintf("/jobs/%d/cancel", j.ID), nil, api.Verb{Note: "by a LanceDB client"})
	}
	if err != nil && j.ID != 0 { // it may have ended meanwhile, or have been cancelled by a call whose answer was lost
		if now, failed := c.look(j.ID); failed == nil && now.State.Terminal() {
			err = nil
		}
	}
	return struct{}{}, err
}

// describeTransaction is describeJob of the Namespace protocol.
func (c *call) describeTransaction(_ []byte) (any, error) {
	j, err := c.jobByID(c.r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	status := map[string]string{inProgress: "Running", done: "Succeeded", failed: "Failed", cancelled: "Canceled"}[stateOf(j)]
	if j.State == job.StatePending {
		status = "Queued"
	}
	return map[string]any{"status": status, "properties": map[string]string{"message": message(j)}}, nil
}

const (
	// maxData bounds how much of an insert is read before it is refused. A client that is answered earlier sees a broken
	// connection, and no text.
	maxData = 1 << 30
	// lookTime bounds the look for where the table is.
	lookTime = 5 * time.Second
)

// ofData are the calls that read and write rows.
var ofData = []string{"query", "insert", "update", "delete", "merge_insert", "count_rows", "create", "explain_plan", "analyze_plan"}

// elsewhere answers calls for data, and all that we do not have.
func (f *front) elsewhere(w http.ResponseWriter, r *http.Request) {
	control := http.NewResponseController(w)
	told := "lancemaster does not have this call: it manages indexes"
	if rest, ok := strings.CutPrefix(strings.TrimSuffix(r.URL.Path, "/"), "/v1/table/"); ok {
		id, what, _ := strings.Cut(rest, "/")
		r.SetPathValue("id", id)
		ctx, cancel := context.WithTimeout(r.Context(), lookTime)
		defer cancel()
		c := f.newCall(ctx, r)
		t, err := c.inspect()
		if p, refused := errors.AsType[*api.Problem](err); refused && (p.Code == refuse.CodeUnauthenticated || p.Code == refuse.CodePermission) {
			writeError(w, r, p)
			return
		}
		if slices.Contains(ofData, what) {
			_ = control.SetReadDeadline(time.Now().Add(patience)) // each of our servers' connections can
			told = "not served here: this connection is for indexes; read and write the storage directly"
			if err == nil {
				told += c.howToOpen(t)
			}
		}
	}
	_, _ = io.CopyN(io.Discard, r.Body, maxData)              // it is refused, however much of it arrives
	_ = control.SetWriteDeadline(time.Now().Add(time.Minute)) // the time for it began with the request
	writeError(w, r, &api.Problem{Status: http.StatusNotAcceptable, Detail: told})
}

// howToOpen is the call that opens a table at its storage, to end a message with. LanceDB finds it by its name only if
// its folder has that name.
func (c *call) howToOpen(t api.Table) string {
	location, _, err := c.storage(t)
	if err != nil {
		return ""
	}
	folder := location
	if strings.Contains(location, "://") { // else a question mark is part of a path
		folder, _, _ = strings.Cut(location, "?")
	}
	name := path.Base(c.nameOf(c.r.PathValue("id")))
	if place, named := strings.CutSuffix(folder, "/"+name+lance.Suffix); named {
		return fmt.Sprintf(": lancedb.connect(%q).open_table(%q)", place+location[len(folder):], name)
	}
	return fmt.Sprintf(": lance.dataset(%q)", location)
}
