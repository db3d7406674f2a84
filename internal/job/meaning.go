package job

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

var meanings = map[ResultCode]string{
	CodeStaleAdmission:            "the table has changed since the job was submitted",
	CodeUnsupportedSchemaContract: "the index cannot be built on this column",
	CodeCredentialExpired:         "the store refused the credentials",
	CodeResourceRejected:          "the job could not be started",
	CodeNativeOK:                  "it succeeded",
	CodeNativeCommitConflict:      "another writer committed first",
	CodeNativeNotFound:            "the table or index was not found",
	CodeNativeInvalidArgument:     "Lance refused a parameter",
	CodeNativeNotSupported:        "Lance does not support this",
	CodeNativeIndex:               "Lance failed to build the index",
	CodeNativeIO:                  "reading or writing the table failed",
	CodeNativeInternal:            "Lance had an internal error",
	CodeNoTrustedResult:           "no result arrived",
}

// Meaning puts a result code of the backend protocol into words.
func (c ResultCode) Meaning() string { return cmp.Or(meanings[c], "it was not started") }

// NotStarted begins the message of a job that no backend has accepted.
const NotStarted = "nothing was sent or nothing was accepted; safe to resubmit"

var thriftStatus = regexp.MustCompile(`^(backend \d+) answered ([A-Z_]+): `)

// Cause is the result's message without the protocol's terms, or else what its code means.
func (r *Result) Cause() string {
	message := strings.TrimPrefix(r.Message, NotStarted+": ")
	if m := thriftStatus.FindStringSubmatch(message); m != nil {
		status := safetext.Lower(strings.ReplaceAll(strings.Replace(m[2], "NOT_IMPLEMENTED_ERROR", "NOT_IMPLEMENTED", 1), "_", " "))
		message = m[1] + " refused the job (" + status + "): " + message[len(m[0]):]
	}
	return cmp.Or(message, r.Code.Meaning())
}

// Noun is what people call the backend.
func (b *Backend) Noun() string {
	if b.Worker {
		return "worker"
	}
	return "backend"
}
