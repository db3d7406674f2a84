package upkeep

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// expectOrder lets time pass, and compares the kinds of the jobs that have ended meanwhile. It returns the last of them.
func (w *world) expectOrder(after time.Duration, want string) (last job.ID) {
	w.t.Helper()
	w.wait(after)
	var kinds []string
	for _, r := range w.done {
		kinds = append(kinds, strings.ToLower(r.Spec.Mutation.String()))
		last = r.ID
	}
	w.done = nil
	if got := strings.Join(kinds, " "); got != want {
		w.t.Fatalf("the jobs were %q, want %q", got, want)
	}
	return last
}

func (w *world) expectTrouble(parts ...string) {
	w.t.Helper()
	v := w.worst()
	if v.Condition != report.Attention || slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(v.Trouble(), part) }) {
		w.t.Fatalf("the table is %s with %q, want %q", v.Condition, v.Trouble(), parts)
	}
}

func (w *world) expectHealthy() {
	w.t.Helper()
	if v := w.worst(); v.Condition != report.Healthy {
		w.t.Fatalf("the table is %s: %s", v.Condition, v.Trouble())
	}
}

func TestRoutineVerificationsReadAllDataInTurn(t *testing.T) {
	play(t, func(w *world) {
		v := verifying(w)
		w.fill(2)
		w.keep(rule.Rule{Tables: "lake/t", Never: []string{"CLEANUP"}, VerifyBytes: 100})
		w.expectOrder(6*day, "")
		w.ask(intake.Submission{Mutation: mutation.Verify}) // it decodes nothing, so it takes no turn
		w.restart()
		w.expectOrder(16*day, "verify verify verify verify")
		for turn, asked := range v.asked[1:] {
			if asked.ReadBytes != 100 || asked.ReadFrom != int64(100*turn) {
				t.Errorf("turn %d was %+v", turn, asked)
			}
		}
		if shown := w.show("t"); shown.Verified == nil || shown.VerifyAt.Time().Sub(shown.Verified.At.Time()) != 7*day || len(shown.Next) > 0 {
			t.Errorf("the table is %+v", shown)
		}
		w.keep(rule.Rule{Tables: "lake/t", Never: []string{"CLEANUP", "VERIFY"}})
		w.expectOrder(30*day, "")
	})
}

func TestAVerificationWithoutAReportBacksOff(t *testing.T) {
	play(t, func(w *world) {
		verifying(w).silent = true
		w.fill(2)
		w.keep(rule.Rule{Tables: "lake/t", Never: []string{"CLEANUP"}, Verify: times.Duration(day)})
		w.wait(hour)
		if len(w.done) > 10 {
			t.Errorf("%d jobs in an hour", len(w.done))
		}
		w.expectTrouble("no report")
	})
}

func TestACleanupKeepsAVerifiedVersion(t *testing.T) {
	play(t, func(w *world) {
		verifying(w)
		w.withOldHistory()
		w.keep(rule.Rule{Tables: "lake/t", KeepVersions: times.Duration(3 * day), Never: []string{"COMPACT"}})
		for range 5 * 24 {
			w.wait(hour)
			w.write("t", 1)
		}
		w.expectOrder(0, "verify"+strings.Repeat(" cleanup", 7)+" verify"+strings.Repeat(" cleanup", 5))
	})
}

func TestWithoutAWorkerThatVerifiesNothingIsVerified(t *testing.T) {
	play(t, func(w *world) {
		w.withOldHistory()
		w.keep(rule.Rule{Tables: "lake/t", KeepVersions: times.Duration(day)})
		w.expectOrder(10*day, "cleanup")
		w.loss = inspect.Loss{Files: 1, Example: missingData.File}
		w.expectOrder(10*day, "")
		w.expectTrouble("is missing or truncated")
	})
}

func TestDamageStopsMaintenanceUntilItsFilesAreWhole(t *testing.T) {
	play(t, func(w *world) {
		v := verifying(w)
		v.damage = []integrity.Finding{corruptData, lostHistory}
		w.fill(60)
		w.keep(rule.Rule{Tables: "lake/t", Repair: true, Never: []string{"CLEANUP"}})
		w.expectOrder(12*hour, "compact verify")
		w.expectTrouble(corruptData.File, "needs your decision", "lancemaster repair lake/t")
		w.ask(intake.Submission{Mutation: mutation.Verify})
		w.restart()
		w.expectOrder(25*hour, "verify verify")
		w.expectTrouble(corruptData.File)
		if asked := v.asked[2]; asked.ReadShare != 0 || !slices.Equal(asked.Suspects, []string{corruptData.File}) {
			t.Errorf("the daily verification was %+v", asked)
		}
		v.damage = []integrity.Finding{lostHistory} // somebody has restored the file
		w.expectRun("s3://lake", map[string]int{"verify t": 1, "compact t": 1})
		w.expectHealthy()
	})
}

func TestMissingFilesAreVerifiedAtOnceAndWhenTheyAreBack(t *testing.T) {
	play(t, func(w *world) {
		v := verifying(w)
		w.fill(2)
		w.keep(indexing("lake/t"))
		w.wait(hour)
		v.damage, w.loss = []integrity.Finding{missingData}, inspect.Loss{Files: 1, Example: missingData.File}
		w.show("t")
		w.expectOrder(time.Minute, "verify")
		w.expectOrder(hour, "")
		w.expectTrouble(missingData.File, "lancemaster repair lake/t")
		v.damage, w.loss = nil, inspect.Loss{}
		w.expectOrder(2*hour, "verify")
		w.expectHealthy()
	})
}

// Nothing polls the table while its file is away, as between two runs.
func TestARestoredFileCallsForAVerificationAndNoRepair(t *testing.T) {
	play(t, func(w *world) {
		v := verifying(w)
		w.fill(2)
		v.damage = []integrity.Finding{missingData}
		w.ask(intake.Submission{Mutation: mutation.Verify})
		w.expectOrder(time.Minute, "verify")
		v.damage = nil

		restored := w.show("t").BlockedWhy
		w.keep(rule.Rule{Tables: "lake/t"})

		if restored.Code != reason.TableDamaged || !slices.Equal(restored.Command, remedy.Lancemaster("verify", "lake/t")) {
			t.Errorf("before it is verified, the table is blocked by %+v", restored)
		}
		w.expectOrder(time.Minute, "verify")
		w.expectHealthy()
	})
}

func TestARunRepairsATableThatDoesNotOpen(t *testing.T) {
	const closed = "12:00-13:00" // the bubble begins at midnight
	for name, c := range map[string]struct {
		rule      rule.Rule
		automatic bool
		jobs      map[string]int
	}{
		"with repair":           {rule.Rule{Repair: true}, true, map[string]int{"verify t": 1, "repair t": 1, "compact t": 1}},
		"outside its hours":     {rule.Rule{Repair: true, Hours: closed}, true, map[string]int{"verify t": 1, "repair t": 1}},
		"with never verify":     {rule.Rule{Repair: true, Never: []string{"VERIFY"}}, true, map[string]int{"verify t": 1, "repair t": 1, "compact t": 1}},
		"without repair":        {rule.Rule{}, true, map[string]int{"verify t": 1}},
		"if rows would be lost": {rule.Rule{Repair: true}, false, map[string]int{"verify t": 1}},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(w *world) {
				w.onDemand = true
				v := verifying(w)
				v.damage, v.automatic = []integrity.Finding{emptyManifest}, c.automatic
				w.fill(60)
				c.rule.Tables = "lake/**"
				w.keep(c.rule)
				attention := w.expectRun("s3://lake", c.jobs).Report.Attention
				again := map[string]int{}
				if c.jobs["repair t"] == 0 {
					again = maps.Clone(c.jobs)
					w.expectTrouble(emptyManifest.File, "lancemaster repair lake/t")
				}
				if len(attention) != len(again) {
					t.Errorf("the run asks for attention to %+v", attention)
				}
				w.expectRun("s3://lake", again)
			})
		})
	}
}

func TestARunThatRepairsVerifiesWhatWasWritten(t *testing.T) {
	play(t, func(w *world) {
		w.onDemand = true
		v := verifying(w)
		w.fill(60)
		w.keep(rule.Rule{Tables: "lake/t", Repair: true})
		w.expectRun("s3://lake", map[string]int{"verify t": 1, "compact t": 1})
		w.expectRun("s3://lake", map[string]int{})
		w.wait(time.Second)
		w.write("t", 1)
		zeroed := integrity.Finding{File: "data/d.lance", Kind: "data", Problem: "zeroed", Scope: integrity.Current}
		v.damage, v.automatic = []integrity.Finding{zeroed}, true
		w.expectRun("s3://lake", map[string]int{"verify t": 1, "repair t": 1})
	})
}

func TestARuleDoesNotRedoAnUndoneRepair(t *testing.T) {
	play(t, func(w *world) {
		v := verifying(w)
		v.damage, v.automatic = []integrity.Finding{corruptData}, true
		w.fill(2)
		w.keep(rule.Rule{Tables: "lake/t", Repair: true, Never: []string{"CLEANUP"}})
		w.ask(intake.Submission{Mutation: mutation.Verify, Options: job.Options{Integrity: integrity.Options{ReadShare: 1}}})
		repair := w.expectOrder(hour, "verify repair")
		w.expectHealthy()
		w.ask(intake.Submission{Mutation: mutation.Undo, Undo: repair})
		w.expectOrder(36*hour, "undo verify verify")
		w.expectTrouble(corruptData.File, "was undone")
		w.ask(intake.Submission{Mutation: mutation.Repair})
		w.expectOrder(hour, "repair")
		w.expectHealthy()
		v.damage = []integrity.Finding{emptyManifest}
		w.write("t", 1)
		w.expectOrder(hour, "verify repair")
	})
}

func TestARuleDoesNotRedoAnUndoneBuild(t *testing.T) {
	for name, end := range map[string]func(w *world, r rule.Rule){
		"a person builds it": func(w *world, _ rule.Rule) { w.ask(intake.Submission{Column: "id"}) },
		"the rule changes": func(w *world, r rule.Rule) {
			r.AskFor([]string{"id:bitmap"})
			w.keep(r)
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(w *world) {
				verifying(w)
				w.fill(2)
				r := indexing("lake/t", "id")
				w.keep(r)
				w.ask(intake.Submission{Mutation: mutation.Undo, Undo: w.expectOrder(hour, "create")})
				r.Lag = times.Duration(2 * hour) // which says nothing of the index
				w.keep(r)
				w.restart()
				w.expectOrder(day, "undo")
				left := w.expectRun("s3://lake", map[string]int{}).Report
				if len(left.Attention) > 0 || len(left.Later) != 1 || !strings.Contains(left.Later[0].Waits, "was undone") {
					t.Errorf("a run leaves %+v", left)
				}
				end(w, r)
				w.expectOrder(hour, "create")
				w.edit(func(d *lance.Dataset) { d.Indexes = nil }) // it has vanished once, and not twice
				w.expectOrder(2*hour, "create")
			})
		})
	}
}

func TestALookForTheKeyIsNoVerification(t *testing.T) {
	play(t, func(w *world) {
		verifying(w)
		w.fill(2)
		w.keep(rule.Rule{Tables: "lake/t", Never: []string{"CLEANUP"}})

		w.ask(intake.Submission{Mutation: mutation.Verify, Options: job.Options{Integrity: integrity.Options{KeyOnly: true}}})

		w.expectOrder(time.Hour, "verify")
		if verified := w.show("t").Verified; verified != nil {
			t.Errorf("the table counts as verified by job %d", verified.Job)
		}
	})
}
