package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/joblist"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/admission"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// What to do next after a lost answer.
const ()

var (
	lookAtJob    = remedy.Run("look at the job before asking again", remedy.Lancemaster("job", "show"))
	repeatBatch  = remedy.Do("send the same call again: each request_id is admitted once")
	repeatSubmit = remedy.Run("send it again with the same request_id: it is admitted once; without one, look for the job first", remedy.Lancemaster("job", "list"))
)

type jobID struct {
	ID job.ID `path:"id" minimum:"1"`
}

func (s *Server) registerJobs() {
	register(s, operation{id: "submit-job", method: http.MethodPost, path: "/jobs", role: authz.RoleMaintain, access: writes, scoped: true,
		summary: "Create, replace, drop or check an index, maintain, verify or repair a table, change a pin, or undo a job", lost: repeatSubmit}, s.submit)
	register(s, operation{id: "submit-batch", method: http.MethodPost, path: "/jobs/batch", role: authz.RoleMaintain, access: writes, scoped: true,
		summary: "Submit many jobs as locks and quotas allow, and say how far each is", lost: repeatBatch}, s.submitBatch)
	register(s, operation{id: "list-jobs", method: http.MethodGet, path: "/jobs", role: authz.RoleRead, access: reads, scoped: true,
		summary: "List jobs, the newest first"}, s.listJobs)
	register(s, operation{id: "get-job", method: http.MethodGet, path: "/jobs/{id}", role: authz.RoleRead, access: reads, scoped: true,
		summary: "Show a job, or wait for its next change"}, s.getJob)
	register(s, operation{id: "get-job-history", method: http.MethodGet, path: "/jobs/{id}/history", role: authz.RoleRead, access: reads, scoped: true,
		summary: "Show what happened to a job"}, s.history)
	register(s, operation{id: "explain-job", method: http.MethodGet, path: "/jobs/{id}/explain", role: authz.RoleRead, access: reads, scoped: true,
		summary: "Say why a job is where it is"}, s.explain)
	register(s, operation{id: "cancel-job", method: http.MethodPost, path: "/jobs/{id}/cancel", role: authz.RoleMaintain, access: writes, scoped: true,
		summary: "Cancel a job", lost: lookAtJob}, s.cancel)
	register(s, operation{id: "retry-job", method: http.MethodPost, path: "/jobs/{id}/retry", role: authz.RoleMaintain, access: writes, scoped: true,
		summary: "Submit the request of a failed or cancelled job again, as a new job", lost: repeatSubmit}, s.retry)
	register(s, operation{id: "force-release-job", method: http.MethodPost, path: "/jobs/{id}/force-release", role: authz.RoleOperate, access: writes,
		summary: "Release the lock and the slot of an UNKNOWN job", lost: remedy.Do("send it again: a job that is released already is answered with its record")}, s.forceRelease)
	register(s, operation{id: "release-slot", method: http.MethodPost, path: "/jobs/{id}/release-slot", role: authz.RoleOperate, access: writes,
		summary: "Release the slot of a job that has ended", lost: lookAtJob}, s.releaseSlot)
}

// JobOf is a record as the API shows it, without what only heartbeats and settings tell.
func JobOf(rec *job.Record) Job {
	j := Job{Record: rec.Shown(), FenceHeld: rec.HoldsFence(), SlotHeld: rec.HoldsSlot(), IsOpen: rec.Open(), Damaged: rec.LeftDamage(), Why: rec.Why()}
	if rec.Result != nil && len(rec.Result.Remarks) > 0 {
		j.Summary = rec.Result.Cause()
	}
	return j
}

// view shows a record.
func (s *Server) view(rec *job.Record) Job {
	j := JobOf(rec)
	if f := rec.Refresh.LastFailure; f != nil && rec.Refresh.State == job.RefreshFailed {
		s.cfg.State.Read(func(l *job.Live) {
			j.NextRefreshAt = f.At + times.Millis(l.Settings().RefreshRetryInterval.Milliseconds())
		})
	}
	if h, ok := s.cfg.Heartbeats(rec.Dispatch.BackendID); ok && rec.State == job.StateRunning && h.Worker != nil {
		for _, p := range h.Worker.Jobs {
			if p.InvocationID == rec.Dispatch.InvocationID {
				j.Progress = &p
			}
		}
	}
	if rec.Waiting() && rec.WaitsForHolds() {
		s.addHolds(&j)
	}
	if rec.Spec.Mutation == mutation.Check && rec.Result != nil {
		j.Targets = s.targets(rec)
	}
	if rec.Result != nil && (!rec.WentWell() || rec.Report() != nil) {
		s.addTableState(&j)
	}
	if rec.State.Terminal() && !rec.WentWell() {
		j.SupersededBy = s.repeatedBy(rec)
	}
	return j
}

// addTableState says whether the job's table is damaged now. The step after damage follows that, not what the job has met.
func (s *Server) addTableState(j *Job) {
	stored, _ := s.cfg.State.TableRecord(j.Target.TableKey()) // the job is shown without it
	status := stored.PlannerStatus().Clone()
	known := planner.KnownDamage(status, j.Target.DisplayName())
	verifiedSince := status.Integrity.Last.At > j.Result.At
	metDamage := j.Why.Code == reason.TableDamaged
	switch {
	case known.Code != "" || status.Integrity.Symptom != "":
		j.TableNow = TableDamaged
		if metDamage && verifiedSince {
			j.Why.Step = known.Step.Or(j.Why.Step)
		}
	case verifiedSince:
		j.TableNow = TableWhole
		if metDamage {
			j.Why.Step = remedy.Run("the table is whole again, so retry the job with", remedy.Lancemaster("job", "retry", fmt.Sprint(j.ID)))
		}
	case metDamage:
		j.TableNow = TableDamaged
	}
}

// MayRetry reports whether a retry can succeed, as far as the journal tells.
func (j Job) MayRetry() bool {
	return j.CheckRetry() == nil && j.SupersededBy == 0 && (j.TableNow != TableDamaged || j.Spec.Mutation.OnDamage())
}

// MayUndo reports whether an undo can succeed, as far as the journal tells.
func (e Explanation) MayUndo() bool {
	_, refusal := e.Job.Undoable()
	return refusal == nil && e.Job.SupersededBy == 0
}

func (s *Server) targets(rec *job.Record) map[string]float64 {
	stored, _ := s.cfg.State.TableRecord(rec.Target.TableKey()) // the job is shown without them
	var rule *rule.Rule
	s.cfg.State.Read(func(l *job.Live) { rule = l.RuleInForce(rec.Target) })
	status, targets := stored.PlannerStatus().Clone(), map[string]float64{}
	for _, m := range rec.Result.Measurements {
		st := cmp.Or(status.Index(m.Index), &job.IndexStatus{Name: m.Index, Column: m.Column})
		if target := planner.Target(rule, *st); target != 0 && m.Recall != nil {
			targets[m.Index] = target
		}
	}
	return targets
}

func (s *Server) submit(ctx context.Context, in *struct{ Body intake.Submission }) (Submitted, error) {
	outcome, err := s.cfg.Submit(ctx, fromCaller(ctx, in.Body))
	if err != nil {
		return Submitted{}, err
	}
	return s.submitted(ctx, outcome), nil
}

// fromCaller adds who submits, and what they may do.
func fromCaller(ctx context.Context, sub intake.Submission) intake.Submission {
	sub.Actor = actor(ctx)
	sub.Access = accessOf(ctx)
	return sub
}

type retryJob struct {
	ID   job.ID `path:"id" minimum:"1"`
	Body *Retry
}

func (s *Server) retry(ctx context.Context, in *retryJob) (Submitted, error) {
	if err := s.barrier(ctx); err != nil {
		return Submitted{}, err
	}
	old, err := s.record(ctx, in.ID)
	if err != nil {
		return Submitted{}, err
	}
	outcome, err := s.cfg.Retry(ctx, actor(ctx), accessOf(ctx), cmp.Or(in.Body, &Retry{}).RequestID, old)
	if err != nil {
		return Submitted{}, err
	}
	return s.submitted(ctx, outcome), nil
}

func (s *Server) submitted(ctx context.Context, outcome intake.SubmissionOutcome) Submitted {
	out := Submitted{Outcome: outcome.Kind, Detail: outcome.Detail, Notices: outcome.Notices, Advice: outcome.Advice, Estimate: outcome.Estimate}
	out.Reclaim = outcome.Reclaim
	out.Warnings = outcome.Notices.AllLines()
	if outcome.Job != nil {
		j := s.view(outcome.Job)
		out.Job = &j
		if j.Spec.Mutation == mutation.Drop {
			out.Detail = s.comesBack(j.Target)
		}
		if j.Spec.Mutation == mutation.Cleanup && outcome.Kind == intake.SubmissionDryRun {
			if err := s.forecast(ctx, outcome.Job, &out); err != nil {
				out.Detail = err.Error()
				if n := lance.NoveltyOf(err); n.Code != "" { // of an old version or a branch
					out.Notices = append(out.Notices, n.As(reason.Failure))
				}
				if damage, is := errors.AsType[*liveness.DamageError](err); is { // likewise
					out.Notices = append(out.Notices, reason.TableDamaged.With(damage.Error()).For(j.Target.DisplayName()).As(reason.Failure))
				}
			}
		}
	}
	return out
}

// forecast adds what a cleanup would remove to the answer of its dry run.
func (s *Server) forecast(ctx context.Context, cleanup *job.Record, out *Submitted) error {
	if cleanup.Spec.Reclaim {
		space, err := s.cfg.Upkeep.Space(ctx, cleanup)
		if err == nil {
			out.Space = &space
		}
		if err == nil && cleanup.Spec.Erase && out.Reclaim != nil {
			out.Reclaim.ErasureHolders = s.cfg.Upkeep.ErasureHolders(ctx, cleanup.Target)
		}
		return err
	}
	removes, err := s.cfg.Upkeep.Expiring(ctx, cleanup)
	if err == nil {
		out.Removes = &removes
	}
	return err
}

// comesBack says that a rule will build the index again that is dropped. An entry without a name is met by any index on its column.
func (s *Server) comesBack(t job.Target) string {
	var r *rule.Rule
	s.cfg.State.Read(func(l *job.Live) { r = l.RuleInForce(t) })
	if r == nil {
		return ""
	}
	column := s.columnOf(t)
	isDropped := func(x rule.Index) bool {
		return indextype.NormalizeName(x.IndexName()) == t.IndexKey || x.Name == "" && column.IsOf(x.Column)
	}
	learned := slices.IndexFunc(r.Learned, func(u rule.Use) bool { return isDropped(rule.Index{Column: u.Column}) })
	switch {
	case slices.ContainsFunc(r.Indexes, isDropped):
		return fmt.Sprintf("the rule for %s asks for this index, so it will be built again; to prevent that, first take it out of the rule", r.Tables)
	case learned >= 0:
		return "the application was seen to use this column, so the rule will build its index again, unless a trial shows that it harms a call;" +
			" to prevent that, run the application without learn, and first run: " + hint.UnlearnCommand(rule.OnlyTable(t.DisplayName()), r.Learned[learned].Column).String()
	}
	return ""
}

// columnOf returns the column of a job's index, as far as maintenance has seen that index.
func (s *Server) columnOf(t job.Target) rule.Use {
	for _, x := range s.plannerStatus(t.TableKey()).Indexes {
		if indextype.NormalizeName(x.Name) == t.IndexKey {
			return rule.Use{Column: x.Column}
		}
	}
	return rule.Use{}
}

// filter selects jobs. Pointers tell what was not asked for from false.
type filter struct {
	States        states                                     `query:"state" doc:"PENDING, RUNNING, COMMITTED, NOT_COMMITTED, UNKNOWN, or failed: ended without success and not cancelled; several with commas"`
	RefreshStates words[job.RefreshState, *job.RefreshState] `query:"refresh_state" doc:"NOT_REQUIRED, REQUIRED, RUNNING, DONE or FAILED; several with commas"`
	Open          string                                     `query:"open" enum:"true,false" doc:"whether it still has a lock or a worker's slot"`
	Unresolved    string                                     `query:"unresolved" enum:"true,false" doc:"whether it still locks its index or table"`
	Catalog       string                                     `query:"catalog"`
	Table         string                                     `query:"table" doc:"as in a submission: lake/items, an address or a path"`
	Database      string                                     `query:"database" doc:"as in a job's target; needs catalog and name"`
	Name          string                                     `query:"name" doc:"the table's name in a job's target; needs catalog and database"`
	Index         string                                     `query:"index"`
	Search        string                                     `query:"search" maxLength:"1024" doc:"a part of the table's or the index's name, in any case"`
	Backend       job.BackendID                              `query:"backend"`
	Since         word[times.Millis, *times.Millis]          `query:"since" doc:"submitted at this time or later"`
	Until         word[times.Millis, *times.Millis]          `query:"until" doc:"submitted before this time"`
	Limit         int                                        `query:"limit" minimum:"1" maximum:"1000" default:"100"`
	PageToken     string                                     `query:"page_token"`
}

// states is the parameter that selects jobs by state.
type states struct {
	named  []job.State
	failed bool
}

// UnmarshalText reads names with commas between them, in any case.
func (s *states) UnmarshalText(text []byte) error {
	for word := range strings.SplitSeq(string(text), ",") {
		name := strings.ToUpper(strings.NewReplacer("-", "_", " ", "_").Replace(strings.TrimSpace(word)))
		switch state, known := job.ParseState(name); {
		case known:
			s.named = append(s.named, state)
		case name == "FAILED":
			s.failed = true
		default:
			return fmt.Errorf("%.50q is not one of PENDING, RUNNING, COMMITTED, NOT_COMMITTED, UNKNOWN and failed", word)
		}
	}
	return nil
}

// Schema describes it.
func (states) Schema(huma.Registry) *huma.Schema { return &huma.Schema{Type: huma.TypeString} }

// findTime is how long a list of jobs waits for the store to say where a table is.
const findTime = 3 * time.Second

func tristate(s string) *bool {
	if s == "" {
		return nil
	}
	v := s == "true"
	return &v
}

func (s *Server) listJobs(ctx context.Context, in *filter) (Jobs, error) {
	q := joblist.Query{
		States: in.States.named, Failed: in.States.failed, Search: strings.TrimSpace(in.Search),
		RefreshStates: in.RefreshStates.V, Open: tristate(in.Open), Unresolved: tristate(in.Unresolved),
		Catalog: in.Catalog, IndexKey: indextype.NormalizeName(in.Index), Backend: in.Backend, Since: in.Since.V, Until: in.Until.V,
		Database: in.Database, Table: in.Name, Limit: in.Limit, PageToken: in.PageToken, Visible: s.sees(ctx),
	}
	if in.Table != "" {
		var refusal *refuse.Refusal
		s.cfg.State.Read(func(l *job.Live) { q.Locator, refusal = catalog.Locate(l, in.Table) })
		if refusal != nil {
			return Jobs{}, refusal
		}
	}
	page, err := s.cfg.State.List(q)
	if err == nil && in.Table != "" && (len(page.Jobs) == 0 && !uri.IsAddress(in.Table) || uri.Scheme(q.Locator) == "file") { // it may have another locator
		ctx, cancel := context.WithTimeout(ctx, findTime)
		defer cancel()
		if found, unknown := s.finder(ctx)(ctx, in.Table, ""); unknown == nil && found.Locator != q.Locator {
			q.Locator = found.Locator
			page, err = s.cfg.State.List(q)
		} else if len(page.Jobs) == 0 && lance.CatalogFailed(unknown) {
			err = admission.DatasetRefusal(unknown)
		}
	}
	if given, _ := uri.Normalize(in.Table); err == nil && len(page.Jobs) == 0 && uri.IsAddress(in.Table) && given != q.Locator {
		q.Locator = given // as an earlier release has stored it
		page, err = s.cfg.State.List(q)
	}
	if err != nil {
		return Jobs{}, err
	}
	out := Jobs{Jobs: make([]Job, 0, len(page.Jobs)), Next: page.Next}
	for _, rec := range page.Jobs {
		out.Jobs = append(out.Jobs, s.view(rec))
	}
	return out, nil
}

// record reads the job that a call names. One on a table that the caller may not see is not there.
func (s *Server) record(ctx context.Context, id job.ID) (*job.Record, error) {
	rec, err := s.cfg.State.Job(id)
	if err == nil && (rec == nil || !s.sees(ctx)(rec.Target)) {
		return nil, &refuse.Refusal{Code: refuse.CodeNotFound, Message: fmt.Sprintf("there is no job %d", id),
			Step: remedy.Run("jobs are removed after retention.keep, and a rule's routine ones also once 50 newer ones have followed; list the jobs with", remedy.Lancemaster("job", "list"))}
	}
	return rec, err
}

// MaxWait bounds how long a call waits for a change.
const MaxWait = time.Minute

type waitForJob struct {
	ID    job.ID                                `path:"id" minimum:"1"`
	Wait  word[times.Duration, *times.Duration] `query:"wait" doc:"how long to wait for a change, 1m at most"`
	After job.Revision                          `query:"after_revision" default:"-1" doc:"answer once the job's revision is above this one"`
}

func (s *Server) getJob(ctx context.Context, in *waitForJob) (out Job, err error) {
	err = s.await(ctx, time.Duration(in.Wait.V), func() (bool, error) {
		rec, err := s.record(ctx, in.ID)
		if err != nil {
			return false, err
		}
		out = s.view(rec)
		return rec.Revision > in.After, nil
	})
	return out, err
}

// await calls look at each applied change until it is satisfied, the time is up, or this master stops. The state was current
// when the call began, so what is seen last is a true answer even if another master leads by now.
func (s *Server) await(ctx context.Context, wait time.Duration, look func() (bool, error)) error {
	over := time.NewTimer(min(wait, MaxWait))
	defer over.Stop()
	for {
		changed := s.cfg.State.AppliedChanged() // before the look, or a change in between goes unseen
		if satisfied, err := look(); satisfied || err != nil {
			return err
		}
		select {
		case <-changed:
			continue
		case <-over.C:
		case <-s.cfg.Stopping:
		case <-ctx.Done():
			return ctx.Err()
		}
		_, err := look()
		return err
	}
}

func (s *Server) history(ctx context.Context, in *jobID) (History, error) {
	if _, err := s.record(ctx, in.ID); err != nil {
		return History{}, err
	}
	events, dropped, err := s.cfg.State.History(in.ID)
	return History{Events: events, Dropped: dropped}, err
}

func (s *Server) explain(ctx context.Context, in *jobID) (Explanation, error) {
	rec, err := s.record(ctx, in.ID)
	if err != nil {
		return Explanation{}, err
	}
	j := s.view(rec)
	if _, refusal := rec.Undoable(); refusal == nil {
		j.SupersededBy = cmp.Or(s.undoneBy(rec), j.SupersededBy)
	}
	return Explanation{Job: j, Reasons: s.cfg.Explain(rec)}, nil
}

type verb struct {
	ID   job.ID `path:"id" minimum:"1"`
	Body *Verb  // a cancel needs none
}

// Resolve makes a body that was left out an empty one.
func (v *verb) Resolve(huma.Context) []error {
	if v.Body == nil {
		v.Body = &Verb{}
	}
	return nil
}

// onJob proposes an operator's change to a job, at the revision that the caller names or else at the newest.
func (s *Server) onJob(ctx context.Context, in *verb, command func(job.Header, job.Revision) job.Command) (Job, error) {
	expected := in.Body.Revision
	if expected == nil {
		if err := s.barrier(ctx); err != nil {
			return Job{}, err
		}
		rec, err := s.record(ctx, in.ID)
		if err != nil {
			return Job{}, err
		}
		expected = &rec.Revision
	}
	answer, err := s.cfg.Journal.Propose(ctx, command(s.header(ctx), *expected))
	if err != nil {
		return Job{}, err
	}
	return s.view(answer.Job), nil
}

// cancel lets a submitter cancel their own jobs, and an operator any.
func (s *Server) cancel(ctx context.Context, in *verb) (Job, error) {
	if !may(ctx, authz.RoleOperate) {
		if err := s.barrier(ctx); err != nil {
			return Job{}, err
		}
		rec, err := s.record(ctx, in.ID)
		if err != nil {
			return Job{}, err
		}
		if rec.Creator != actor(ctx) {
			return Job{}, problem(refuse.CodePermission, fmt.Sprintf("job %d is %s's; nothing was changed", in.ID, rec.Creator),
				"ask them, or somebody with the role operate")
		}
	}
	return s.onJob(ctx, in, func(h job.Header, expected job.Revision) job.Command {
		return job.Cancel{Header: h, Job: in.ID, Expected: expected, Note: in.Body.Note}
	})
}

func (s *Server) releaseSlot(ctx context.Context, in *verb) (Job, error) {
	return s.onJob(ctx, in, func(h job.Header, expected job.Revision) job.Command {
		return job.ReleaseSlot{Header: h, Job: in.ID, Expected: expected, Note: in.Body.Note}
	})
}

func (s *Server) forceRelease(ctx context.Context, in *verb) (Job, error) {
	if err := s.barrier(ctx); err != nil {
		return Job{}, err
	}
	rec, err := s.cfg.ForceRelease(ctx, actor(ctx), in.ID, in.Body.Revision, in.Body.Note)
	if err != nil {
		return Job{}, err
	}
	return s.view(rec), nil
}
