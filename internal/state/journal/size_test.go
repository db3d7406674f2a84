package journal

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// largestStatus has as many indexes, samples, backoffs and charges as jobs can leave, all with the longest texts.
func largestStatus() *job.PlannerStatus {
	const at, many = times.Millis(1 << 41), 1 << 40
	long := func(n, bytes int) string { return fmt.Sprintf("%0*d", bytes, n) }
	set := []string{"metric=cosine", "num_partitions=65536", "num_sub_vectors=1024", "num_bits=8", "m=100", "max_level=10", "ef_construction=1000"}
	goal := indextype.Goal{Choose: true, Recall: 0.95, MaxSize: many, Filters: slices.Repeat([]string{long(0, 128)}, indextype.MaxFilters)}
	var status *job.PlannerStatus
	for i := range job.MaxIndexStatuses {
		m := job.Measurement{
			Index: long(i, indextype.MaxIndexName), Column: long(i, safetext.MaxName-indextype.MaxIndexName), Type: "IVF_HNSW_FLAT",
			Set: append(slices.Clone(set), long(0, 256)), Rows: many, Bytes: many, Recall: new(0.97), RecallError: 0.01, QueryMillis: 0.1, ScanMillis: 0.1,
			FilteredRecall: new(0.97), FilteredRecallError: 0.01, ColdBytes: many, FetchesRows: true, Wrong: long(0, 256), DistanceScale: 2.1,
		}
		for n := range job.MaxSamples + 2 { // a build, checks, and one with a caller's queries
			r := &job.Record{
				ID: many, State: job.StateCommitted, CreatedAt: at, Target: job.Target{IndexName: m.Index}, Dispatch: job.Dispatch{StartedAt: at},
				Spec:     job.Spec{Mutation: mutation.Check, Column: m.Column, Goal: goal},
				Snapshot: job.Snapshot{DatasetVersion: many, Transaction: long(0, 36)},
				Result: &job.Result{
					At: at, Code: job.CodeNativeOK, Outcome: job.OutcomeDone, Measurements: []job.Measurement{m},
					Figures: job.Figures{{Name: job.FigureBytesWritten, Value: many}, {Name: job.FigureRows, Value: many}},
				},
			}
			switch n {
			case 0:
				r.Spec.Mutation = mutation.Replace
				r.Result.Commit.Transaction = long(0, 36)
			case job.MaxSamples + 1:
				r.Spec.Queries = "own"
			}
			status = status.After(r, job.CurrentLevel, time.Minute)
		}
		status.Indexes[i].Type = m.Type
		status.Indexes[i].Set = set
	}
	for _, x := range status.Indexes {
		status.BackOff(job.Backoff{
			Mutation: mutation.Replace, Index: x.Name, Cause: job.CausePermanent, Message: strings.Repeat("x", safetext.MaxMessage), TriedAt: at, Rows: many,
			Code: reason.LockedOut,
		}, at, time.Minute)
	}
	status.Seen = job.LastSeen{
		Name: long(0, safetext.MaxName), Troubles: slices.Repeat([]reason.Code{reason.LockedOut}, 32),
		AppManaged: slices.Repeat([]string{status.Indexes[0].Name}, job.MaxAppManaged),
	}
	return status
}

func TestTheLargestStatusFitsACommandAndARecord(t *testing.T) {
	status := largestStatus()
	name := strings.Repeat("x", safetext.MaxName)
	trimmed := status.Trimmed()
	note, err := Encode(job.NoteTable{Store: name, Locator: name, Status: trimmed})
	if room := raft.SuggestedMaxDataSize - len(note); err != nil || room < 8<<10 { // for the writers and the application's builds
		t.Errorf("the command has %d bytes: %v", len(note), err)
	}
	if _, err := EncodeRecord(&job.TableRecord{Store: name, Locator: name, Status: status}); err != nil {
		t.Error(err)
	}
	whole, kept := status.Indexes[0].Quality, trimmed.Indexes[0].Quality
	if len(whole.History) != job.MaxSamples || len(kept.History) != 2 || kept.OwnQueries == nil || len(status.Charges) == 0 {
		t.Fatalf("%+v is trimmed to %+v", whole, kept)
	}
	if filters := kept.Goal.Filters; !kept.Newest().MeasuredUnder(filters) || !kept.Baseline.MeasuredUnder(filters) ||
		kept.Newest().ColdBytes == 0 || kept.History[0].ColdBytes != 0 {
		t.Errorf("the samples are %+v", kept)
	}
}
