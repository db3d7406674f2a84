package view

import (
	"context"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// Confirmation shows what the rules of a restored journal would delete, and asks.
type Confirmation struct {
	*output.Console
	Session *local.Session
	Yes     bool
}

// Confirm shows the preview, and asks unless a flag has answered.
func (c *Confirmation) Confirm(ctx context.Context, p api.DeletionPreview) error {
	if err := c.Show(func(out *output.Page) { deletionsText(out, p) }); err != nil || c.Yes {
		return err
	}
	return c.ConfirmWith(ctx, "yes", "--preview "+p.ID, "Deletions resume under these rules, and cannot be undone")
}

// Result prints the outcome, or the preview of a dry run.
func (c *Confirmation) Result(res flow.ConfirmResult) error {
	return c.Print(res, func(out *output.Page) {
		switch {
		case res.Confirmed:
			out.Line("confirmed the rules; deletions resume")
		case c.Session.NoJournal:
			out.Line("found no journal, so nothing waits for a confirmation")
			out.Step(remedy.Do("if there is one, name it with --data"))
		case !res.DeletionPause.Active():
			out.Line("nothing waits for a confirmation")
		default:
			deletionsText(out, res.DeletionPreview)
			command := c.Session.ByPath(res.DeletionPause.Why().Command, "", "")
			out.Step(remedy.Run("if that is right", command.With("--preview", res.ID)))
		}
	})
}

// deletionsText lists every table, however many there are: the smallest may be the one that was protected.
func deletionsText(out *output.Page, p api.DeletionPreview) {
	out.Printf("The journal was %s.\nLater changes of rules and catalogs are lost. Repeat them before you confirm.\n\n", p.DeletionPause.Cause)
	if len(p.Rules) == 0 {
		out.Line("There is no rule, so none protects a table.")
		return
	}
	Rules(out, api.Rules{Rules: p.Rules})
	out.Blank()
	if len(p.Cleanups)+len(p.Work)+len(p.Unknown)+p.More == 0 {
		out.Line("These rules delete nothing in the next two days.")
		return
	}
	t := out.Table("TABLE", "WHEN", "DELETES")
	t.Wraps = true
	for _, c := range p.Cleanups {
		when, what := cleanupWords(out, c)
		t.Row(c.Table, when, what)
	}
	for _, w := range p.Work {
		t.Row(w.Table, "now", w.Text+": "+w.Reason)
	}
	for _, u := range p.Unknown {
		t.Row(u.Table, "", "not counted: "+u.Why.Text())
	}
	t.End()
	if p.More > 0 {
		out.Printf("%d more jobs are due, of which some may be erasures.\n", p.More)
	}
	out.Printf("Counted in all: %s.\n", text.Expiry(totalExpiry(p.Cleanups)))
}
