package upkeep

import (
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

func (w *world) pauseDeletions() {
	w.must(job.PauseDeletions{Header: w.head(job.ActorSystem), Cause: "restored"})
}

func (w *world) confirmRules() {
	confirm := job.ConfirmRules{Header: w.head("ann")}
	w.Read(func(l *job.Live) { confirm.Preview = l.Cluster().DeletionPause.Preview() })
	w.must(confirm)
}

func TestCleanupsWaitForTheConfirmationAcrossLeaders(t *testing.T) {
	play(t, func(w *world) {
		w.withOldHistory()
		w.pauseDeletions()
		w.keep(rule.Rule{Tables: "lake/t", KeepVersions: times.Duration(hour)})
		w.expect(48*hour, "cleanup t", 0)
		w.restart()
		w.expect(48*hour, "cleanup t", 0)

		w.confirmRules()

		w.expect(time.Minute, "cleanup t", 1)
	})
}

func TestErasuresWaitForTheConfirmationAndMissTheirDeadlineAloud(t *testing.T) {
	play(t, func(w *world) {
		e := erasing(w, rule.Rule{EraseWithin: times.Duration(30 * day)})
		w.deleteRow()
		w.wait(3 * day) // a cleanup has found the removal
		w.pauseDeletions()
		w.wait(30 * day)
		w.locked(func() {
			if e.rewrites != 0 {
				t.Error("the table was rewritten before the confirmation")
			}
		})
		if !w.missesDeadline() {
			t.Error("the missed deadline is not reported")
		}

		w.confirmRules()

		w.wait(8 * day)
		w.expectNoMiss()
	})
}

func TestUnattendedRepairsWaitForTheConfirmation(t *testing.T) {
	play(t, func(w *world) {
		v := verifying(w)
		v.damage, v.automatic = []integrity.Finding{emptyManifest}, true
		w.fill(2)
		w.pauseDeletions()
		w.keep(rule.Rule{Tables: "lake/t", Repair: true, Never: []string{"CLEANUP"}})
		w.expectOrder(hour, "verify")

		w.confirmRules()

		w.expectOrder(hour, "repair")
	})
}
