package api

import (
	"net/http"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// Problem is why a call failed: a problem document (RFC 9457) with our own code and the next step.
type Problem struct { //nolint:errname // it is called a problem document
	Status int         `json:"status" doc:"the HTTP status"`
	Title  string      `json:"title" doc:"what the HTTP status means"`
	Code   refuse.Code `json:"code" doc:"what went wrong, for programs"`
	Detail string      `json:"detail" doc:"what failed, for people"`
	remedy.Step
	Holder job.ID `json:"job_id,omitzero" doc:"the job that stands in the way"`
	Leader string `json:"leader,omitzero" doc:"where the leader's API is, if the master that answers does not lead"`
	// Lost is set by the client: an earlier attempt got no answer, and may still be carried out.
	Lost bool `json:"-"`
	// Cause is set by the client: why no master has answered.
	Cause error `json:"-"`
	// basic says that the call takes its token by basic authentication, too.
	basic bool
}

// Error returns what failed and what to do next.
func (p *Problem) Error() string { return p.After(p.Detail) }

// Then replaces the next step.
func (p *Problem) Then(step remedy.Step) *Problem {
	p.Step = step
	return p
}

// IsSharedQuota reports whether a quota is full that other tables have, too.
func (p *Problem) IsSharedQuota() bool {
	return p.Code == refuse.CodeQuotaCatalog || p.Code == refuse.CodeQuotaGlobal
}

// GetStatus returns the HTTP status.
func (p *Problem) GetStatus() int { return p.Status }

// ContentType names the format of problem documents.
func (p *Problem) ContentType(string) string { return "application/problem+json" }

// statuses are the HTTP statuses of codes. The others say that the state stands against a change.
var statuses = map[refuse.Code]int{
	refuse.CodeInvalid: http.StatusBadRequest, refuse.CodeColumn: http.StatusBadRequest,
	refuse.CodeNotFound: http.StatusNotFound, refuse.CodeDatasetMissing: http.StatusNotFound, refuse.CodeIndexMissing: http.StatusNotFound,
	refuse.CodeUnauthenticated: http.StatusUnauthorized, refuse.CodePermission: http.StatusForbidden,
	refuse.CodeQuotaTable: http.StatusTooManyRequests, refuse.CodeQuotaCatalog: http.StatusTooManyRequests,
	refuse.CodeQuotaGlobal: http.StatusTooManyRequests,
	refuse.CodeNotLeader:   http.StatusServiceUnavailable, refuse.CodeUnavailable: http.StatusServiceUnavailable,
	refuse.CodeTimeout:        http.StatusGatewayTimeout,
	refuse.CodeOutcomeUnknown: http.StatusInternalServerError, refuse.CodeInternal: http.StatusInternalServerError,
}

// problem is a refusal whose next step has no command.
func problem(code refuse.Code, detail, next string) *Problem {
	return refused(refuse.With(code, detail, next))
}

func refused(r *refuse.Refusal) *Problem {
	status, ok := statuses[r.Code]
	if !ok {
		status = http.StatusConflict
	}
	return &Problem{Status: status, Title: http.StatusText(status), Code: r.Code, Detail: r.Message, Step: r.Step, Holder: job.ID(r.Holder)}
}

// Reason returns the problem in the shape of all other failures.
func (p *Problem) Reason() reason.Reason {
	return reason.Reason{Code: reason.Code(p.Code.String()), Detail: p.Detail, Step: p.Step}
}
