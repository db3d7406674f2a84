package web_test

import (
	"html"
	"net/url"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

var (
	firstForm = regexp.MustCompile(`(?s)<form method="post" action="/do/keep".*?</form>`)
	control   = regexp.MustCompile(`(?s)<input ([^>]*?)name="(\w+)"(?: value="([^"]*)")?([^>]*)>|<textarea name="(\w+)"[^>]*>(.*?)</textarea>|<select name="(\w+)">(.*?)</select>`)
	selected  = regexp.MustCompile(`<option selected>([^<]*)`)
)

// press sends the form of a rule as the last page has it, but for some names and values.
func (b *browser) press(button string, status int, changes []string, texts ...string) {
	b.t.Helper()
	form := url.Values{"do": {button}}
	for _, m := range control.FindAllStringSubmatch(firstForm.FindString(b.page), -1) {
		switch {
		case m[1] == `type="checkbox" ` && m[4] != " checked":
		case m[7] != "":
			form.Add(m[7], append(selected.FindStringSubmatch(m[8]), "", "")[1])
		default:
			form.Add(m[2]+m[5], html.UnescapeString(m[3]+m[6]))
		}
	}
	for pair := range slices.Chunk(changes, 2) {
		form.Set(pair[0], pair[1])
	}
	b.send("/do/keep", form, status, texts...)
}

func (b *browser) put(r rule.Rule) {
	b.t.Helper()
	b.master.Must(b.t, job.ChangeRules{Header: b.header(), Put: []rule.Rule{r}})
}

func (b *browser) wantRule(want rule.Rule) {
	b.t.Helper()
	var got *rule.Rule
	b.master.Config.State.Read(func(l *job.Live) {
		for _, r := range l.Rules() {
			if r.Tables == want.Tables {
				got = r
			}
		}
	})
	if !rule.Same(got, &want) {
		b.t.Errorf("the rule is\n%+v, not\n%+v", got, want)
	}
}

const day = times.Duration(24 * time.Hour)

func fullRule() rule.Rule {
	return rule.Rule{
		Tables: "lake/t*", Lag: times.Duration(90 * time.Second), Rows: 1234, KeepVersions: 30 * day, Hours: "22:00-06:00 Europe/Berlin",
		Never: []string{"COMPACT", "CHECK"}, OldestReader: readers.Lance(3, 0), FreshHandles: true, Unfiltered: true, AcceptClientBugs: true,
		Verify: 2 * day, VerifyBytes: 5_000_000, Repair: true,
		Indexes: []rule.Index{
			{Column: "vec", Name: "by <vec>", Type: indextype.IVFPQ, Set: []string{"num_partitions=4", "metric=dot"}, Recall: 0.925, Filters: []string{"id", "title"}, MaxSize: 1_234_567},
			{Column: "dc:title, \"short\"", Type: indextype.Inverted, Set: []string{"stem=false"}},
		},
	}
}

// The form has every field of a rule: what it shows of one makes the same rule where there is nothing to begin with.
func TestTheFormHasEveryField(t *testing.T) {
	notTyped := []string{"UpdatedAt", "UpdatedBy", "Learned", "Implied"} // TestEditingARule sees that the form keeps them
	withShare := fullRule()
	withShare.Rows, withShare.RowsShare = 0, 0.025
	withShare.Never, withShare.EraseWithin = []string{"CHECK"}, 90*day
	withShare.Indexes[0] = withShare.Indexes[0].WithBound(indextype.SizeBound{Share: 0.25})
	for _, pair := range [][2]any{{fullRule(), withShare}, {fullRule().Indexes[0], withShare.Indexes[0]}} {
		one, other := reflect.ValueOf(pair[0]), reflect.ValueOf(pair[1])
		for i := range one.NumField() {
			if name := one.Type().Field(i).Name; one.Field(i).IsZero() && other.Field(i).IsZero() && !slices.Contains(notTyped, name) {
				t.Errorf("%s is new: give it a value here, and an input in indexFields if it is part of an index", name)
			}
		}
	}
	for _, r := range []rule.Rule{fullRule(), withShare} {
		b := open(t, authz.RoleAdmin)
		b.put(r)
		b.see("/rules", 200, "lake/t*", "30 days", "Europe/Berlin", "never "+strings.ToLower(strings.Join(r.Never, ", ")), "recall 0.925", "filters on id and title", "named by &lt;vec&gt;")
		b.see("/rules/edit?tables=lake/t*", 200)
		b.press("preview", 200, nil, "<dd>unchanged</dd>")
		r.Tables = "lake/i*"
		b.press("preview", 200, []string{"tables", r.Tables, "seen", "0"})
		b.press("save", 200, nil, "<h1>Rules</h1>")
		b.wantRule(r)
	}
}

func TestEditingARule(t *testing.T) {
	b := open(t, authz.RoleAdmin)
	want := fullRule()
	want.Learned = []rule.Use{{Column: "id", Key: true}}
	b.put(want)
	b.see("/rules/edit?tables=lake/t*", 200)

	// What is wrong comes back as it was typed, beside the other changes.
	b.press("preview", 400, []string{"rows", "100.000", "lag", "30 min"}, `value="100.000" placeholder="5%" aria-invalid`, `value="30 min"`, "100000")
	b.press("add", 200, []string{"rows", "100k", "hours", "22:00 - 6:00", "keep_versions", "1 week", "index2_remove", "on"})
	b.press("preview", 400, []string{"index2_recall", "95%", "index2_max_size", "4G"}, "an index needs a column")
	b.press("preview", 200, []string{"index2_column", "half", "index2_set", "Metric = cosine, num_partitions=1k"}, "not saved yet")
	b.lacks("--dry-run") // it would preview another rule
	b.wantRule(want)

	// Only what was previewed is saved.
	b.press("save", 200, []string{"never", "compact, cleanup"}, "changed after the last preview", "A protection is lost: never check", "lake/typed")
	b.wantRule(want)
	stale := b.page
	b.press("save", 200, nil, "<h1>Rules</h1>")
	want.Lag, want.Rows, want.Hours, want.KeepVersions, want.Never = times.Duration(30*time.Minute), 100_000, "22:00-06:00", 7*day, []string{"COMPACT", "CLEANUP"}
	want.Indexes[1] = rule.Index{Column: "half", Set: []string{"Metric=cosine", "num_partitions=1000"}, Recall: 0.95, MaxSize: 4e9}
	b.wantRule(want)

	// A form that is older than the rule does not undo a change.
	b.page = stale
	b.press("preview", 200, []string{"lag", "2h"}, "since you opened this form", "Start again from the rule")
	b.lacks("Save the rule")
	b.press("save", 409, nil, "somebody has changed the rule", `value="2h"`)
	b.wantRule(want)

	// The short form leaves alone what it lacks.
	b.see("/rules/edit?tables=lake/t*", 200)
	b.send("/do/keep", url.Values{"tables": {"lake/t*"}, "indexes": {"vec"}, "seen": {b.find(`name="seen" value="(\d+)"`)}}, 200)
	want.Indexes = want.Indexes[:1]
	b.wantRule(want)
}

func TestNewRulesKeepProtections(t *testing.T) {
	b := open(t, authz.RoleAdmin)
	b.put(rule.Rule{Tables: "lake/**", Never: []string{"CLEANUP"}, Lag: day})
	b.see("/rules/edit?tables=lake/typed.lance", 200, "New rule for lake/typed<", `value="CLEANUP" checked`)
	b.lacks(`value="24h"`)
	b.see("/rules/edit?tables=lake/typed&like=lake/**", 200, `value="CLEANUP" checked`, `value="24h"`)
	b.press("preview", 200, []string{"never", "compact"}, "A protection is lost: never cleanup")
	b.press("save", 200, nil)
	b.see("/rules/edit?tables=lake/typed", 200, "come under the rule for <b>lake/**</b>", "They lose a protection: never compact")
}

func TestThePreviewNamesUnprotectedRules(t *testing.T) {
	b := open(t, authz.RoleAdmin)
	narrower := rule.Rule{Tables: "lake/t*", Never: []string{"CHECK"}}
	b.put(narrower)
	b.see("/rules/edit?tables=lake/*ed", 200)
	b.press("preview", 200, []string{"never", "cleanup"}, "leaves lake/typed without: never cleanup", "lancemaster keep &#39;lake/t*&#39; --never check,cleanup")
	b.press("save", 200, nil, "<h1>Rules</h1>")
	b.wantRule(rule.Rule{Tables: "lake/*ed", Never: []string{"CLEANUP"}})
	b.wantRule(narrower)
}

func TestTheShortFormAimsItsIndexes(t *testing.T) {
	b := open(t, authz.RoleAdmin)
	b.send("/do/keep", url.Values{"tables": {"lake/**"}, "previewed": {""}, "recall": {"0.9"}}, 400, "asks for none")
	b.send("/do/keep", url.Values{"tables": {"lake/**"}, "previewed": {""}, "indexes": {"vec, id:btree"}, "recall": {"0.9"}}, 200, "not saved yet")
	b.press("save", 200, nil)
	b.wantRule(rule.Rule{Tables: "lake/**", Indexes: []rule.Index{{Column: "vec", Recall: 0.9}, {Column: "id", Type: indextype.BTree}}})
}

func TestWaysToNameTables(t *testing.T) {
	root := t.TempDir() + "/db"
	if err := os.Rename(lake(t, 2), root); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(lake(t, 1), root+"/sub"); err != nil {
		t.Fatal(err)
	}
	b := openAt(t, authz.RoleAdmin, root)
	for typed, want := range map[string]string{
		"t1": "lake/t1", "lake/t1/": "lake/t1", "db/t1.lance": "lake/t1", "~/db/t1.lance": "lake/t1", root + "/t1.lance": "lake/t1",
		"sub/t0": "lake/sub/t0", "soon": "lake/soon", "**": "lake/**", "t*": "lake/t*", "lake/sub/*.lance": "lake/sub/*",
	} {
		b.see("/rules/edit?tables="+url.QueryEscape(typed), 200, "<h1>New rule for "+want+"<")
	}
	b.see("/rules/edit?tables=t0", 400, "ambiguous", "lake/sub/t0, lake/t0")
	b.see("/rules/edit?tables=", 400, "write CATALOG/NAME")
	b.see("/rules/edit?tables=laek/t1", 200)
	b.press("preview", 404, nil, "under no catalog")
}

func TestThePreviewSaysWhatCleanupDeletes(t *testing.T) {
	b := open(t, authz.RoleAdmin)
	b.master.Pass(time.Since(b.master.Now()) + 10*time.Duration(day)) // the files are as old as the checkout
	b.see("/rules/edit?tables=lake/indexed", 200)
	b.press("preview", 200, []string{"keep_versions", "2d"}, "Cleanup deletes 3 versions")
	b.press("preview", 200, []string{"never", "cleanup"}, "deletes nothing")
}

// A name with a space at its end is not that without it, which may be another table, column or index.
func TestSpacesArePartOfNames(t *testing.T) {
	root := lake(t, 3)
	if err := os.Rename(root+"/t2.lance", root+"/t1 .lance"); err != nil {
		t.Fatal(err)
	}
	b := openAt(t, authz.RoleAdmin, root)
	other := rule.Rule{Tables: "lake/t1", Never: []string{"CLEANUP"}}
	b.put(other)
	b.see("/rules/edit?tables=+lake/t1+", 200, "<h1>Rule for lake/t1<")
	b.see("/tables/lake/t1%20", 200, `<option value="id">`) // a browser collapses the spaces of an option without a value
	b.send("/do/create", url.Values{"table": {"lake/t1"}, "column": {"id "}}, 400, "has no column")
	b.send("/do/drop", url.Values{"table": {"lake/t0"}, "index": {"vec_idx "}}, 404)

	b.see("/rules/edit?tables=lake/t1+", 200, "<h1>New rule for lake/t1 <")
	b.press("preview", 200, []string{"lag", "24h"})
	b.press("save", 200, nil, "<h1>Rules</h1>")
	b.wantRule(rule.Rule{Tables: "lake/t1 ", Lag: day})
	b.send("/do/forget", url.Values{"tables": {"lake/t1 "}}, 200)
	b.wantRule(other)
}

func TestRemovingAnIndexLeavesTheOthers(t *testing.T) {
	b := open(t, authz.RoleAdmin)
	want := rule.Rule{Tables: "lake/t*", Indexes: []rule.Index{
		{Column: "id"}, {Column: " title", Type: indextype.Inverted, Set: []string{"custom_stop_words=a,b=c"}},
	}}
	b.put(want)
	b.see("/rules/edit?tables=lake/t*", 200)
	b.press("preview", 200, []string{"index1_remove", "on"})
	b.press("save", 200, nil, "<h1>Rules</h1>")
	want.Indexes = want.Indexes[1:]
	b.wantRule(want)
}
