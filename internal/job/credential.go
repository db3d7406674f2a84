package job

import (
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// CredentialLevel is the feature level from which a worker's entry records its credential.
const CredentialLevel = 2

// ActorAnonymous is the actor of a caller without a token or certificate.
const ActorAnonymous = "anonymous"

// CredentialKind says how a worker proved who it is.
type CredentialKind string

// The words are stored in the journal and never change.
const (
	CredentialToken       CredentialKind = "token"
	CredentialCertificate CredentialKind = "certificate"
	CredentialNone        CredentialKind = "none"     // the master asked for none
	CredentialEmbedded    CredentialKind = "embedded" // the worker runs in the master's process
	CredentialUnknown     CredentialKind = "unknown"  // see Backend.Owner
)

// Credential is what a worker registered with. A token is identified by its hash, so a new token of the same name is
// another. A certificate is identified by its name, so it can be renewed.
type Credential struct {
	Kind      CredentialKind `cbor:"1,keyasint" json:"kind"`
	Name      string         `cbor:"2,keyasint,omitzero" json:"name,omitzero"`
	Hash      Hash           `cbor:"3,keyasint,omitzero" json:"-"`
	ExpiresAt times.Millis   `cbor:"4,keyasint,omitzero" json:"expires_at,omitzero"`
}

// Owner returns the credential of a worker's entry. An entry from before CredentialLevel has only the name of its last
// editor, who is the worker unless somebody has drained it.
func (b *Backend) Owner() Credential {
	switch {
	case b.Credential != Credential{}:
		return b.Credential
	case len(b.Labels) > 0: // a worker that registers through the API has none
		return Credential{Kind: CredentialEmbedded}
	case b.UpdatedAt != b.CreatedAt:
		return Credential{Kind: CredentialUnknown}
	case b.UpdatedBy == ActorAnonymous:
		return Credential{Kind: CredentialNone}
	}
	return Credential{Kind: CredentialToken, Name: b.UpdatedBy}
}

// RegisteredWith reports whether b is a worker that registered with a token.
func (b *Backend) RegisteredWith(t *Token) bool {
	switch owner := b.Owner(); {
	case !b.Worker || owner.Kind != CredentialToken || !t.Role.Includes(authz.RoleWorker):
		return false
	case owner.Hash == Hash{}:
		return t.Name == owner.Name && t.CreatedAt <= b.CreatedAt
	default:
		return t.Hash == owner.Hash
	}
}

// Unauthorized says why a worker must get no job, given the valid tokens; empty if it may.
func (b *Backend) Unauthorized(tokens []*Token, now times.Millis) string {
	switch owner := b.Owner(); {
	case !b.Worker:
	case owner.Kind == CredentialUnknown:
		return "has no recorded credential and must register again"
	case owner.Kind == CredentialToken && !slices.ContainsFunc(tokens, b.RegisteredWith):
		return fmt.Sprintf("registered with the revoked token %q", owner.Name)
	case slices.ContainsFunc(tokens, func(t *Token) bool { return b.RegisteredWith(t) && t.Expired(now) }):
		return fmt.Sprintf("registered with the expired token %q", owner.Name)
	case owner.Kind == CredentialCertificate && owner.ExpiresAt < now:
		return fmt.Sprintf("registered with the expired certificate %q", owner.Name)
	}
	return ""
}

// CheckOwner refuses a credential that would take over a worker's entry from another.
func (b *Backend) CheckOwner(c Credential) *refuse.Refusal {
	switch owner := b.Owner(); {
	case owner.Kind == CredentialNone, owner.Kind == CredentialUnknown:
		return nil
	case owner.Hash == Hash{} && owner.Kind == c.Kind && owner.Name == c.Name:
		return nil
	case owner.Hash != Hash{} && owner.Hash == c.Hash:
		return nil
	}
	return refuse.New(refuse.CodePermission, fmt.Sprintf("worker %d is registered at this address with another credential", b.ID),
		remedy.Run("use that credential, revoke it, or free the address with", remedy.Lancemaster("worker", "remove", fmt.Sprint(b.ID))))
}
