package worker

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/url"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/worker/endpoint"
)

// amounts names the figure that the report's field amount repeats. The master's statistics read that field.
var amounts = map[mutation.Kind]string{
	mutation.Optimize: "rows_indexed", mutation.Compact: "fragments_rewritten", mutation.Cleanup: "bytes_freed",
}

// report makes the report of a job that ended.
func (t *task) report(end event, proof shared.TLanceIndexTerminationProof) *report.TLanceIndexJobReport {
	kind := t.kind()
	secrets := t.secrets()
	r := endpoint.Result(t.dispatch, shared.TLanceIndexResultCode(end.Outcome.Code()))
	r.Outcome, r.Figures = new(string(end.Outcome)), t.withRequests(end.Figures)
	r.SanitizedMessage, r.TerminationProof, r.MayRetry = new(clean(end.Message, secrets)), &proof, &end.Retry
	// The table has changed, so metadata elsewhere may be old.
	r.ExternalMetadataAdvanced = new(end.Outcome == job.OutcomeStale || kind.Idempotent && !kind.ReadOnly)
	if end.Back {
		r.HandedBack = &end.Back
	}
	if kind.Idempotent {
		r.Amount, r.WastedBytes = new(end.Figures[amounts[kind.Mutation]]), new(end.Figures["bytes_wasted"])
	}
	if len(end.Measurements) > 0 {
		r.MeasurementsJSON = new(measurementsJSON(end.Measurements, secrets))
	}
	r.Reason = new(string(end.Reason))
	addFields(r, end, secrets)
	if len(end.Skipped) > 0 {
		r.SkippedJSON = new(skippedJSON(end.Skipped, secrets))
	}
	r.IntegrityJSON = integrityJSON(end.Integrity, secrets)
	if len(end.Losses) > 0 {
		r.LossesJSON = new(string(end.Losses))
	}
	if end.Version > 0 {
		r.CommittedVersion, r.CommittedTransaction = &end.Version, &end.Transaction
	}
	return r
}

// withRequests adds the worker's own requests for a job to those of its process.
func (t *task) withRequests(figures map[string]int64) map[string]int64 {
	if t.requests == nil || t.requests.Load() == 0 {
		return figures
	}
	sum := map[string]int64{}
	maps.Copy(sum, figures)
	sum[job.FigureRequests] += t.requests.Load()
	return sum
}

// addFields adds those of the message, and the notices.
func addFields(r *report.TLanceIndexJobReport, end event, options map[string]string) {
	parts := end.Parts
	parts.Detail = cmp.Or(parts.Detail, end.Message) // that of a success may be all there is
	parts = parts.Bounded(cleaner(options))
	r.Detail = &parts.Detail
	r.Action = &parts.Action
	r.Command = parts.Command
	if len(end.Notices) > 0 {
		text, _ := json.Marshal(end.Notices.Bounded(job.MaxRemarks, cleaner(options))) //nolint:errchkjson // it has only strings
		r.NoticesJSON = new(string(text))
	}
}

// measurementsJSON encodes measurements. Their texts may quote an error of Lance, so they are cleaned.
func measurementsJSON(measurements []job.Measurement, options map[string]string) string {
	for i := range measurements {
		m := &measurements[i]
		m.Wrong = clean(m.Wrong, options)
		m.Remarks = m.Remarks.Bounded(job.MaxWarnings, cleaner(options))
	}
	text, _ := json.Marshal(measurements) //nolint:errchkjson // its numbers were read from JSON
	return string(text)
}

func skippedJSON(skipped []job.SkippedIndex, options map[string]string) string {
	skipped = skipped[:min(len(skipped), job.MaxSkippedIndexes)]
	for i, x := range skipped {
		skipped[i].Detail = clean(x.Detail, options)
	}
	text, _ := json.Marshal(skipped) //nolint:errchkjson // it has only strings
	return string(text)
}

// maxIntegrity bounds an encoded integrity report, so that the result fits a Thrift message.
const maxIntegrity = 384 << 10

// integrityJSON returns the engine's integrity report without secrets, or nil if it has none that can be sent.
func integrityJSON(reported []byte, options map[string]string) *string {
	r := integrity.Parse(reported, func(text string) string { return redact(text, options) })
	if r == nil {
		return nil
	}
	text, err := json.Marshal(r)
	if err != nil || len(text) > maxIntegrity {
		return nil
	}
	return new(string(text))
}

// clean takes secrets out of a text that other programs wrote.
func clean(text string, options map[string]string) string {
	return safetext.SanitizeMessage(redact(text, options))
}

func cleaner(options map[string]string) func(string) string {
	return func(text string) string { return clean(text, options) }
}

// redact masks the values of secret storage options.
func redact(text string, options map[string]string) string {
	for key, value := range options {
		if safetext.SecretKey(key) && value != "" {
			text = strings.NewReplacer(value, "***", url.QueryEscape(value), "***").Replace(text)
		}
	}
	return text
}

// deliver reports a result. It must not get lost while masters restart, so it is tried for long. Once the worker stops,
// it is tried for a few seconds more.
func (w *Worker) deliver(ctx context.Context, to *endpoint.Endpoint, r *report.TLanceIndexJobReport) {
	const pause, most, atLast = 10 * time.Second, 24 * time.Hour, 3 * time.Second
	patient, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	defer context.AfterFunc(w.stopping, cancel)()
	for patient.Err() == nil {
		if to.ReportResult(patient, r) == nil {
			return
		}
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
		case <-patient.Done():
			timer.Stop()
		}
	}
	last, cancel := context.WithTimeout(ctx, atLast)
	defer cancel()
	if err := to.ReportResult(last, r); err != nil {
		w.log.Error("a result could not be reported", "job", r.JobID, "code", r.ResultCode.String(), "error", err.Error())
	}
}
