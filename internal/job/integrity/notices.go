package integrity

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/reason"
)

// Notices returns the report's notes, and as failures the obstacles of its plan. Every verification has a note with the
// code [reason.CheckLimits]. The report may be nil.
func (r *Report) Notices() reason.Notices {
	switch {
	case r == nil:
		return nil
	case len(r.Remarks) > 0:
		return r.Remarks.Notices()
	}
	return reason.Uncoded(reason.Note, r.Notes)
}

// Says reports whether a notice has the code.
func (r *Report) Says(code reason.Code) bool {
	return slices.ContainsFunc(r.Notices(), func(n reason.Notice) bool { return n.Code == code })
}

// HasNews reports whether the report has a warning, or a note besides the one on the limits of every verification.
func (r *Report) HasNews() bool {
	return slices.ContainsFunc(r.Notices(), func(n reason.Notice) bool { return n.Severity != reason.Failure && n.Code != reason.CheckLimits })
}

// WithLines returns a copy whose Notes are the lines of its remarks.
func (r *Report) WithLines() *Report {
	lined := *r
	if len(r.Remarks) > 0 {
		lined.Notes = r.Notices().Lines(reason.Note)
	}
	return &lined
}

// Stored returns the report as the journal keeps it: with either remarks or notes. The report may be nil.
func (r *Report) Stored() *Report {
	if r == nil || len(r.Remarks) == 0 {
		return r
	}
	kept := *r
	kept.Notes = nil
	return &kept
}
