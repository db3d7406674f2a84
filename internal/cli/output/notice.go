package output

import (
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// Label begins a notice, and decides how often a run shows it.
type Label string

// The labels, the most urgent first.
const (
	Attention Label = "needs attention"
	Failed    Label = "failed"
	NotRead   Label = "not read"
	Loss      Label = "lost in a repair"
	Behind    Label = "behind"
	Degraded  Label = "degraded"
	Refused   Label = "refused"
	Warning   Label = "warning"
	Skipped   Label = "skipped"
	Deferred  Label = "deferred"
	Routine   Label = "routine"
	Note      Label = "note"
)

var labels = map[reason.Severity]Label{reason.Failure: Attention, reason.Warning: Warning, reason.Note: Note}

// Notice is a failure, a warning or a note as a page shows it.
type Notice struct {
	Label   Label
	Subject string // a table, a job or a rule; may be empty
	reason.Reason
	Details []string // further lines
}

// Labelled gives notices the labels of their severities.
func Labelled(list reason.Notices) []Notice {
	var notices []Notice
	for _, n := range list {
		label := labels[n.Severity]
		if n.Code == reason.TableSkipped {
			label = Skipped
		}
		notices = append(notices, Notice{Label: label, Subject: n.Subject, Reason: n.Reason})
	}
	return notices
}

// Coded is what happened, with its code if there is one.
func Coded(why reason.Reason) string {
	if why.Code == "" {
		return why.Text()
	}
	return why.Text() + " [" + string(why.Code) + "]"
}

// Notice adds one. What needs no action shows its code only with -o wide.
func (p *Page) Notice(n Notice) {
	head := n.Text()
	if p.Wide || n.Label != Note && n.Label != Deferred {
		head = Coded(n.Reason)
	}
	if n.Subject != "" {
		head = n.Subject + ": " + head
	}
	p.Printf("%s: %s\n", n.Label, head)
	for _, line := range n.Details {
		p.Item("%s", line)
	}
	p.Step(n.Step)
}

// Notices adds a list. Neighbours with the same next step share it.
func (p *Page) Notices(list []Notice) {
	for i, n := range list {
		if i+1 < len(list) && list[i+1].Next == n.Next {
			n.Step = remedy.Step{}
		}
		p.Notice(n)
	}
}

// FewNotices adds the first few of a list with one label, or with -o wide all.
func (p *Page) FewNotices(list []Notice) {
	shown := First(p, Few, list)
	p.Notices(shown)
	if len(list) > 0 {
		p.More(string(list[0].Label)+": ", len(list)-len(shown))
	}
}

// Next adds a next step, unless it is empty.
func (p *Page) Next(step remedy.Step) {
	if step.Next != "" {
		p.Printf("next: %v\n", step)
	}
}

// Step is [Page.Next] below an entry. A command that follows an action gets a line of its own.
func (p *Page) Step(step remedy.Step) {
	switch {
	case step.Action != "":
		p.Item("next: %s:", step.Action)
		p.Item("  %v", step.Command)
	case step.Next != "":
		p.Item("next: %v", step)
	}
}
