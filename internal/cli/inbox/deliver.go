package inbox

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

// The bounds of one request.
const (
	mostTables = 256
	mostBytes  = api.MaxBody / 2
)

// Receipt is what masters have made of some entries.
type Receipt struct {
	Changed   bool     // a rule, or what was learned
	First     []string // tables whose first report was among them
	Unruled   []string // tables that get no index
	Forbidden []job.ForbiddenJob
}

// Deliver sends entries to a master, and returns those that are not known to be saved. With ifNew, mere counts are not. After
// an error, the rest must be sent again just as it is. An entry that is refused for good is dropped, and holds up no other.
func (r *Receipt) Deliver(ctx context.Context, c *client.Client, list Entries, ifNew bool) (left Entries, _ error) {
	if len(list) == 0 {
		return nil, nil
	}
	var refusals error
	for most := mostTables; len(list) > 0; {
		some := firstRequest(list, most)
		saved, err := r.send(ctx, c, some, ifNew)
		switch {
		case isInvalid(err) && len(some) > 1:
			most = 1
			continue
		case isInvalid(err):
			refusals = cmp.Or(refusals, err)
		case err != nil:
			return append(left, list...), err
		case !saved:
			left = append(left, some...)
		}
		list = list[len(some):]
	}
	return left, refusals
}

func isInvalid(err error) bool {
	p, refused := errors.AsType[*api.Problem](err)
	return refused && p.Code == refuse.CodeInvalid
}

func firstRequest(list Entries, most int) Entries {
	size := 0
	for i, e := range list {
		if size += e.Size(); i == most || i > 0 && size > mostBytes {
			return list[:i]
		}
	}
	return list
}

// send changes the rules first, since flags may protect a table from the maintenance that follows.
func (r *Receipt) send(ctx context.Context, c *client.Client, list Entries, ifNew bool) (saved bool, _ error) {
	body := api.Observations{IfNew: ifNew}
	for _, e := range list {
		body.Reports = append(body.Reports, e.Report)
		if e.Adopt {
			body.Adopt = append(body.Adopt, e.Table)
		}
		if len(e.Flags) == 0 {
			continue
		}
		body.IfNew = false
		if err := r.editRule(ctx, c, e); err != nil {
			return false, err
		}
	}
	answer, err := c.Observe(ctx, body)
	r.Changed = r.Changed || answer.Learned || len(answer.NewRules) > 0
	r.Unruled = append(r.Unruled, answer.Unruled...)
	if answer.Saved {
		r.First = append(r.First, body.Adopt...)
	}
	return answer.Saved, err
}

func (r *Receipt) editRule(ctx context.Context, c *client.Client, e Entry) error {
	ctx = client.WithStaleReads(ctx, false) // the edit depends on the present rules
	t, err := c.TableHealth(ctx, e.Table)
	if p, refused := errors.AsType[*api.Problem](err); refused && p.Code == refuse.CodeDatasetMissing {
		return nil
	} else if err != nil {
		return err
	}
	all, err := c.Rules(ctx)
	if err != nil {
		return err
	}
	present := rule.Find(all.Rules, t.Rule)
	edits := e.Edits(t.Name, present)
	if len(edits) == 0 {
		return nil
	}
	edited, err := c.EditRules(ctx, api.EditRulesBody{Rules: edits, Plan: api.PlanNone}, false)
	r.Forbidden = append(r.Forbidden, edited.Forbidden...)
	r.Changed = r.Changed || slices.ContainsFunc(edited.Rules, func(now rule.Rule) bool { return now.Changes(rule.Find(all.Rules, now.Tables)) })
	return err
}
