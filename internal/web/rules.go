package web

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// A preview reads every table of a rule. Its time ends before that of the request, so that the form can come back.
const previewTime, previewPatience = time.Minute, time.Minute + patience

// maxQuery is the longest form that goes into an address. The next request repeats it as its Referer, and proxies take 8 kB.
const maxQuery = 3000

// previewRows bounds each list of a preview.
const previewRows = 5

type rules struct {
	Rules    []rule.Rule
	Gaps     reason.Notices
	Changes  []api.RuleEntry
	Catalogs []string
}

func rulesPage(v *visit) (string, any, error) {
	all, err := get[api.Rules](v, "/rules", nil)
	if err != nil {
		return "", nil, err
	}
	history, err := get[api.RulesHistory](v, "/rules/history", given("limit", "10"))
	if err != nil {
		return "", nil, err
	}
	d := rules{Rules: rule.Stored(all.Rules), Changes: history.Changes}
	if d.Catalogs, err = v.catalogNames(); err != nil {
		return "", nil, err
	}
	tables, err := v.tables(report.Query{Limit: 1})
	d.Gaps = tables.Notices
	return "rules.html", d, err
}

// indexText says all that a rule says of an index, but for its column.
func indexText(x rule.Index) string {
	if conditional := text.ForVectors(x); conditional != "" && x.Name == "" {
		return conditional
	} else if conditional != "" {
		return "named " + x.Name + ", " + conditional
	}
	says := slices.Concat([]string{string(x.Type)}, x.Set)
	if x.Name != "" {
		says = append(says, "named "+x.Name)
	}
	if x.Recall != 0 {
		says = append(says, fmt.Sprintf("recall %v", x.Recall))
	}
	if len(x.Filters) > 0 {
		says = append(says, indextype.FilterWords(x.Filters))
	}
	if !x.Bound().IsZero() {
		says = append(says, "at most "+x.Bound().Words())
	}
	return strings.Join(slices.DeleteFunc(says, func(s string) bool { return s == "" }), ", ")
}

// limits says what a rule has beside the fields with a column of their own.
func limits(r rule.Rule) (lines []string) {
	for _, f := range rule.Fields() {
		switch {
		case f.OwnColumn || f.IsDefault(&r):
		case f.Kind == rule.List:
			lines = append(lines, f.Name+" "+strings.ReplaceAll(f.Format(&r), ",", ", "))
		default:
			lines = append(lines, f.Describe(&r)...)
		}
	}
	return lines
}

// editor is the page of one rule.
type editor struct {
	ruleForm
	Tables  string
	Like    string       // the pattern of the rule of which a new one is a copy
	Seen    times.Millis // when the rule was last changed, as this form shows it; 0: it is new
	Back    string       // the page to go to afterwards
	Problem *api.Problem
	Preview *preview

	Heir   string   // the pattern of the rule that takes over if this one is removed
	Losses []string // the protections that are lost then

	isWritten bool // somebody has written the rule, as opposed to learn
	isStale   bool // and has changed it since the form was opened
}

func (e *editor) title() string {
	if e.Seen == 0 {
		return "New rule for " + e.Tables
	}
	return "Rule for " + e.Tables
}

func (e *editor) status() int {
	if e.Problem != nil {
		return max(e.Problem.Status, http.StatusBadRequest)
	}
	return http.StatusOK
}

// edit returns the editor for some tables, and the rule that it begins with: the stored one, a copy of the one that like
// names, or a new one with the protections of those that it overrides.
func (v *visit) edit(tables, like, back string) (e editor, r rule.Rule, err error) {
	all, err := get[api.Rules](v, "/rules", nil)
	if err != nil {
		return e, r, err
	}
	all.Rules = rule.Stored(all.Rules)
	if rule.Find(all.Rules, tables) == nil {
		if tables, err = v.pattern(tables); err != nil {
			return e, r, err
		}
	}
	e = editor{Tables: tables, Back: ownPath(back)}
	if own := rule.Find(all.Rules, tables); own != nil {
		e.Seen = own.UpdatedAt
		e.isWritten = !own.IsImplied()
		e.Heir, e.Losses = rule.Heir(all.Rules, own)
		return e, *own, nil
	}
	if rule.Find(all.Rules, like) != nil {
		e.Like = like
	}
	start, err := v.editRule(rule.Edit{Rule: rule.Rule{Tables: tables}, CopyOf: e.Like}, api.PlanNone, true)
	if err != nil && problemOf(err).Code == refuse.CodeNotFound { // the preview says that there is no such catalog
		return e, rule.Rule{Tables: tables}, nil
	}
	if err != nil {
		return e, r, err
	}
	return e, start.Rules[0], nil
}

// rulePage shows the form of a rule: a fresh one, or one that was filled in, with its preview.
func rulePage(v *visit) (string, any, error) {
	if v.sent().Has("previewed") {
		return v.filledForm()
	}
	e, r, err := v.edit(v.exact("tables"), v.exact("like"), cmp.Or(v.exact("back"), "/rules"))
	e.ruleForm = formOf(r)
	return "rule.html", &e, err
}

// filledForm shows the form as it was sent, with one more index or with a preview. It saves nothing.
func (v *visit) filledForm() (string, any, error) {
	e, r, err := v.readEditor()
	switch {
	case err != nil:
		return "", nil, err
	case e.Problem != nil:
	case v.form("do") == "add":
		e.addIndex()
	default:
		if e.Preview, err = v.preview(wholeRule(r), digest(r)); err != nil {
			e.Problem = problemOf(err)
		} else {
			e.Preview.Overtaken = e.isStale
		}
	}
	return "rule.html", &e, nil //nolint:nilerr // the form shows the problem
}

// readEditor returns the editor with what was typed, and the rule that it makes. What is wrong with that is the editor's problem.
func (v *visit) readEditor() (e editor, r rule.Rule, err error) {
	if e, r, err = v.edit(v.exact("tables"), v.exact("like"), v.form("back")); err != nil {
		return e, r, err
	}
	stored := digest(r)
	if e.ruleForm, err = v.readRule(&r); err != nil {
		e.Problem = problemOf(err)
	}
	if err != nil || digest(r) != stored { // else the form shows the rule as it is now, as after Back
		seen, _ := strconv.ParseInt(v.form("seen"), 10, 64) // a form without it is for a new rule
		e.isStale = e.isWritten && e.Seen != times.Millis(seen)
		e.Seen = times.Millis(seen)
	}
	return e, r, nil
}

// wholeRule is the edit of a form. The form has every field, so what was previewed is what is saved.
func wholeRule(r rule.Rule) rule.Edit { return rule.Edit{Rule: r, Replace: true} }

// keep saves the form of a rule. One with the field previewed is saved only if that is the digest of the rule that it makes.
// Otherwise it comes back at an address of its own, to which the browser can return.
func keep(v *visit) (string, any, error) {
	e, r, err := v.readEditor()
	if err != nil {
		return "", nil, err
	}
	isPreviewed := v.form("do") == "save" && v.form("previewed") == digest(r)
	if v.sent().Has("previewed") && !isPreviewed {
		if query := v.sent().Encode(); len(query) <= maxQuery {
			return "", seeOther("/rules/edit?" + query), nil
		}
		return v.filledForm()
	}
	if e.Problem != nil {
		return "rule.html", &e, nil //nolint:nilerr // the form shows the problem
	}
	changes := wholeRule(r)
	changes.IfUpdatedAt = &e.Seen
	edited, err := v.editRule(changes, api.PlanNone, false)
	if err != nil {
		e.Problem = problemOf(err)
		return "rule.html", &e, nil
	}
	return afterRuleChange(edited.Forbidden, e.Back)
}

// stopped is the page of the jobs that a change of rules has met.
type stopped struct {
	Jobs   []job.ForbiddenJob
	Onward string // the page that follows
}

func afterRuleChange(forbidden []job.ForbiddenJob, onward string) (string, any, error) {
	if len(forbidden) > 0 {
		return "stopped.html", stopped{forbidden, onward}, nil
	}
	return "", seeOther(onward), nil
}

func digest(r rule.Rule) string {
	data, _ := json.Marshal(r) // it has only texts and numbers
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:16])
}

// preview is what a rule would lead to.
type preview struct {
	report.Plan
	Unprotected []rule.Unprotected
	Forbidden   []job.ForbiddenJob
	Digest      string
	Changed     bool // the form was changed after the last preview, and so was not saved
	Overtaken   bool // the rule was changed after the form was opened, so the form cannot be saved
	TimedOut    bool
	Jobs, Stuck int             // that would follow, and that wait for a table or the rule to change
	Deleted     liveness.Expiry // by all cleanups
	AtLeast     bool            // some were not counted
}

func (v *visit) preview(changes rule.Edit, digest string) (*preview, error) {
	ctx, cancel := context.WithTimeout(v.ctx, previewTime)
	defer cancel()
	edited, err := v.within(ctx).editRule(changes, api.PlanAll, true)
	timedOut := err != nil && ctx.Err() != nil
	if timedOut { // the narrower rules are known without reading a table
		edited, err = v.editRule(changes, api.PlanNone, true)
	}
	p := &preview{
		Plan: edited.Plan, Unprotected: edited.Unprotected, Forbidden: edited.Forbidden, Jobs: edited.Plan.More,
		Digest: digest, Changed: v.form("do") == "save", TimedOut: timedOut,
	}
	if err != nil && !p.TimedOut {
		return nil, err
	}
	for _, w := range p.Work {
		if w.State.Stopped() {
			p.Stuck++
		} else {
			p.Jobs++
		}
	}
	p.Cleanups = slices.DeleteFunc(p.Cleanups, func(c report.PlannedCleanup) bool { return c.Bytes == 0 && c.Versions == 0 && c.Error == "" })
	for _, c := range p.Cleanups {
		p.Deleted.Versions, p.Deleted.Bytes, p.AtLeast = p.Deleted.Versions+c.Versions, p.Deleted.Bytes+c.Bytes, p.AtLeast || c.Error != ""
	}
	return p, nil
}

// Shown reports whether a row of a list is, and Left how many of its rows are not.
func (preview) Shown(row int) bool { return row < previewRows }
func (preview) Left(rows int) int  { return max(rows-previewRows, 0) }

// WorkLeft is how many lines of work are not shown.
func (p preview) WorkLeft() int { return p.Left(len(p.Work) + p.More) }
