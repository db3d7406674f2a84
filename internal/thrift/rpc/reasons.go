package rpc

import (
	"encoding/json"

	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// reasonOf returns the code of a report, or nothing if its outcome has to tell. So it must for a newer worker's code.
func reasonOf(r *report.TLanceIndexJobReport) reason.Code {
	switch code := reason.Code(r.GetReason()); {
	case code.Known():
		return code
	case r.GetMemoryBytes() > 0:
		return reason.OutOfMemory
	default:
		return ""
	}
}

// skippedOf keeps the skipped indexes that are within the bounds.
func skippedOf(r *report.TLanceIndexJobReport) (kept []job.SkippedIndex) {
	var reported []job.SkippedIndex
	if json.Unmarshal([]byte(r.GetSkippedJSON()), &reported) != nil {
		return nil
	}
	for _, x := range reported[:min(len(reported), job.MaxSkippedIndexes)] {
		if !x.Code.Known() {
			x.Code = reason.Refused
		}
		x.Detail = safetext.SanitizeMessage(x.Detail)
		if refuse.CheckName("the index", x.Index) == nil {
			kept = append(kept, x)
		}
	}
	return kept
}

// partsOf returns the fields of the message, or nil if the backend has sent only text.
func partsOf(r *report.TLanceIndexJobReport, message string) *reason.Parts {
	if !r.IsSetDetail() {
		return nil
	}
	sent := reason.Parts{Detail: r.GetDetail(), Action: r.GetAction(), Command: r.GetCommand()}
	return sent.Bounded(safetext.SanitizeMessage).Beside(message)
}

// remarksOf keeps the notices that can be read, within the bounds.
func remarksOf(text string) reason.Remarks {
	var reported reason.Remarks
	if json.Unmarshal([]byte(text), &reported) != nil {
		return nil
	}
	return reported.Bounded(job.MaxRemarks, safetext.SanitizeMessage)
}
