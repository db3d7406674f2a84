package job

import "cmp"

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

// Noun is what people call the backend.
func (b *Backend) Noun() string {
	if b.Worker {
		return "worker"
	}
	return "backend"
}
