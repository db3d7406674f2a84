// Package oldtext finds the fields of a message that has only text: one of a worker or a master up to release 0.5.0, or
// one that was stored below feature level 5. No other code reads our own sentences. The phrases here are those of the
// releases, so they never change.
package oldtext

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

type phrases []struct {
	phrase string
	code   reason.Code
}

// first returns the code of the first phrase that a text contains, or nothing.
func (list phrases) first(text string) reason.Code {
	for _, p := range list {
		if strings.Contains(text, p.phrase) {
			return p.code
		}
	}
	return ""
}

var failures = phrases{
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

// Code returns that of a failure, or nothing. Workers send one from release 0.5.0 on.
func Code(message string) reason.Code { return failures.first(message) }

var (
	thriftStatus = regexp.MustCompile(`^(backend \d+) answered ([A-Z_]+): `)
	repairAdvice = regexp.MustCompile(`^(.*); ([^;]*): lancemaster repair(?: TABLE)?$`)
)

// Failure returns the parts of a failed job's message. Other backends have no advice in theirs.
func Failure(message string) reason.Parts {
	message = strings.TrimPrefix(message, "nothing was sent or nothing was accepted; safe to resubmit: ")
	if m := thriftStatus.FindStringSubmatch(message); m != nil {
		status := strings.Replace(m[2], "NOT_IMPLEMENTED_ERROR", "NOT_IMPLEMENTED", 1)
		status = safetext.Lower(strings.ReplaceAll(status, "_", " "))
		return reason.Parts{Detail: m[1] + " refused the job (" + status + "): " + message[len(m[0]):]}
	}
	if m := repairAdvice.FindStringSubmatch(message); m != nil {
		return reason.PartsOf(m[1], remedy.Run(m[2], remedy.Lancemaster("repair", remedy.Table)))
	}
	return reason.Parts{Detail: message}
}

// Skipped returns the indexes that the message of an optimize names as skipped. Each is the subject of a remark.
func Skipped(message string) reason.Remarks {
	var skipped reason.Remarks
	for _, part := range strings.Split(message, "; skipped ")[1:] {
		if index, why, found := strings.Cut(part, ": "); found {
			code := cmp.Or(Code(why), reason.RebuildNeeded)
			skipped = append(skipped, reason.Remark{Severity: reason.Warning, Code: code, Subject: index, Parts: reason.Parts{Detail: why}})
		}
	}
	return skipped
}

// Idle returns why a job found nothing to do.
func Idle(message string) reason.Reason {
	why, compaction := strings.CutPrefix(message, "nothing to compact: ")
	if compaction {
		return reason.NotCompactable.With(why).Then(remedy.Step{})
	}
	return reason.NotWorthwhile.With(why)
}

var notes = phrases{
	{"none of the damaged files can be taken from ", reason.CopyUseless},
	{"only the structure was checked", reason.CheckLimits},
	{"Lance has no checksums", reason.CheckLimits},
}

// Notes returns those of a verification. Only the ones that something depends on get a code.
func Notes(texts []string) reason.Notices {
	var list reason.Notices
	for _, text := range texts {
		list = append(list, notice(notes.first(text), text, reason.Note))
	}
	return list
}

// Warnings returns those of a measurement. With longTexts, the first one is about them.
func Warnings(texts []string, longTexts bool) reason.Notices {
	var list reason.Notices
	for i, text := range texts {
		var code reason.Code
		if longTexts && i == 0 {
			code = reason.LongTexts
		}
		list = append(list, notice(code, text, reason.Warning))
	}
	return list
}

// For names the table in the command of a warning.
func For(warning, table string) string {
	const create = "lancemaster index create "
	return strings.ReplaceAll(warning, create+remedy.Table+" ", create+safetext.Quoted(table)+" ")
}

func notice(code reason.Code, text string, severity reason.Severity) reason.Notice {
	if code == "" {
		return reason.Reason{Detail: text}.As(severity)
	}
	return code.With(text).Then(remedy.Step{}).As(severity)
}

// Backend returns the id in the reason of the event that sent a job.
func Backend(eventReason string) string { return strings.TrimPrefix(eventReason, "backend ") }

// CancelNote returns the note in the reason of the event that cancelled a job.
func CancelNote(eventReason string) string {
	return strings.TrimPrefix(strings.TrimPrefix(eventReason, "CANCELLED_BEFORE_DISPATCH"), ": ")
}

var leftOut = regexp.MustCompile(`left out [^;]* that others were changing|postponed: [^;]*`)

// Busy returns the part of a compaction's message that tells of other writers, or nothing.
func Busy(message string) string { return leftOut.FindString(message) }
