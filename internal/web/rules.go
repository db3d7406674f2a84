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
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// A preview reads every table of a rule. Its time ends before that of the request, so that the form can come back.
const previewTime, previewPatience = time.Minute, time.Minute + patience

// previewRows bounds each list of a preview.
const previewRows = 5

type rules struct {
	Rules    []rule.Rule
	Gaps     []string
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
	d := rules{Rules: all.Rules, Changes: history.Changes}
	if d.Catalogs, err = v.catalogNames(); err != nil {
		return "", nil, err
	}
	tables, err := v.tables(report.Query{Limit: 1})
	d.Gaps = tables.Warnings
	return "rules.html", d, err
}

// indexText says all that a rule says of an index, but for its column.
func indexText(x rule.Index) string {
	says := slices.Concat([]string{string(x.Type)}, x.Set)
	if x.Name != "" {
		says = append(says, "named "+x.Name)
	}
	if x.Recall != 0 {
		says = append(says, fmt.Sprintf("recall %v", x.Recall))
	}
	if x.MaxSize != 0 {
		says = append(says, "at most "+text.Size(x.MaxSize))
	}
	return strings.Join(slices.DeleteFunc(says, func(s string) bool { return s == "" }), ", ")
}

// ruleOf finds the rule with a pattern, or nil.
func ruleOf(all api.Rules, pattern string) *rule.Rule {
	if i := slices.IndexFunc(all.Rules, func(r rule.Rule) bool { return r.Tables == pattern }); i >= 0 {
		return &all.Rules[i]
	}
	return nil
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
	if ruleOf(all, tables) == nil {
		if tables, err = v.pattern(tables); err != nil {
			return e, r, err
		}
	}
	e = editor{Tables: tables, Back: ownPath(back)}
	if own := ruleOf(all, tables); own != nil {
		e.Seen = own.UpdatedAt
		e.findHeir(all, own)
		return e, *own, nil
	}
	if model := ruleOf(all, like); model != nil {
		r, e.Like = *model, like
		r.Tables = tables
		return e, r, nil
	}
	r, err = all.ToChange(tables, func(b api.PlanBody) (report.Plan, error) {
		return ask[report.Plan](v, http.MethodPost, "/rules/plan", nil, b)
	})
	return e, r, err
}

func (e *editor) findHeir(all api.Rules, own *rule.Rule) {
	var others []*rule.Rule
	for i := range all.Rules {
		if all.Rules[i].Tables != own.Tables {
			others = append(others, &all.Rules[i])
		}
	}
	if heir := rule.For(others, own.Tables); heir != nil {
		e.Heir, e.Losses = heir.Tables, heir.Lacks(own)
	}
}

func rulePage(v *visit) (string, any, error) {
	query := v.r.URL.Query()
	e, r, err := v.edit(query.Get("tables"), query.Get("like"), cmp.Or(query.Get("back"), "/rules"))
	e.ruleForm = formOf(r)
	return "rule.html", &e, err
}

// keep takes the form of a rule. One with the field previewed is saved only if that is the digest of the rule that it makes,
// so that what is saved is what was previewed. Otherwise it comes back with a preview.
func keep(v *visit) (string, any, error) {
	e, r, err := v.edit(v.exact("tables"), v.exact("like"), v.form("back"))
	if err != nil {
		return "", nil, err
	}
	seen, _ := strconv.ParseInt(v.form("seen"), 10, 64) // else the form is for a new rule
	e.Seen = times.Millis(seen)
	switch e.ruleForm, err = v.readRule(&r); {
	case err != nil:
	case v.form("do") == "add":
		e.addIndex()
	case v.r.PostForm.Has("previewed") && (v.form("do") != "save" || v.form("previewed") != digest(r)):
		e.Preview, err = v.preview(r)
	default:
		if _, err = ask[api.Rules](v, http.MethodPatch, "/rules", nil, api.RulesBody{Rules: []rule.Rule{r}, Expected: &e.Seen}); err == nil {
			return "", seeOther(e.Back), nil
		}
	}
	if err != nil {
		e.Problem = problemOf(err)
	}
	return "rule.html", &e, nil
}

func digest(r rule.Rule) string {
	data, _ := json.Marshal(r) // it has only texts and numbers
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:16])
}

// preview is what a rule would lead to.
type preview struct {
	report.Plan
	Digest      string
	Changed     bool // the form was changed after the last preview, and so was not saved
	TimedOut    bool
	Jobs, Stuck int          // that would follow, and that wait for a table or the rule to change
	Deleted     lance.Expiry // by all cleanups
	AtLeast     bool         // some were not counted
}

func (v *visit) preview(r rule.Rule) (*preview, error) {
	ctx, cancel := context.WithTimeout(v.ctx, previewTime)
	defer cancel()
	plan, err := ask[report.Plan](&visit{v.site, ctx, v.r}, http.MethodPost, "/rules/plan", nil, api.PlanBody{Rules: []rule.Rule{r}})
	p := &preview{Plan: plan, Digest: digest(r), Changed: v.form("do") == "save", TimedOut: err != nil && ctx.Err() != nil, Jobs: plan.More}
	if err != nil && !p.TimedOut {
		return nil, err
	}
	for _, w := range p.Work {
		if w.Stuck {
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
