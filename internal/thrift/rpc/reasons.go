package rpc

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// releasedPhrases identify the reasons of workers up to release 0.4.0, which send only text. The first match counts.
var releasedPhrases = []struct {
	phrase string
	code   reason.Code
}{
	{"not enough disk space", reason.DiskFull},
	{"defer_index_remap", reason.DeferredRemap},
	{"the table is used with ", reason.ReaderTooOld},
	{"install pylance", reason.WorkerOutdated},
	{"upgrade lancemaster", reason.WorkerOutdated},
	{"this worker runs no ", reason.WorkerOutdated},
	{"this worker builds no ", reason.WorkerOutdated},
	{"this worker has pylance ", reason.WorkerOutdated},
	{"lance.auto_cleanup", reason.AutoCleanup},
	{"the table's MemWAL", reason.MemWAL},
	{"the table belongs to user", reason.FileOwner},
	{"the table was left alone: its store", reason.StoreUnsafe},
	{"is not an index of Lance", reason.ForeignFiles},
	{"move that table out", reason.ForeignFiles},
	{"rebuild it with Lance itself", reason.IndexIrreproducible},
	{"build it with the application's Lance", reason.IndexIrreproducible},
	{"--replace", reason.RebuildNeeded},
	{" needs at least ", reason.TooFewRows},
	{"no vectors to train on", reason.TooFewRows},
	{"does not take the property", reason.Invalid},
	{"cannot be undone", reason.NotUndoable},
	{"the job's deadline passed", reason.DeadlineExceeded},
}

func translate(message string) reason.Code {
	for _, p := range releasedPhrases {
		if strings.Contains(message, p.phrase) {
			return p.code
		}
	}
	return ""
}

// reasonOf returns the code of a report, or nothing if its outcome has to tell. So it must for a newer worker's code.
func reasonOf(r *report.TLanceIndexJobReport) reason.Code {
	switch code := reason.Code(r.GetReason()); {
	case code.Known():
		return code
	case r.GetMemoryBytes() > 0:
		return reason.OutOfMemory
	case r.IsSetReason():
		return ""
	}
	switch job.WorkerOutcome(r.GetOutcome()) {
	case job.OutcomeRefused, job.OutcomeFailed, job.OutcomeStopped:
		return translate(r.GetSanitizedMessage())
	default:
		return ""
	}
}

// skippedOf keeps the skipped indexes that are within the bounds.
func skippedOf(r *report.TLanceIndexJobReport) (kept []job.SkippedIndex) {
	var reported []job.SkippedIndex
	if !r.IsSetReason() {
		reported = skippedInText(r.GetSanitizedMessage())
	} else if json.Unmarshal([]byte(r.GetSkippedJSON()), &reported) != nil {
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

func skippedInText(message string) (list []job.SkippedIndex) {
	for _, part := range strings.Split(message, "; skipped ")[1:] {
		if index, why, found := strings.Cut(part, ": "); found {
			list = append(list, job.SkippedIndex{Index: index, Code: cmp.Or(translate(why), reason.RebuildNeeded), Detail: why})
		}
	}
	return list
}
