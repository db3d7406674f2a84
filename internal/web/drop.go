package web

import (
	"net/http"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
)

// drop is the question before an index is dropped.
type drop struct {
	api.Submitted
	Table string // as the form has named it
}

// dropPage says what a drop would lead to, by the dry run that the command has, and asks for a confirmation.
func dropPage(v *visit) (string, any, error) {
	s := intake.Submission{Table: v.form("table"), IndexName: v.exact("index"), Mutation: mutation.Drop, DryRun: true}
	foreseen, err := ask[api.Submitted](v, http.MethodPost, "/jobs", nil, s)
	return "drop.html", drop{foreseen, s.Table}, err
}
