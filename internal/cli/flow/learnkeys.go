package flow

import (
	"context"
	"fmt"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// keyTime bounds the wait for the keys of upserts, as a cluster may have no free worker.
const keyTime = 5 * time.Minute

// lacksKey reports whether the table has upserts, and only its rows can tell their key.
func (t *watchedTable) lacksKey() bool {
	return t.seen != nil && t.writes().Upserts > 0 && len(t.key.Columns) == 0
}

// findKeys has a worker read the keys of upserts. All else that was learned holds without them.
func (l *Learner) findKeys(ctx context.Context) {
	tables := only(l.tables, (*watchedTable).lacksKey)
	if len(tables) == 0 {
		return
	}
	var tasks []*task
	for _, t := range tables {
		tasks = append(tasks, &task{request: intake.Submission{Table: t.name, Mutation: mutation.Verify, Options: job.Options{Integrity: integrity.Options{KeyOnly: true}}}})
	}
	limited, cancel := context.WithTimeout(ctx, keyTime)
	defer cancel()
	err := l.CancelLeftovers(limited)
	if err == nil {
		err = l.carryOut(limited, tasks...)
	}
	const unknown = "the key of its upserts is not known: "
	for i, t := range tables {
		j := tasks[i].Job
		switch failure := l.failure(tasks[i]); {
		case failure != nil:
			failure.Why.Detail = unknown + failure.Why.Text()
			l.warn(t.seen.Name, failure.Why)
		case j == nil || !j.Settled():
			l.warn(t.seen.Name, reason.NoWorker.With(fmt.Sprintf("%sno worker has read it: %v", unknown, err)))
		case j.Report() != nil && j.Report().Key != nil:
			l.addKey(t, *j.Report().Key)
		}
	}
}

func (l *Learner) addKey(t *watchedTable, key integrity.Key) {
	l.add(t, t.seen.SetHistory(t.writes(), key, t.content.At))
	if len(key.Columns) == 0 && len(key.Candidates) > 0 {
		l.warn(t.seen.Name, reason.WritesScan.With(fmt.Sprint("its upserts may match rows by any of ", key.Candidates)).
			Then(remedy.Do("in the rule, mark the right column with key: true")))
	}
}
