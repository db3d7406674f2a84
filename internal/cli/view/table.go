package view

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// Table shows a table's version, columns and indexes.
func Table(out *output.Page, d api.Table) {
	out.Printf("%s\n", d.Locator)
	c := out.Card()
	c.Addf("version", "%d, written %s", d.Version, out.At(d.At))
	c.Add("schema contract", d.SchemaContract)
	c.End()
	out.Blank()
	t := out.Table("ID", "PARENT", "NULLABLE", "TYPE", "NAME")
	for _, f := range d.Fields {
		parent := ""
		if f.ParentID >= 0 {
			parent = fmt.Sprint(f.ParentID)
		}
		t.Row(f.ID, parent, output.YesNo(f.Nullable), f.Type, f.Name)
	}
	t.End()
	if len(d.Indexes)+len(d.Locks) > 0 {
		out.Blank()
		Indexes(out, d)
	}
}

// Indexes lists indexes and, below them, names that are held without being there.
func Indexes(out *output.Page, table api.Table) {
	held := map[string]job.ID{}
	for _, h := range table.Locks {
		held[h.IndexKey] = h.Job
	}
	t := out.Table("INDEX", "TYPE", "COLUMNS", "AGE", "HELD-BY", "RECALL", "EARLIER", "PARAMETERS").Wide("VERSION", "UUID")
	for i, x := range table.Indexes {
		newer := func(o api.Index) bool { return o.Name == x.Name }
		if !out.Wide && slices.ContainsFunc(table.Indexes[i+1:], newer) { // each time that rows are folded in, it gets a further segment
			continue
		}
		key, q := indextype.NormalizeName(x.Name), planner.QualityOf(table.Quality, x.Name)
		t.Row(x.Name, x.Type, strings.Join(x.Columns, ","), out.Age(x.CreatedAt), holder(held[key]),
			text.IndexRecall(q), text.EarlierRecall(q), parameters(x), x.DatasetVersion, x.UUID)
		delete(held, key)
	}
	for _, h := range table.Locks {
		if held[h.IndexKey] != 0 && job.IsIndexKey(h.IndexKey) {
			t.Row(h.IndexKey, "", "", "", holder(h.Job), "", "", "", "", "")
		}
	}
	t.End()
	for _, h := range table.Locks {
		if !job.IsIndexKey(h.IndexKey) {
			out.Printf("job %d locks %s\n", h.Job, job.Target{IndexKey: h.IndexKey}.Locks())
		}
	}
	for _, q := range table.Quality {
		if problem := cmp.Or(q.Problem(), q.Poor()); problem != "" {
			out.Line(problem)
		}
		if q.Ignored != "" {
			out.Printf("index %s: %s\n", q.Index, q.Ignored)
		}
	}
}

func holder(id job.ID) string {
	if id == 0 {
		return ""
	}
	return fmt.Sprintf("job %d", id)
}

func parameters(x api.Index) string {
	if x.Metric == "" {
		return ""
	}
	text := "metric=" + x.Metric
	if x.NumBits > 0 {
		text += fmt.Sprintf(" num_bits=%d", x.NumBits)
	}
	if x.NumSubVectors > 0 {
		text += fmt.Sprintf(" num_sub_vectors=%d", x.NumSubVectors)
	}
	return text
}

// qualityLines add what was measured of an index to a card.
func qualityLines(out *output.Page, c *output.Card, q planner.IndexQuality) {
	if _, known := q.Recall(); known {
		c.Addf("  recall", "%s; measured %s ago, job %d", text.IndexRecall(q), out.Age(q.Current.At), q.Current.Job)
	} else {
		c.Add("  recall", text.IndexRecall(q))
	}
	if earlier := text.EarlierRecall(q); earlier != "" {
		c.Add("  earlier", earlier+" (recall in earlier measurements)")
	}
	c.Add("  our timing", text.QueryTime(q.Current))
	if q.MetricSource == indextype.MetricUnknown {
		c.Add("  note", remedy.Run(text.MayGoUnused+"; see", remedy.Lancemaster("learn", "--help")))
	}
	c.Add("  filters", q.Ignored)
}

// Tables lists them with their state.
func Tables(out *output.Page, l report.Listing, q report.Query) {
	s := l.Summary
	switch {
	case len(l.Tables) > 0:
		tableRows(out, l.Tables)
		out.Blank()
	case q.Search != "" || s.Rules > 0 && q.Condition != "":
		out.Line("no table fits")
	case s.Rules == 0:
		out.Printf("there is no table in any catalog; see where they are looked for: %v\n", remedy.Lancemaster("catalog", "list"))
	case s.Tables == 0:
		out.Line("no table is under a rule yet; new ones are found within 5 minutes")
	}
	if s.Rules == 0 && len(l.Tables) > 0 {
		catalog, _, _ := strings.Cut(l.Tables[0].Name, "/")
		out.Printf("There is no rule, so nothing is maintained. Make one with: %v\n", remedy.Lancemaster("keep", catalog+"/**"))
	}
	if s.Tables > 0 {
		out.Printf("%s.\n", tableCounts(s))
		if s.Unread > 0 && s.Incomplete {
			out.Line(notAllRead)
		}
		halted(out, s.HaltedWhy)
	}
	if r := s.Requests; r.List > 0 {
		out.Printf("Polling takes about %d HEAD, %d GET and %d LIST requests a day: %.2f USD on Amazon S3.\n", r.Head, r.Get, r.List, r.USD)
	}
	gapsText(out, l.Notices.Of(reason.Warning), l.Skipped)
	if l.More > 0 {
		out.Printf("%d are not shown; see them with --limit\n", l.More)
	}
}

const notAllRead = "Not all tables were read yet."

// tableCounts says how many tables under rules are in each state.
func tableCounts(s report.Summary) string {
	var counts []string
	unlisted := s.Tables
	for _, c := range report.Conditions {
		unlisted -= s.Conditions[c]
		words := map[report.Condition]string{report.Due: "with work due", report.Late: "behind their rule", report.Attention: "in need of attention"}[c]
		if n := s.Conditions[c]; n > 0 {
			counts = append(counts, fmt.Sprintf("%s %s", text.Grouped(int64(n)), cmp.Or(words, c.Words())))
		}
	}
	if unlisted > 0 {
		counts = append(counts, text.Grouped(int64(unlisted))+" known only from the journal")
	}
	return safetext.Counted(s.Tables, "table") + " under rules: " + strings.Join(counts, ", ")
}

func tableRows(out *output.Page, tables []report.TableHealth) {
	t := out.Table("TABLE", "STATE", "ROWS", "SIZE", "INDEXES", "RECALL", "NEXT").Wide("UNINDEXED", "RECLAIMABLE", "RULE", "POLLED").Last("PROBLEM")
	for _, v := range tables {
		var next, rows, size, indexes string
		if c := v.Soonest(); c != nil {
			if next = strings.ToLower(c.Mutation.String()); c.At.Time().After(out.Now) {
				next += " in " + out.Age(c.At)
			}
		}
		if v.LookedAt != 0 {
			indexes = strconv.Itoa(len(v.Health.Indexes))
		}
		if v.LookedAt != 0 && v.Health.Rows >= 0 {
			rows = strconv.FormatInt(v.Health.Rows, 10)
		}
		if v.LookedAt != 0 && v.Size() >= 0 {
			size = text.Bytes(v.Size())
		}
		t.Row(v.Name, v.Condition.Words(), rows, size, indexes, text.LowestRecall(v.Quality), next,
			v.UnindexedRows, text.Bytes(v.Reclaimable), v.Rule, out.Age(v.LookedAt), inOneLine(brief(out, v.Why())))
	}
	t.End()
}

// inOneLine is a reason with its code and its next step, where there is no room for a line of each.
func inOneLine(why reason.Reason) string { return why.After(output.Coded(why)) }

// TableHealth shows how a table is, and what will be done for it.
func TableHealth(out *output.Page, v report.TableHealth) {
	out.Printf("%s\n", v.Name)
	c := out.Card()
	c.Addf("rows", "%d in %s, version %d", v.Health.Rows, safetext.Counted(v.Health.Fragments, "fragment"), v.Health.Version)
	if v.Size() > 0 {
		c.Addf("size", "%s, %s of it reclaimable", text.Bytes(v.Size()), text.Bytes(v.Freeable()))
	}
	spaceLines(out, c, v.Space)
	for _, h := range v.Holds {
		c.Add("held", h.Text())
	}
	if v.MemWAL != nil {
		c.Add("MemWAL", text.MemWAL(v.MemWAL))
	}
	if v.Handles != nil {
		c.Reason("open handles", text.KeptForHandles(v))
	}
	for _, x := range v.Health.Indexes {
		switch {
		case x.Coverage == nil:
			c.Addf("index "+x.Name, "it is not known which rows are indexed")
		case x.Coverage.UncoveredFragments == 0:
			c.Addf("index "+x.Name, "has all rows")
		default:
			c.Addf("index "+x.Name, "%s, for %s", safetext.Counted(int(x.Coverage.UncoveredRows), "unindexed row"), out.Age(v.Behind[x.Name]))
		}
		qualityLines(out, c, v.QualityOf(x.Name))
	}
	c.Add("application", cmp.Or(v.Application, string(v.Engine)))
	callLines(out, c, v.ObservedCalls())
	if v.OldestReader != 0 {
		c.Add("oldest reader", v.Engine.Words(v.OldestReader.String()))
	}
	c.Add("verified", verifiedText(out, v))
	if v.ErasedUntil != 0 {
		c.Add("erased", "all that was removed before "+v.ErasedUntil.Time().UTC().Format(time.RFC3339))
	}
	findingLines(out, c, v.Findings)
	nextLines(out, c, v)
	if v.Done != nil {
		for _, j := range v.Done.Newest {
			c.Addf("done", "%s, %s ago, job %d", strings.ToLower(j.Mutation.String()), out.Age(j.At), j.Job)
		}
	}
	c.Add("rule", v.Rule)
	if own := rule.OnlyTable(v.Name); v.Rule != "" && v.Rule != own && len(v.Observed.Value().Learned) > 0 {
		c.Addf("  note", "the rule for %s is a copy of this one, with the columns that learn has seen", own)
	}
	c.End()
}

// spaceLines say where the size of a table goes. The breakdown may be nil.
func spaceLines(out *output.Page, c *output.Card, b *liveness.Breakdown) {
	if b == nil {
		return
	}
	parts := b.Parts
	if !out.Wide {
		parts = b.Limited(output.Many)
	}
	for _, p := range parts {
		c.Add("  "+text.Bytes(p.Bytes), text.Part(p))
	}
	if b.Partial {
		c.Add("  note", text.PartialSpace)
	}
}

// callLines say what the application was seen to get.
func callLines(out *output.Page, c *output.Card, calls []report.CallUse) {
	if len(calls) == 0 {
		c.Add("calls", text.NoCalls)
	}
	isLoggedToo := func(call report.CallUse) bool {
		return call.FromHistory && slices.ContainsFunc(calls, func(logged report.CallUse) bool {
			return !logged.FromHistory && logged.Kind == call.Kind && slices.Equal(logged.Conditions, call.Conditions)
		})
	}
	for _, call := range output.First(out, output.Many, slices.DeleteFunc(slices.Clone(calls), isLoggedToo)) {
		if call.FromHistory {
			c.Add("calls", text.Calls(call.Call))
		} else {
			c.Addf("calls", "%s; %s; last seen %s ago", text.Calls(call.Call), text.IndexUse(call), out.Age(call.LastAt))
		}
	}
}

// verifiedText says when a table was last verified and when it will be again, or nothing if it never was.
func verifiedText(out *output.Page, v report.TableHealth) string {
	if v.Verified == nil {
		return ""
	}
	said := fmt.Sprintf("%s ago, job %d", out.Age(v.Verified.At), v.Verified.Job)
	if v.VerifyAt.Time().After(out.Now) {
		said += "; again in " + out.Age(v.VerifyAt)
	}
	return said
}

// nextLines says what will be done for a table, or why nothing is.
func nextLines(out *output.Page, c *output.Card, v report.TableHealth) {
	for i, n := range v.Next {
		if n.State.IsRefusal() { // a finding says why
			if !n.State.Stopped() && n.At.Time().After(out.Now) {
				c.Addf("next", "%s; it is tried again in %s", n.Text, out.Age(n.At))
			}
			continue
		}
		if n.Declined() {
			c.Add("note", inOneLine(report.OnOwnPage(n.Why)))
			continue
		}
		text := n.Text
		if n.At.Time().After(out.Now) {
			text += ", in " + out.Age(n.At)
		}
		if n.Waits != "" && i > 0 && n.Waits == v.Next[i-1].Waits {
			text += "; this waits for the same reason"
		} else if n.Waits != "" {
			text += "; this waits because " + inOneLine(report.OnOwnPage(n.Why).Or(reason.Reason{Detail: n.Waits}))
		}
		c.Add("next", text)
		if out.Wide {
			c.Add("  because", n.Reason)
		}
	}
	switch {
	case v.Rule == "":
		c.Add("next", remedy.Run("nothing, since no rule matches this table; create one with", hint.KeepCommand(v.Name)))
	case v.BlockedWhy.Code != "" && len(v.Next) > 0:
		c.Add("next", "nothing else: the table needs attention")
	case v.BlockedWhy.Code != "":
		c.Add("next", "nothing: the table needs attention")
	case len(v.Next) == 0 && len(v.Findings.AtLeast(report.SeverityDegraded)) > 0:
		c.Add("next", "nothing: the table's rule has no task that fixes this problem")
	case len(v.Next) == 0:
		c.Add("next", "nothing: the table is healthy")
	case v.Halted != "":
		c.Reason("halted", v.HaltedWhy)
	}
}
