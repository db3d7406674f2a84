package job

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// MaxTokens bounds the access tokens of a cluster.
const MaxTokens = 256

// Expired reports whether a token is no longer valid.
func (t *Token) Expired(now times.Millis) bool { return t.ExpiresAt != 0 && t.ExpiresAt <= now }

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
		return Change{}, refuse.Invalid("a role is %s and nothing else", RoleNames)
	}
	if refusal := checkTokenLimits(c); refusal != nil {
		return Change{}, refusal
	}
	if c.Hash == (Hash{}) {
		return Change{}, refuse.Invalid("the token's hash is missing")
	}
	if old := v.Token(c.Token); old != nil {
		if old.Hash == c.Hash && old.Role == c.Role && old.Tables == c.Tables && old.ExpiresAt == c.ExpiresAt {
			// The answer to the first may have been lost.
			return Change{Answer: Answer{Token: old, Existing: true}}, nil
		}
		return Change{}, refuse.New(refuse.CodeAlreadyExists, fmt.Sprintf("there is a token %+q already", safetext.Clipped(c.Token)),
			remedy.Run("choose another name, or revoke it first with", remedy.Lancemaster("token", "revoke", c.Token)))
	}
	tokens := v.Tokens()
	if len(tokens) >= MaxTokens {
		return Change{}, refuse.Invalid("a cluster has at most %d access tokens", MaxTokens).
			Then(remedy.Do("revoke those that nobody uses"))
	}
	for _, t := range tokens {
		// Otherwise the caller's name and role would depend on which token is found first.
		if t.Hash == c.Hash {
			return Change{}, refuse.With(refuse.CodeAlreadyExists, "this very token is kept under another name already",
				"make a new one")
		}
	}
	t := &Token{Name: c.Token, Role: c.Role, Hash: c.Hash, CreatedAt: c.At, CreatedBy: c.Actor, Tables: c.Tables, ExpiresAt: c.ExpiresAt}
	return Change{Token: &TokenChange{Name: t.Name, New: t}, Answer: Answer{Token: t}}, nil
}

func checkTokenLimits(c PutToken) *refuse.Refusal {
	if c.ExpiresAt != 0 && c.ExpiresAt <= c.At {
		return refuse.Invalid("the token would have expired already").
			Then(remedy.Do("give it a positive lifetime"))
	}
	if c.Tables != "" && !RoleSubmit.Includes(c.Role) {
		return refuse.With(refuse.CodeInvalid, fmt.Sprintf("the role %s acts on the whole cluster, so it cannot be limited to tables", c.Role),
			"choose read, notify, maintain or submit")
	}
	_, refusal := rule.ParseScope(string(c.Tables))
	return c.unlessChecked(refusal)
}

func removeToken(v View, c RemoveToken) (Change, *refuse.Refusal) {
	old := v.Token(c.Token)
	if old == nil {
		return Change{}, refuse.New(refuse.CodeNotFound, fmt.Sprintf("there is no token %+q", safetext.Clipped(c.Token)),
			remedy.Run("if it is in a master's http.tokens_file, take it out of that file; list the cluster's tokens with", remedy.Lancemaster("token", "list")))
	}
	return Change{Token: &TokenChange{Name: old.Name, Old: old}, Answer: Answer{Token: old}}, nil
}
