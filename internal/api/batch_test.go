package api_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/test/await"
)

// cleanups asks for one of each table.
func cleanups(tables ...string) (b api.Batch) {
	for _, table := range tables {
		b.Jobs = append(b.Jobs, intake.Submission{RequestID: table, Table: table, Mutation: mutation.Cleanup, Options: job.Options{Step: job.StepVersions}})
	}
	return b
}

// batch makes the call on a new server, as after a failover, and says in a line how far each submission is.
func (s *shared) batch(token string, b api.Batch, wait time.Duration) (string, error) {
	c := apitest.Client(s.t, client.Config{Addresses: []string{s.Serve(s.t)}, Token: token})
	answer, err := c.SubmitBatch(s.t.Context(), b, wait)
	var lines []string
	for _, item := range answer.Jobs {
		line := string(item.State)
		if len(item.Earlier) > 0 {
			line += fmt.Sprint(" after ", item.Earlier)
		}
		if item.Answer.Job != nil {
			line += fmt.Sprint(" job ", item.Answer.Job.ID)
		}
		if item.Problem != nil {
			line += " " + item.Problem.Code.String()
		}
		if item.Holder != nil {
			line += fmt.Sprint(" behind ", item.Holder.ID)
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, ", "), err
}

func (s *shared) wantBatch(b api.Batch, want string) {
	s.t.Helper()
	if got, err := s.batch("", b, 0); got != want || err != nil {
		s.t.Fatalf("got  %s, %v\nwant %s", got, err, want)
	}
}

func (s *shared) set(name, value string) {
	s.Must(s.t, job.ChangeSettings{Header: head(s.Master, "ops"), Values: []settings.Value{{Name: name, Value: value}}})
}

// cleanUp has a worker do a job, which leaves the files of some versions.
func (s *shared) cleanUp(id job.ID, retired int64) {
	s.t.Helper()
	if id == 1 {
		anonymousWorker(s.t, s.Master)
	}
	send(s.t, s.Master, id)
	s.Must(s.t, job.Complete{
		Header: head(s.Master, "backend:1"), Identity: job.Identity{Job: id, Revision: 1, InvocationID: "inv", ProcessEpoch: epoch},
		Outcome: job.OutcomeDone, Code: job.OutcomeDone.Code(), Proof: job.ProofChildReaped, Figures: job.Figures{{Name: job.FigureRetired, Value: retired}},
	})
}

func TestABatchEndsWithItsToken(t *testing.T) {
	s := newShared(t)
	s.set("admission.max_unresolved_per_catalog", "2")
	token := s.token(api.NewToken{Name: "nightly", Role: authz.RoleSubmit})
	answered := make(chan string)
	go func() {
		got, err := s.batch(token, cleanups("lake/ours/items", "lake/ours/copy"), api.MaxWait)
		answered <- fmt.Sprint(got, ", ", err)
	}()
	await.Until(t, api.MaxWait, "the first job", func() bool { rec, _ := s.Config.State.Job(1); return rec != nil })

	if status, text := s.call("", http.MethodDelete, "/tokens/nightly", nil); status != http.StatusOK {
		t.Fatal(status, text)
	}
	s.cleanUp(1, 0)

	if got := <-answered; !strings.HasSuffix(got, " job 1, waiting, <nil>") {
		t.Errorf("got %s", got)
	}
}

func TestABatchKeepsToItsShareAndFinishesCleanups(t *testing.T) {
	s := newShared(t)
	s.set("admission.max_unresolved_per_catalog", "4")
	b := cleanups("lake/ours/items", "lake/none", "lake/ours/copy", "lake/rival/items")
	lost := 0
	s.Lose = func(c job.Command) error { // the answer to the first admission
		if admit, ok := c.(job.Admit); ok && admit.RequestID == "lake/ours/items" {
			lost++
			return errors.New("the leader is gone")
		}
		return nil
	}
	s.wantBatch(b, "open job 1, done DATASET_MISSING, open job 2, waiting")
	if lost == 0 {
		t.Fatal("no answer was lost")
	}
	s.cleanUp(1, 3)
	s.cleanUp(2, 0)
	s.wantBatch(b, "files_left after [1], done DATASET_MISSING, done job 2, open job 3")
	s.cleanUp(3, 3)
	b.More = true
	s.wantBatch(b, "files_left after [1], done DATASET_MISSING, done job 2, files_left after [3]")
	b.More = false
	s.wantBatch(b, "open after [1] job 4, done DATASET_MISSING, done job 2, open after [3] job 5")
	if second, err := s.Config.State.Job(4); err != nil || second.Spec.Step != job.StepFiles {
		t.Fatalf("the second job is %+v, %v", second, err)
	}
	s.cleanUp(4, 3) // as after a failover
	s.cleanUp(5, 0)
	s.wantBatch(b, "open after [1 4] job 6, done DATASET_MISSING, done job 2, done after [3] job 5")
	for id := job.ID(6); id < 8; id++ {
		s.cleanUp(id, 3)
		if _, err := s.batch("", b, 0); err != nil {
			t.Fatal(err)
		}
	}
	s.cleanUp(8, 3)
	s.wantBatch(b, "done after [1 4 6 7 8] WRONG_STATE, done DATASET_MISSING, done job 2, done after [3] job 5")

	b.Jobs[2].OlderThan = times.Duration(1000 * time.Hour)
	s.wantBatch(api.Batch{Jobs: b.Jobs[2:3]}, "done REQUEST_CONFLICT")
	b.Jobs[2].RequestID = ""
	if _, err := s.batch("", b, 0); !strings.Contains(fmt.Sprint(err), "jobs[2] has no request_id") {
		t.Errorf("without a request id: %v", err)
	}
}

func TestABatchWaitsForLocksAndQuotas(t *testing.T) {
	s := newShared(t)
	s.set("admission.max_unresolved_global", "2")
	other := cleanups("lake/ours/items")
	other.Jobs[0].RequestID = "of somebody else"
	s.wantBatch(other, "open job 1")

	b := cleanups("lake/ours/items", "lake/ours/copy", "lake/rival/items")
	b.WholeQuota = true
	s.wantBatch(b, "waiting FENCE_HELD behind 1, open job 2, waiting QUOTA_GLOBAL")
	s.wantBatch(api.Batch{Jobs: b.Jobs[:1], RefuseLocked: true}, "done FENCE_HELD")

	// One call admits the others as room is made, and answers when the last has ended.
	answer := make(chan string)
	go func() {
		got, err := s.batch("", b, api.MaxWait)
		answer <- fmt.Sprint(got, ": ", err)
	}()
	for id := job.ID(1); id <= 4; id++ {
		await.Until(t, time.Minute, "the next job", func() bool {
			rec, _ := s.Config.State.Job(id)
			return rec != nil
		})
		s.cleanUp(id, 0)
	}
	if got := <-answer; strings.Count(got, "done job") != 3 || !strings.HasSuffix(got, ": <nil>") {
		t.Errorf("got %s", got)
	}
}

func TestABatchWaitsForNoOperator(t *testing.T) {
	m := populated(t)
	s := &shared{Master: m, t: t}
	locked := submission(t, "unknown")
	locked.RequestID = "1"
	s.wantBatch(api.Batch{Jobs: []intake.Submission{locked}}, "done FENCE_HELD")
}

func TestABatchKeepsToTheCallersTables(t *testing.T) {
	s := newShared(t)
	s.wantBatch(cleanups("lake/rival/items"), "open job 1")
	b := cleanups("lake/rival/items", "lake/ours/link", "lake/ours/items")
	for role, want := range map[authz.Role]string{authz.RoleSubmit: "open job 2", authz.RoleMaintain: "done PERMISSION"} {
		b.Jobs[2].Table = map[authz.Role]string{authz.RoleSubmit: "lake/ours/items", authz.RoleMaintain: "lake/ours/copy"}[role]
		limited := s.token(api.NewToken{Name: role.String(), Role: role, Tables: "lake/ours/**"})
		if got, err := s.batch(limited, b, 0); got != "done PERMISSION, done PERMISSION, "+want || err != nil {
			t.Errorf("%s: %s, %v", role, got, err)
		}
	}
}

func TestTheDryRunOfAReclaimSaysWhatIsProtected(t *testing.T) {
	const month = times.Duration(30 * 24 * time.Hour)
	for name, tt := range map[string]struct {
		rule                               rule.Rule
		overrides, damaged                 bool
		keeps                              times.Duration
		noCleanup, noCompaction, noErasure string
	}{
		"nothing":       {},
		"never cleanup": {rule: rule.Rule{Never: []string{"CLEANUP"}}, noCleanup: "says never cleanup"},
		"hours":         {rule: rule.Rule{Hours: "22:00-06:00"}, noCleanup: "allows work only from"},
		"never compact": {rule: rule.Rule{Never: []string{"COMPACT"}}, noCompaction: "says never compact", noErasure: "says never compact"},
		"never replace": {rule: rule.Rule{Never: []string{"REPLACE"}}, noErasure: "says never"},
		"a retention":   {rule: rule.Rule{KeepVersions: month}, keeps: month, noCompaction: "would keep the old files for 30 days"},
		"overridden":    {rule: rule.Rule{KeepVersions: month, Never: []string{"CLEANUP", "COMPACT"}}, overrides: true},
		"damage":        {overrides: true, damaged: true, noCleanup: "lost"},
	} {
		t.Run(name, func(t *testing.T) {
			tt.rule.Tables = "lake/**"
			s := newShared(t, tt.rule)
			if tt.damaged {
				status := &job.PlannerStatus{Revision: 1}
				status.Integrity.Last.Damage = &job.Damage{Text: "rows are lost"}
				found, err := s.Config.Find(t.Context(), "lake/ours/items", "")
				if err != nil {
					t.Fatal(err)
				}
				s.Must(t, job.NoteTable{Header: head(s.Master, job.ActorSystem), Store: found.Store, Locator: found.Locator, Status: status})
			}
			_, text := s.call("", http.MethodPost, "/jobs", intake.Submission{
				Table: "lake/ours/items", Mutation: mutation.Cleanup, DryRun: true, FitTable: true, Options: job.Options{Reclaim: true, HeedRules: !tt.overrides},
			})
			var got api.Submitted
			if err := json.Unmarshal([]byte(text), &got); err != nil || got.Reclaim == nil {
				t.Fatalf("%v: %s", err, text)
			}
			says := func(why reason.Reason, want string) bool {
				return (why.Code == "") == (want == "") && strings.Contains(why.Detail, want)
			}
			plan := got.Reclaim
			if !says(plan.NoCleanup, tt.noCleanup) || !says(plan.NoCompaction, tt.noCompaction) || !says(plan.NoErasure, tt.noErasure) {
				t.Errorf("the plan is %+v", plan)
			}
			if skipped := tt.noCleanup != ""; skipped != (got.Outcome == intake.SubmissionSkipped) || !skipped && got.Job.Spec.OlderThan != tt.keeps {
				t.Errorf("the answer is %s", text)
			}
		})
	}
}

func TestABatchRefusesAWaitOutsideItsRange(t *testing.T) {
	url := "http://" + apitest.New(t).Serve(t) + api.Prefix + "/jobs/batch?wait="
	const body = `{"jobs":[{"mutation":"CLEANUP","table":"lake/absent","dry_run":true}]}`
	for wait, refused := range map[string]bool{
		"0s": false, "30s": false, "1m": false, "1+min": false,
		"-1s": true, "61s": true, "1h": true, "forever": true, "30": true, "soon": true,
	} {
		status, text := ask(t, http.MethodPost, url+wait, body, "Content-Type", "application/json")
		if refused && (status != http.StatusUnprocessableEntity || !strings.Contains(text, "query.wait")) || !refused && status != http.StatusOK {
			t.Errorf("wait=%s: %d %.200s", wait, status, text)
		}
	}
}
