package web

import (
	"context"
	"net/http"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

// editRule has the leader merge a partial rule, and store it unless it is a dry run.
func (v *visit) editRule(e rule.Edit, plan api.PlanScope, dryRun bool) (api.EditedRules, error) {
	body := api.EditRulesBody{Rules: []rule.Edit{e}, Plan: plan}
	return ask[api.EditedRules](v, http.MethodPost, api.EditPath(dryRun), nil, body)
}

// within is the visit with another context.
func (v *visit) within(ctx context.Context) *visit { return &visit{v.site, ctx, v.r} }
