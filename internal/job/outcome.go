package job

import (
	"cmp"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// OutcomeLevel is the feature level from which results carry an outcome and figures.
const OutcomeLevel = 2

// WorkerOutcome says what happened in an attempt of one of our workers. The result codes of the Thrift contract are too
// coarse for that, and are derived from it.
type WorkerOutcome string

// The outcomes are stored by name, and never change. After all but OutcomeDone and OutcomeUnknown, an attempt that is not
// idempotent has committed nothing.
const (
	OutcomeDone        WorkerOutcome = "done"
	OutcomeNothingToDo WorkerOutcome = "nothing_to_do"
	OutcomeStale       WorkerOutcome = "stale"       // the table, column or index is not the one that was admitted
	OutcomeUnsupported WorkerOutcome = "unsupported" // the index cannot be built on this column
	OutcomeRefused     WorkerOutcome = "refused"     // the job would harm the table or its readers
	OutcomeRejected    WorkerOutcome = "rejected"    // the new index gave wrong rows or missed its goal; its files are removed
	OutcomeDenied      WorkerOutcome = "denied"      // no permission
	OutcomeDamaged     WorkerOutcome = "damaged"     // a file of the table is missing or cannot be decoded
	OutcomeUnreachable WorkerOutcome = "unreachable" // the store does not answer; the attempt does not count
	OutcomeConflict    WorkerOutcome = "conflict"    // other writers won the commit
	OutcomeStopped     WorkerOutcome = "stopped"     // by a cancel, the deadline, or the worker's own stop
	OutcomeFailed      WorkerOutcome = "failed"      // for any other reason
	OutcomeUnknown     WorkerOutcome = "unknown"     // a commit was sent, and the table does not show yet how it went
	OutcomeSealed      WorkerOutcome = "sealed"      // of settling: no attempt has committed, and none will
	OutcomeUnprovable  WorkerOutcome = "unprovable"  // of settling: the table cannot tell
)

var outcomeCodes = map[WorkerOutcome]ResultCode{
	OutcomeDone: CodeNativeOK, OutcomeNothingToDo: CodeNativeNotFound, OutcomeStale: CodeStaleAdmission,
	OutcomeUnsupported: CodeUnsupportedSchemaContract, OutcomeRefused: CodeResourceRejected, OutcomeDenied: CodeCredentialExpired,
	OutcomeDamaged: CodeResourceRejected, OutcomeUnreachable: CodeResourceRejected, OutcomeConflict: CodeNativeCommitConflict,
	OutcomeStopped: CodeResourceRejected, OutcomeFailed: CodeResourceRejected, OutcomeUnknown: CodeNativeIO,
	OutcomeSealed: CodeNativeCommitConflict, OutcomeUnprovable: CodeNativeNotFound, OutcomeRejected: CodeResourceRejected,
}

// Known reports whether this build knows the outcome.
func (o WorkerOutcome) Known() bool { return outcomeCodes[o] != 0 }

// Code returns the result code of the Thrift contract that stands for the outcome.
func (o WorkerOutcome) Code() ResultCode { return cmp.Or(outcomeCodes[o], CodeNativeInternal) }

// Permanent reports whether a person has to act before the job can succeed.
func (o WorkerOutcome) Permanent() bool {
	return o == OutcomeUnsupported || o == OutcomeDenied || o == OutcomeDamaged || o == OutcomeRejected
}

// Bounds on the figures of one result.
const (
	MaxFigures    = 16
	MaxFigureName = 32
)

// The figures that the master acts on. A worker may report others.
const (
	FigureRows          = "rows"           // of a build: the rows that it was trained on
	FigureBytesWritten  = "bytes_written"  // in new index segments and data files that were committed
	FigureBytesReplaced = "bytes_replaced" // in those that left the newest version by this job
	FigureBytesRead     = "bytes_read"     // of a CHECK
	FigureRequests      = "requests"       // that its worker has made to object stores
	// FigureBytesNextOptimize is what an optimize of all indexes would rewrite now, however few rows are new.
	FigureBytesNextOptimize = "bytes_next_optimize"
)

// Figure is a number that a job has measured.
type Figure struct {
	Name  string `cbor:"1,keyasint" json:"name" max:"32"`
	Value int64  `cbor:"2,keyasint" json:"value"`
}

// Figures are sorted by name.
type Figures []Figure

// Get returns a figure, or 0.
func (f Figures) Get(name string) int64 {
	if i := slices.IndexFunc(f, func(x Figure) bool { return x.Name == name }); i >= 0 {
		return f[i].Value
	}
	return 0
}

// ValidFigureName reports whether a figure of this name may be stored.
func ValidFigureName(name string) bool {
	return name != "" && refuse.CheckLine("a figure's name", name, MaxFigureName) == nil
}
