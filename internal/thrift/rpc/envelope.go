package rpc

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"

	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/redaction"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// Report is what a backend reports, in the domain's terms. Its secret is hashed at once and shown by no way of printing.
// The names are for masters that pass it on to each other.
type Report struct {
	ID        job.Identity `json:"id"`
	HasSecret bool         `json:"has_secret"`
	Secret    job.Hash     `json:"secret"` // of the secret echoed
	Proof     job.Proof    `json:"proof"`
	BadProof  bool         `json:"bad_proof"` // the proof's number is none of this contract's
	Result    *Result      `json:"result"`    // nil: it reports a proof alone

	AsksPermit bool         `json:"asks_permit,omitzero"` // and reports nothing
	Retired    *job.Retired `json:"retired,omitzero"`     // it asks for the versions of clones instead
	AsksKey    bool         `json:"asks_key,omitzero"`    // and reports nothing
}

// Result is the result part of a report.
type Result struct {
	Code     job.ResultCode `json:"code,omitzero"`
	Bad      string         `json:"bad"` // why it is malformed; empty: it is not
	Message  string         `json:"message"`
	Advanced bool           `json:"advanced"`
	MayRetry bool           `json:"may_retry"`
	Commit   job.Commit     `json:"commit"`
	Memory   int64          `json:"memory_bytes"`
	Back     bool           `json:"handed_back"`
	Work     job.Work       `json:"work"`

	Outcome job.WorkerOutcome `json:"outcome,omitzero"`
	Figures job.Figures       `json:"figures,omitzero"`

	Measurements []job.Measurement `json:"measurements,omitzero"`
	Integrity    *integrity.Report `json:"integrity,omitzero"`

	Why     reason.Code        `json:"why,omitzero"`
	Skipped []job.SkippedIndex `json:"skipped,omitzero"`

	Parts   *reason.Parts  `json:"parts,omitzero"`
	Remarks reason.Remarks `json:"notices,omitzero"`

	Losses []redaction.RowLoss `json:"losses,omitzero"`
}

// Format keeps every verb from reaching the fields.
func (e Report) Format(f fmt.State, _ rune) { _, _ = fmt.Fprintf(f, "report(job %d)", e.ID.Job) }

// LogValue keeps slog from reaching the fields.
func (e Report) LogValue() slog.Value { return slog.StringValue(fmt.Sprint(e)) }

func setSecret(e *Report, secret *string) {
	if secret != nil {
		e.HasSecret, e.Secret = true, sha256.Sum256([]byte(*secret))
	}
}

func setProof(e *Report, number int64) {
	e.Proof = job.ProofNone
	if number < int64(job.ProofNone) || number > int64(job.ProofNeverLaunched) {
		e.BadProof = true
		return
	}
	e.Proof = job.Proof(uint8(number))
}

func resultReport(r *report.TLanceIndexJobReport) Report {
	e := Report{
		ID: job.Identity{
			Job: job.ID(r.JobID), Revision: job.Revision(r.DispatchRevision),
			InvocationID: r.InvocationID, ProcessEpoch: r.BeProcessEpoch,
		},
		Proof: job.ProofNone,
		Result: &Result{
			Message:  safetext.SanitizeMessage(r.GetSanitizedMessage()),
			Advanced: r.GetExternalMetadataAdvanced(),
			MayRetry: r.GetMayRetry(),
			Memory:   r.GetMemoryBytes(),
			Back:     r.GetHandedBack(),
			Work:     job.Work{Amount: max(r.GetAmount(), 0), Wasted: max(r.GetWastedBytes(), 0)},
			Commit:   job.Commit{Version: r.GetCommittedVersion(), Transaction: r.GetCommittedTransaction()},
			Figures:  figuresOf(r.Figures),

			Measurements: measurementsOf(r.GetMeasurementsJSON()),
			Integrity:    integrity.Parse([]byte(r.GetIntegrityJSON()), nil),
			Why:          reasonOf(r),
			Skipped:      skippedOf(r),
			Remarks:      remarksOf(r.GetNoticesJSON()),
			Losses:       redaction.ParseRowLosses([]byte(r.GetLossesJSON())),
		},
	}
	e.Result.Parts = partsOf(r, e.Result.Message)
	if outcome := job.WorkerOutcome(r.GetOutcome()); outcome.Known() { // a newer worker's is left to its code
		e.Result.Outcome = outcome
	}
	setSecret(&e, r.InvocationSecret)
	if r.TerminationProof != nil {
		setProof(&e, int64(*r.TerminationProof))
	}
	switch code := int64(r.ResultCode); {
	case code < int64(job.CodeStaleAdmission) || code > int64(job.CodeNativeInternal):
		e.Result.Bad = "the result code is none of this contract's"
	default:
		e.Result.Code = job.ResultCode(uint8(code))
	}
	if len(e.Result.Commit.Transaction) > job.MaxTransaction {
		e.Result.Bad = "the committed transaction has no id of Lance's"
	}
	if reason := r.CompletionReason; reason != nil && (*reason < 1 || *reason > 2) {
		e.Result.Bad = "the completion reason is none of this contract's"
	}
	return e
}

// figuresOf keeps the figures that are within the bounds. A result is never lost for the sake of a figure.
func figuresOf(reported map[string]int64) (figures job.Figures) {
	for _, name := range slices.Sorted(maps.Keys(reported)) {
		if job.ValidFigureName(name) && len(figures) < job.MaxFigures {
			figures = append(figures, job.Figure{Name: name, Value: reported[name]})
		}
	}
	return figures
}

// measurementsOf keeps the measurements that can be read, within the bounds.
func measurementsOf(text string) (kept []job.Measurement) {
	var reported []job.Measurement
	if json.Unmarshal([]byte(text), &reported) != nil {
		return nil
	}
	for _, m := range reported[:min(len(reported), job.MaxMeasurements)] {
		kept = append(kept, m.Bounded())
	}
	return kept
}

func terminationReport(r *report.TLanceIndexJobTerminationReport) Report {
	e := Report{ID: job.Identity{
		Job: job.ID(r.JobID), Revision: job.Revision(r.DispatchRevision),
		InvocationID: r.InvocationID, ProcessEpoch: r.BeProcessEpoch,
	}}
	setSecret(&e, r.InvocationSecret)
	setProof(&e, int64(r.Proof))
	return e
}

// malformed says what no report may look like, whoever sent it.
func (e Report) malformed() string {
	switch {
	case e.ID.Job <= 0:
		return "the job id is not positive"
	case e.ID.Revision <= 0:
		return "the dispatch revision is not positive"
	case e.ID.InvocationID == "":
		return "the invocation id is empty"
	case len(e.ID.InvocationID) > job.MaxInvocationID:
		return "the invocation id is too long"
	}
	return ""
}

// authentic compares the secret with the stored hash in constant time.
func (e Report) authentic(d job.Dispatch) bool {
	return subtle.ConstantTimeCompare(e.Secret[:], d.SecretHash[:]) == 1 && e.HasSecret && d.SecretHash != (job.Hash{})
}

// matches reports whether the report is of this very dispatch.
func (e Report) matches(d job.Dispatch) bool {
	return e.ID.Revision == d.Revision && e.ID.InvocationID == d.InvocationID && e.ID.ProcessEpoch == d.ProcessEpoch
}
