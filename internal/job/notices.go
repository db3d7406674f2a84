package job

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// MaxRemarks bounds those of one result.
const MaxRemarks = MaxSkippedIndexes + 8

// partsOf returns the fields of a stored message. Without stored parts, it has only text.
func partsOf(message string, stored *reason.Parts) reason.Parts {
	if stored == nil {
		return reason.Parts{Detail: message}
	}
	return stored.With(message)
}

// Cause is what happened, without the next step and the notices, or else what the code means. A client does not have
// the fields for it, and reads the job's why.
func (r *Result) Cause() string { return cmp.Or(partsOf(r.Message, r.Parts).Detail, r.Code.Meaning()) }

// Step is the next step that the message names, if any.
func (r *Result) Step() remedy.Step { return partsOf(r.Message, r.Parts).Step() }

// Notices returns the remarks on the job as a whole. That on a skipped index has the index as its subject.
func (r *Result) Notices() reason.Notices {
	if len(r.Remarks) > 0 {
		return r.Remarks.Notices()
	}
	var skipped reason.Remarks
	for _, x := range r.Skipped {
		skipped = append(skipped, reason.Remark{Severity: reason.Warning, Code: x.Code, Subject: x.Index, Parts: reason.Parts{Detail: x.Detail}})
	}
	return skipped.Notices()
}

// Idle says why the job found nothing to do. For any other result it is zero.
func (r *Result) Idle() reason.Reason {
	switch {
	case r == nil || r.Outcome != OutcomeNothingToDo:
		return reason.Reason{}
	case len(r.Remarks) == 0:
		return reason.NotWorthwhile.With(r.Cause())
	}
	var details []string
	for _, remark := range r.Remarks {
		details = append(details, remark.Parts.Detail)
	}
	why := r.Remarks[0].Notice().Reason
	why.Detail = strings.Join(details, "; ")
	return why
}

// leftOutInText finds the other writers in the message of a result without remarks.
// Old log entries must be replayed, so it can never change.
var leftOutInText = regexp.MustCompile(`left out [^;]* that others were changing|postponed: [^;]*`)

// leftToWriters says why a compaction has left out fragments because of other writers, or nothing.
func (r *Result) leftToWriters() string {
	if len(r.Remarks) == 0 {
		return leftOutInText.FindString(r.Message)
	}
	var details []string
	for _, remark := range r.Remarks {
		if remark.Code == reason.TableBusy {
			details = append(details, remark.Parts.Detail)
		}
	}
	return strings.Join(details, "; ")
}

// Shown returns a copy of the record for the API: its notices name the table, and the released lists of texts have their
// lines.
func (r *Record) Shown() Record {
	shown := *r
	if r.Result == nil {
		return shown
	}
	table := r.Target.DisplayName()
	result := *r.Result
	result.Remarks = result.Remarks.For(table)
	result.Measurements = slices.Clone(result.Measurements)
	for i, m := range result.Measurements {
		m.Remarks = m.Remarks.For(table)
		result.Measurements[i] = m.WithLines()
	}
	if result.Integrity != nil {
		report := *result.Integrity
		report.Remarks = report.Remarks.For(table)
		result.Integrity = report.WithLines()
	}
	shown.Result = &result
	return shown
}
