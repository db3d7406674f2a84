package web

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
)

// act does what a form asks for, and goes to where the effect can be seen.
func act(v *visit) (_ string, to any, err error) {
	ofJob := "/jobs/" + url.PathEscape(v.form("job"))
	switch what := v.r.PathValue("what"); what {
	case "create", "replace", "drop", "optimize", "compact", "cleanup", "check":
		m, _ := mutation.Parse(strings.ToUpper(what))
		s := job.Submission{
			Table: v.form("table"), Column: v.exact("column"), IndexName: v.exact("index"), IndexType: v.form("type"), Mutation: m, RequestID: v.form("request_id"),
		}
		goal, err := postedGoal(v.form).changes(goalFields{})
		if err != nil {
			return "", nil, err
		}
		api.SetGoal(&s, goal)
		to, err = v.submit("/jobs", s)
		return "", to, err
	case "retry":
		to, err = v.submit(ofJob+"/retry", api.Retry{RequestID: cmp.Or(v.form("request_id"), client.NewRequestID())})
		return "", to, err
	case "cancel":
		_, err = once[api.Job](v, http.MethodPost, ofJob+"/cancel", api.Verb{Note: "on a page"})
		return "", seeOther(ofJob), err
	case "drain", "undrain":
		_, err = ask[api.Backend](v, http.MethodPost, "/backends/"+url.PathEscape(v.form("backend"))+"/"+what, nil, nil)
		return "", seeOther("/workers"), err
	case "forget":
		_, err = once[api.Rules](v, http.MethodPatch, "/rules", api.RulesBody{Remove: []string{v.exact("tables")}})
		return "", seeOther(back(v.r)), err
	}
	return "", nil, &api.Problem{Status: http.StatusNotFound, Detail: "there is no such action"}
}

// submit asks for a job, and returns the way to its page unless the form names another.
func (v *visit) submit(path string, body any) (seeOther, error) {
	made, err := ask[api.Submitted](v, http.MethodPost, path, nil, body)
	switch {
	case err != nil:
		return "", err
	case made.Job == nil:
		return "", &api.Problem{Status: http.StatusConflict, Detail: "there is nothing to do: " + made.Detail}
	case v.form("back") != "":
		return seeOther(back(v.r)), nil
	}
	return seeOther(jobPath(made.Job.ID)), nil
}
