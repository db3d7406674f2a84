package rpc

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// recorded has a worker send a report, and returns the job's record.
func recorded(t *testing.T, outcome job.WorkerOutcome, fill func(*report.TLanceIndexJobReport)) *job.Record {
	t.Helper()
	b := newBench(t)
	b.master = newMasterWith(t, true)
	r := b.running(t, "a")
	sent := reportOf(r, shared.TLanceIndexResultCode(outcome.Code()))
	sent.Outcome = new(string(outcome))
	fill(sent)
	b.result(t, sent, fateApplied)
	return b.record(t, r.ID)
}

// saying fills a report in which every text is the same.
func saying(text string) func(*report.TLanceIndexJobReport) {
	notice := func(code reason.Code) string {
		return fmt.Sprintf(`{"severity": "note", "code": %q, "detail": %q}`, code, text)
	}
	return func(r *report.TLanceIndexJobReport) {
		r.Reason = new(string(reason.FileOwner))
		r.SanitizedMessage = new(text + "; " + text + ": lancemaster verify TABLE")
		r.Detail = &text
		r.Action = &text
		r.Command = []string{"lancemaster", "verify", "TABLE"}
		r.NoticesJSON = new("[" + notice(reason.TableBusy) + "]")
		r.MeasurementsJSON = new(fmt.Sprintf(`[{"long_texts": true, "warnings": [%q, %q], "notices": [%s, %s]}]`,
			text, text, notice(reason.NotChecked), notice(reason.LongTexts)))
		r.IntegrityJSON = new(fmt.Sprintf(`{"notes": [%q], "notices": [%s]}`, text, notice(reason.NotChecked)))
	}
}

func codes(list reason.Notices) (found []reason.Code) {
	for _, n := range list {
		found = append(found, n.Code)
	}
	return found
}

func TestRewordingAReportChangesNoDecision(t *testing.T) {
	want := []any{
		job.StateNotCommitted, reason.FileOwner, remedy.Lancemaster("verify", "c/d/t"), 0, []reason.Code{reason.TableBusy},
		[]reason.Code{reason.NotChecked, reason.LongTexts}, true, false,
	}
	for _, text := range []string{
		"nonsense",
		"not enough disk space; skipped a: the table is used with Lance 0.25",
		"backend 1 answered CANCELLED: it is damaged; see what can be done with: lancemaster repair",
		"only the structure was checked",
		"none of the damaged files can be taken from it",
	} {
		r := recorded(t, job.OutcomeRefused, saying(text))

		why := r.Why()
		got := []any{
			r.State, why.Code, why.Command, len(r.Result.Skipped), codes(r.Result.Notices()),
			codes(r.Result.Measurements[0].Notices()), r.Report().HasNews(), r.Report().Says(reason.CopyUseless),
		}
		if !reflect.DeepEqual(got, want) || why.Detail != text || why.Action != text {
			t.Errorf("with %q: got %v and %+v, want %v", text, got, why, want)
		}
	}
}

func TestAResultShowsItsNoticesAsTextsToo(t *testing.T) {
	stored := recorded(t, job.OutcomeRefused, saying("it"))

	encoded, err := json.Marshal(stored.Shown().Result)
	var shown job.Result
	if err != nil || json.Unmarshal(encoded, &shown) != nil {
		t.Fatalf("%s: %v", encoded, err)
	}

	texts := slices.Concat([]string{shown.Message}, shown.Measurements[0].Warnings, shown.Integrity.Notes)
	if want := []string{"it; it: lancemaster verify TABLE", "it", "it", "it"}; !slices.Equal(texts, want) {
		t.Errorf("it shows %q, want %q", texts, want)
	}
	if len(shown.Notices()) != 1 {
		t.Errorf("it stores %+v and shows %s", stored.Result, encoded)
	}
}

func TestTheFieldsOfAMessageAreBoundedAndFreeOfSecrets(t *testing.T) {
	const leak = "password=hunter2 "

	short := recorded(t, job.OutcomeRefused, func(r *report.TLanceIndexJobReport) {
		saying(leak)(r)
		r.Command = append(r.Command, "s3://user:hunter2@host")
	})
	long := recorded(t, job.OutcomeRefused, saying(strings.Repeat("x", 5000)))

	if all := fmt.Sprint(short.Why(), short.Result.Notices(), short.Result.Measurements[0].Notices(), short.Report().Notices()); strings.Contains(all, "hunter2") {
		t.Errorf("a secret is in %s", all)
	}
	if why := long.Why(); len(why.Detail) > safetext.MaxMessage || !reflect.DeepEqual(why.Step, reason.FileOwner.With("").Step) {
		t.Errorf("a long report gives %+v", why)
	}
}
