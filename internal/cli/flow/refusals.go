package flow

import (
	"errors"
	"slices"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

func hasCode(err error, codes ...refuse.Code) bool {
	p, ok := errors.AsType[*api.Problem](err)
	return ok && slices.Contains(codes, p.Code)
}

// isTransient reports whether a read that failed may succeed later.
func isTransient(err error) bool {
	return hasCode(err, refuse.CodeUnavailable, refuse.CodeNotLeader, refuse.CodeTimeout)
}

// tableRefusal returns a refusal that is about one table. Any other error ends a flow.
func tableRefusal(err error) (*api.Problem, bool) {
	p, refused := errors.AsType[*api.Problem](err)
	general := hasCode(err, refuse.CodeOutcomeUnknown, refuse.CodeGateClosed, refuse.CodeQuarantined, refuse.CodePermission, refuse.CodeUnauthenticated)
	return p, refused && !general && !isTransient(err)
}

// refusalError has another status if the request names the wrong thing.
func refusalError(p *api.Problem) *exit.Error {
	if hasCode(p, refuse.CodeInvalid, refuse.CodeNotFound, refuse.CodeDatasetMissing) {
		return &exit.Error{Status: exit.Failed, Why: p.Reason()}
	}
	return &exit.Error{Status: exit.NotCommitted, Why: p.Reason()}
}

// Resumable tells whoever gets no answer to a submission how to send it again without a second job.
func Resumable(err error, requestID string) error {
	if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == refuse.CodeOutcomeUnknown {
		p.Step = remedy.Do("run it again with: --request-id " + requestID)
	}
	return err
}
