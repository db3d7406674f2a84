package cli

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/reason"
)

// noticeKind begins a notice, and decides how often a run shows it.
type noticeKind string

const (
	noticeAttention noticeKind = "needs attention"
	noticeFailed    noticeKind = "failed"
	noticeLoss      noticeKind = "lost in a repair"
	noticeBehind    noticeKind = "behind"
	noticeDegraded  noticeKind = "degraded"
	noticeRefused   noticeKind = "refused"
	noticeWarning   noticeKind = "warning"
	noticeSkipped   noticeKind = "skipped"
	noticeDeferred  noticeKind = "deferred"
	noticeAdvice    noticeKind = "note"
)

// notice is something that a person should know, with what to do about it.
type notice struct {
	kind    noticeKind
	subject string // a table, a job or a rule; may be empty
	message string
	details []string      // further lines
	why     reason.Reason // its next step counts if the message has none
	next    string
	topic   string // identifies the notice from run to run, if its message does not
	once    bool   // a warning that is not repeated, also without --quiet
}

// figures begin a word, unlike the digits in a name.
var figures = regexp.MustCompile(`(^|[ (])\d[\d.,]*`)

// key is the same for a notice of another run that differs only in its figures.
func (n notice) key() string {
	return digest(string(n.kind) + n.subject + cmp.Or(n.topic, figures.ReplaceAllString(n.message, "")))
}

// notice adds one, with a line for each clause of its message, and for each command.
func (p *page) notice(n notice) {
	all := clauses(n.message)
	head := all[0]
	if n.subject != "" {
		head = n.subject + ": " + head
	}
	if n.why.Code != "" {
		head += " [" + string(n.why.Code) + "]"
	}
	p.printf("%s: %s\n", n.kind, head)
	for _, clause := range all[1:] {
		p.step("", clause)
	}
	for _, line := range n.details {
		p.item("%s", line)
	}
	if len(all) == 1 {
		n.next = cmp.Or(n.next, n.why.Next)
	}
	if n.next != "" {
		p.step("next: ", n.next)
	}
}

func (p *page) step(label, text string) {
	before, command, after := cutCommand(text)
	if command == "" || len(strings.Fields(before)) <= 1 {
		p.item("%s%s", label, text)
		return
	}
	p.item("%s%s", label, strings.TrimSpace(before))
	p.item("  %s", command)
	if after != "" {
		p.step("", after)
	}
}

// notices adds the first few of a list of one kind, or all.
func (p *page) notices(list []notice, all bool) {
	shown := list
	if !all {
		shown = few(p, list)
	}
	for _, n := range shown {
		p.notice(n)
	}
	if more := len(list) - len(shown); more > 0 {
		p.printf("%s: and %d more, which -o wide shows\n", list[0].kind, more)
	}
}
