package reason

import "slices"

// Severity says how much a notice matters.
type Severity string

// The severities.
const (
	Failure Severity = "failure"
	Warning Severity = "warning"
	Note    Severity = "note"
)

// Notice is a reason in a list that also has others.
type Notice struct {
	Severity Severity `json:"severity" enum:"failure,warning,note"`
	Subject  string   `json:"subject,omitzero" doc:"the table, rule or job, unless the list belongs to one"`
	Reason
}

// As returns the reason as a notice without a subject.
func (r Reason) As(severity Severity) Notice { return Notice{Severity: severity, Reason: r} }

// About returns the notice with a subject.
func (n Notice) About(subject string) Notice {
	n.Subject = subject
	return n
}

// Line is [Reason.Line] after the subject.
func (n Notice) Line() string {
	if n.Subject == "" {
		return n.Reason.Line()
	}
	return n.Subject + ": " + n.Reason.Line()
}

// Notices are failures, warnings and notes. In JSON they are "notices", beside the released lists of texts.
type Notices []Notice

// Of returns those of one severity.
func (list Notices) Of(severity Severity) Notices {
	var found Notices
	for _, n := range list {
		if n.Severity == severity {
			found = append(found, n)
		}
	}
	return found
}

// Lines returns those of one severity as released JSON has them.
func (list Notices) Lines(severity Severity) []string {
	var lines []string
	for _, n := range list.Of(severity) {
		lines = append(lines, n.Line())
	}
	return lines
}

// Uncoded returns notices for a stored record that has only their texts.
func Uncoded(severity Severity, texts []string) Notices {
	var list Notices
	for _, text := range texts {
		list = append(list, Reason{Detail: text}.As(severity))
	}
	return list
}

// AllLines is [Notices.Lines] for a released list of warnings, some of which are only notes now.
func (list Notices) AllLines() []string { return slices.Concat(list.Lines(Warning), list.Lines(Note)) }
