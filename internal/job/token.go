package job

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job/enum"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// MaxTokens bounds the access tokens of a cluster.
const MaxTokens = 256

// Role is what a caller may do. Roles are ordered: a higher one may do all that a
// lower one may.
type Role uint8

// The numbers are stored in the journal and never change. They are in the order
// of what the roles may do.
const (
	RoleRead    Role = 1 // see everything
	RoleSubmit  Role = 2 // submit jobs
	RoleOperate Role = 3 // act on jobs, backends, catalogs and settings
	RoleAdmin   Role = 4 // members, snapshots, tokens, and all else
	RoleWorker  Role = 5 // register as a worker, and nothing else
)

var roleNames = map[Role]string{
	RoleRead: "read", RoleSubmit: "submit", RoleOperate: "operate", RoleAdmin: "admin", RoleWorker: "worker",
}

// String returns the name that configuration and commands use.
func (r Role) String() string { return enum.Name(roleNames, r) }

// Valid reports whether r is one of the roles.
func (r Role) Valid() bool { return enum.Has(roleNames, r) }

// Includes reports whether r may do what other may. Neither a role that is none
// includes anything, nor does any role include it.
func (r Role) Includes(other Role) bool {
	if r == RoleWorker || other == RoleWorker {
		return r == other || r == RoleAdmin
	}
	return r.Valid() && other.Valid() && r >= other
}

// ParseRole reads the name that String returns.
func ParseRole(name string) (Role, bool) { return enum.Parse(roleNames, name) }

// putToken keeps a new access token. There is no changing one: whoever holds it
// would not know.
func putToken(v View, c PutToken) (Change, *refuse.Refusal) {
	if refusal := c.unlessChecked(refuse.CheckName("the token's name", c.Token)); refusal != nil {
		return Change{}, refusal
	}
	if c.Token == ActorSystem {
		return Change{}, refuse.Invalid("a token cannot be called %q: the master acts under that name itself", ActorSystem)
	}
	if !c.Role.Valid() {
		return Change{}, refuse.Invalid("a role is read, submit, operate, admin or worker and nothing else")
	}
	if c.Hash == (Hash{}) {
		return Change{}, refuse.Invalid("the token's hash is missing")
	}
	if old := v.Token(c.Token); old != nil {
		if old.Hash == c.Hash && old.Role == c.Role {
			// The answer to the first may have been lost.
			return Change{Answer: Answer{Token: old, Existing: true}}, nil
		}
		return Change{}, refuse.With(refuse.CodeAlreadyExists, fmt.Sprintf("there is a token %+q already", safetext.Clipped(c.Token)),
			"choose another name, or revoke it first with: lancemaster token revoke")
	}
	tokens := v.Tokens()
	if len(tokens) >= MaxTokens {
		return Change{}, refuse.Invalid("a cluster has at most %d access tokens; revoke those that nobody uses", MaxTokens)
	}
	for _, t := range tokens {
		// Otherwise the caller's name and role would depend on which token is found first.
		if t.Hash == c.Hash {
			return Change{}, refuse.With(refuse.CodeAlreadyExists, "this very token is kept under another name already",
				"make a new one")
		}
	}
	t := &Token{Name: c.Token, Role: c.Role, Hash: c.Hash, CreatedAt: c.At, CreatedBy: c.Actor}
	return Change{Token: &TokenChange{Name: t.Name, New: t}, Answer: Answer{Token: t}}, nil
}

func removeToken(v View, c RemoveToken) (Change, *refuse.Refusal) {
	old := v.Token(c.Token)
	if old == nil {
		return Change{}, refuse.With(refuse.CodeNotFound, fmt.Sprintf("there is no token %+q", safetext.Clipped(c.Token)),
			"see: lancemaster token list; one in the file of a master's http.tokens_file is none of the cluster's: take it out of that file")
	}
	return Change{Token: &TokenChange{Name: old.Name, Old: old}, Answer: Answer{Token: old}}, nil
}
