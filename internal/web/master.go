package web

import (
	"context"
	"net/http"
	"net/url"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// editRule has the leader merge a partial rule, and store it unless it is a dry run.
func (v *visit) editRule(e rule.Edit, plan api.PlanScope, dryRun bool) (api.EditedRules, error) {
	body := api.EditRulesBody{Rules: []rule.Edit{e}, Plan: plan}
	out, err := ask[api.EditedRules](v, http.MethodPost, api.EditPath(dryRun), nil, body)
	if api.LacksCall(err) {
		return api.EditRules(v.ctx, olderLeader{v}, body, dryRun)
	}
	return out, err
}

// olderLeader is a leader of an earlier release, to which this master forwards during a rolling upgrade.
type olderLeader struct{ v *visit }

// Catalogs lists the catalogs.
func (l olderLeader) Catalogs(ctx context.Context) (api.Catalogs, error) {
	return get[api.Catalogs](l.v.within(ctx), "/catalogs", nil)
}

// AllTables lists the first page of a catalog's tables.
func (l olderLeader) AllTables(ctx context.Context, catalog string) (api.TableNames, error) {
	return get[api.TableNames](l.v.within(ctx), "/catalogs/"+url.PathEscape(catalog)+"/tables", given("deep", "true", "limit", "10000"))
}

// Inspect reads a table.
func (l olderLeader) Inspect(ctx context.Context, in api.Inspect) (api.Table, error) {
	return get[api.Table](l.v.within(ctx), "/tables/inspect", given("table", in.Table))
}

// Rules lists the rules.
func (l olderLeader) Rules(ctx context.Context) (api.Rules, error) {
	return get[api.Rules](l.v.within(ctx), "/rules", nil)
}

// Plan plans whole rules.
func (l olderLeader) Plan(ctx context.Context, b api.PlanBody) (report.Plan, error) {
	return ask[report.Plan](l.v.within(ctx), http.MethodPost, "/rules/plan", nil, b)
}

// ChangeRules stores whole rules.
func (l olderLeader) ChangeRules(ctx context.Context, b api.RulesBody) (api.Rules, error) {
	return ask[api.Rules](l.v.within(ctx), http.MethodPatch, "/rules", nil, b)
}

// within is the visit with another context.
func (v *visit) within(ctx context.Context) *visit { return &visit{v.site, ctx, v.r} }
