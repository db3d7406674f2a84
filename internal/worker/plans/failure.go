package plans

import (
	"errors"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
)

// Failure says why a question has no answer. The engine chooses the job's outcome and the next step by its kind.
type Failure struct {
	Kind   string `json:"kind"`
	Path   string `json:"path"` // of the file at fault, if there is one
	Detail string `json:"detail"`
}

// FailureOf sorts an error.
func FailureOf(err error) *Failure {
	f := &Failure{Kind: "failed"}
	if e, ok := errors.AsType[*lance.Error](err); ok {
		e.Dataset = "" // the job names its table
		f.Path = e.File
	}
	damage, isDamage := errors.AsType[*liveness.DamageError](err)
	_, isLink := errors.AsType[*liveness.LinkError](err)
	switch {
	case isDamage:
		f.Kind = "damaged"
		f.Path = damage.Path
		err = damage.Err
	case isLink:
		f.Kind = "link"
	case errors.Is(err, liveness.ErrChanged), lance.Deleted(err):
		f.Kind = "changed"
	case lance.CodeOf(err) == lance.TooNew:
		f.Kind = "too_new"
	case lance.Archived(err):
		f.Kind = "archived"
	case lance.AccessDenied(err):
		f.Kind = "denied"
	case lance.StoreDown(err), lance.TimedOut(err):
		f.Kind = "unreachable"
	}
	f.Detail = safetext.SanitizeMessage(err.Error())
	return f
}
