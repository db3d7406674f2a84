package job

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/times"
)

// runJobs admits some jobs in a new term, and returns the mark of the last one.
func runJobs(c *Cluster, at times.Millis, jobs int) AuthorMark {
	c.LastTerm++
	for range jobs {
		c.NoteAdmission(at)
		c.NextJob++
	}
	return *c.MarkOf(&Record{ID: c.NextJob - 1, CreatedAt: at})
}

func TestWhichMarksShowAJournalToBeBehind(t *testing.T) {
	original := Cluster{ClusterID: 7, FormedAt: 1, Level: MarkLevel, NextJob: 1}
	shared := runJobs(&original, 10, 2)
	backup := original
	lost := runJobs(&original, 20, 2)
	independent := runJobs(&Cluster{ClusterID: 7, FormedAt: 2, Level: MarkLevel, NextJob: 1}, 20, 9)
	expect := func(what string, c Cluster, m AuthorMark, want bool) {
		t.Helper()
		if c.Lacks(m) != want {
			t.Errorf("%s: behind is %t, want %t", what, !want, want)
		}
	}

	expect("its own last job", original, lost, false)
	expect("a job from before the backup", backup, shared, false)
	expect("a job from after the backup", backup, lost, true)
	expect("a job of another journal", backup, independent, false)

	runJobs(&backup, 30, 5)
	runJobs(&backup, 40, 5)
	expect("a lost job whose id was given again", backup, lost, true)
	backup.ConfirmedAt = 50
	expect("a lost job from before the confirmation", backup, lost, false)
	expect("a job of a copy that goes on working", backup, runJobs(&original, 60, 1), true)

	for n := range times.Millis(2 * maxTerms) {
		runJobs(&original, 100+n, 1)
	}
	expect("its own job of a forgotten term", original, lost, false)
	if len(original.Terms) != maxTerms {
		t.Errorf("it remembers %d terms", len(original.Terms))
	}
}
