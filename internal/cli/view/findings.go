package view

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

var severityLabels = map[report.Severity]output.Label{
	report.SeverityAttention: output.Attention, report.SeverityBehind: output.Behind, report.SeverityDegraded: output.Degraded,
	report.SeverityRoutine: output.Routine, report.SeverityNote: output.Note,
}

func labelOf(f report.Finding) output.Label {
	if f.Refused && f.Severity == report.SeverityDegraded {
		return output.Refused
	}
	if label, known := severityLabels[f.Severity]; known {
		return label
	}
	return output.Warning
}

// withEvidence returns the reason of a finding, with its job and its age.
func withEvidence(out *output.Page, f report.Finding) reason.Reason {
	why := f.Reason
	why.Detail = why.Text()
	switch {
	case f.Job != 0:
		why.Detail = fmt.Sprintf("job %d, %s ago: %s", f.Job, out.Age(f.SeenAt), why.Detail)
	case f.IsDated(out.Now):
		why.Detail += fmt.Sprintf(" (seen %s ago)", out.Age(f.SeenAt))
	}
	return why
}

// findingNotice is a finding in a list about several tables.
func findingNotice(out *output.Page, s *local.Session, f report.TableFinding) output.Notice {
	f.Reason = brief(out, f.Reason)
	return output.Notice{Label: labelOf(f.Finding), Subject: f.Table, Reason: s.Locate(withEvidence(out, f.Finding), f.Table, f.Locator)}
}

// findingLines adds the findings of one table to its card. Those that need no action are only counted, unless the page is wide.
func findingLines(out *output.Page, c *output.Card, all report.Findings) {
	shown := all.Actionable()
	if out.Wide {
		shown = all
	}
	for _, f := range shown {
		name := string(labelOf(f))
		if f.Refused {
			name = string(output.Refused)
		} else if f.Severity.AtLeast(report.SeverityDegraded) {
			name = "problem"
		}
		c.Reason(name, report.OnOwnPage(withEvidence(out, f)))
	}
	if hidden := len(all) - len(shown); hidden > 0 {
		c.Addf("note", "-o wide shows %s for which you need not act", safetext.Counted(hidden, "finding"))
	}
}

// The bounds of a foreign error in a summary, in bytes.
const briefHead, briefTail = 160, 40

// brief leaves out the middle of a long error from Lance or a store, unless the page is wide. Such a chain of causes begins with
// our own words, and may end with the system's.
func brief(out *output.Page, why reason.Reason) reason.Reason {
	quoting := []reason.Code{reason.AccessDenied, reason.StoreUnreachable, reason.Unreadable, reason.Failed, reason.LastingError}
	if out.Wide || len(why.Detail) <= briefHead+briefTail || !slices.Contains(quoting, why.Code) {
		return why
	}
	causes := strings.Split(why.Detail, ": ")
	kept := 1
	for kept < len(causes) && len(strings.Join(causes[:kept+1], ": ")) <= briefHead {
		kept++
	}
	if kept == len(causes) {
		return why
	}
	why.Detail = strings.Join(causes[:kept], ": ") + ": …"
	if last := causes[len(causes)-1]; len(last) <= briefTail {
		why.Detail += " " + last
	}
	return why
}
