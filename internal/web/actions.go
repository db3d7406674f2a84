package web

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// act does what a form asks for, and goes to where the effect can be seen.
func act(v *visit) (_ string, _ any, err error) {
	ofJob := "/jobs/" + url.PathEscape(v.form("job"))
	switch what := v.r.PathValue("what"); what {
	case "create", "replace", "drop", "optimize", "compact", "cleanup", "check":
		m, _ := mutation.Parse(strings.ToUpper(what))
		s := intake.Submission{
			Table: v.form("table"), Column: v.exact("column"), IndexName: v.exact("index"), IndexType: v.form("type"), Mutation: m, RequestID: v.form("request_id"),
		}
		goal, err := postedGoal(v.form).changes(goalFields{})
		if err != nil {
			return "", nil, err
		}
		api.SetGoal(&s, goal)
		return v.submit("/jobs", s)
	case "verify", "repair", "undo":
		s, err := integrityJob(v, what, ofJob)
		if err != nil {
			return "", nil, err
		}
		return v.submit("/jobs", s)
	case "retry":
		return v.submit(ofJob+"/retry", api.Retry{RequestID: cmp.Or(v.form("request_id"), client.NewRequestID())})
	case "cancel":
		_, err = once[api.Job](v, http.MethodPost, ofJob+"/cancel", api.Verb{Note: "on a page"})
		return "", seeOther(ofJob), err
	case "drain", "undrain":
		_, err = ask[api.Backend](v, http.MethodPost, "/backends/"+url.PathEscape(v.form("backend"))+"/"+what, nil, nil)
		return "", seeOther("/workers"), err
	case "forget":
		changed, err := once[api.Rules](v, http.MethodPatch, "/rules", api.RulesBody{Remove: []string{v.exact("tables")}})
		if err != nil {
			return "", nil, err
		}
		return afterRuleChange(changed.Forbidden, back(v.r))
	}
	return "", nil, &api.Problem{Status: http.StatusNotFound, Detail: "there is no such action"}
}

// integrityJob returns the request to verify a table, to carry out the plan of a job, or to undo a job.
func integrityJob(v *visit, what, ofJob string) (intake.Submission, error) {
	s := intake.Submission{Mutation: mutation.Verify, Table: v.form("table"), RequestID: v.form("request_id")}
	if what == "verify" {
		if v.form("read_data") != "" {
			s.Integrity.ReadShare = 1
		}
		return s, nil
	}
	if v.form("confirmed") == "" {
		return s, &api.Problem{Status: http.StatusBadRequest, Detail: "nothing was changed", Step: remedy.Do("tick the box to confirm")}
	}
	j, err := get[api.Job](v, ofJob, nil)
	switch {
	case err != nil:
		return s, err
	case what == "undo":
		s.Mutation, s.Undo = mutation.Undo, j.ID
	case j.Report().Repairable():
		s.Mutation, s.Integrity = mutation.Repair, j.Spec.Integrity.Accepting(j.Report())
		s.Table, s.Catalog = j.Target.Locator, j.Target.Catalog
	default:
		return s, &api.Problem{Status: http.StatusConflict, Detail: "this job has no plan to carry out", Step: remedy.Do("verify the table first")}
	}
	return s, nil
}

// submitted is a new job of which applications will notice something.
type submitted struct {
	api.Submitted
	Onward string // the page that follows
}

// submit asks for a job, and leads to its page unless the form names another. Warnings come first, as the job does not keep them.
func (v *visit) submit(path string, body any) (string, any, error) {
	made, err := ask[api.Submitted](v, http.MethodPost, path, nil, body)
	if err != nil {
		return "", nil, err
	}
	if made.Job == nil {
		return "", nil, &api.Problem{Status: http.StatusConflict, Detail: "there is nothing to do: " + made.Detail}
	}
	onward := jobPath(made.Job.ID)
	if v.form("back") != "" {
		onward = back(v.r)
	}
	if len(made.Notices) > 0 {
		return "submitted.html", submitted{made, onward}, nil
	}
	return "", seeOther(onward), nil
}
