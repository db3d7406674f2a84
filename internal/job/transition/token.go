package transition

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// putToken keeps a new access token. There is no changing one: whoever holds it
// would not know.
func putToken(v job.View, c job.PutToken) (job.Change, *refuse.Refusal) {
	if refusal := unlessChecked(c.Header, refuse.CheckName("the token's name", c.Token)); refusal != nil {
		return job.Change{}, refusal
	}
	if c.Token == job.ActorSystem {
		return job.Change{}, refuse.Invalid("a token cannot be called %q: the master acts under that name itself", job.ActorSystem)
	}
	if !c.Role.Valid() {
		return job.Change{}, refuse.Invalid("a role is %s and nothing else", authz.RoleNames)
	}
	if refusal := checkTokenLimits(c); refusal != nil {
		return job.Change{}, refusal
	}
	if c.Hash == (job.Hash{}) {
		return job.Change{}, refuse.Invalid("the token's hash is missing")
	}
	if old := v.Token(c.Token); old != nil {
		if old.Hash == c.Hash && old.Role == c.Role && old.Tables == c.Tables && old.ExpiresAt == c.ExpiresAt {
			// The answer to the first may have been lost.
			return job.Change{Answer: job.Answer{Token: old, Existing: true}}, nil
		}
		return job.Change{}, refuse.New(refuse.CodeAlreadyExists, fmt.Sprintf("there is a token %+q already", safetext.Clipped(c.Token)),
			remedy.Run("choose another name, or revoke it first with", remedy.Lancemaster("token", "revoke", c.Token)))
	}
	tokens := v.Tokens()
	if len(tokens) >= job.MaxTokens {
		return job.Change{}, refuse.Invalid("a cluster has at most %d access tokens", job.MaxTokens).
			Then(remedy.Do("revoke those that nobody uses"))
	}
	for _, t := range tokens {
		// Otherwise the caller's name and role would depend on which token is found first.
		if t.Hash == c.Hash {
			return job.Change{}, refuse.With(refuse.CodeAlreadyExists, "this very token is kept under another name already",
				"make a new one")
		}
	}
	t := &job.Token{Name: c.Token, Role: c.Role, Hash: c.Hash, CreatedAt: c.At, CreatedBy: c.Actor, Tables: c.Tables, ExpiresAt: c.ExpiresAt}
	return job.Change{Token: &job.TokenChange{Name: t.Name, New: t}, Answer: job.Answer{Token: t}}, nil
}

func checkTokenLimits(c job.PutToken) *refuse.Refusal {
	if c.ExpiresAt != 0 && c.ExpiresAt <= c.At {
		return refuse.Invalid("the token would have expired already").
			Then(remedy.Do("give it a positive lifetime"))
	}
	if c.Tables != "" && !authz.RoleSubmit.Includes(c.Role) {
		return refuse.With(refuse.CodeInvalid, fmt.Sprintf("the role %s acts on the whole cluster, so it cannot be limited to tables", c.Role),
			"choose read, notify, maintain or submit")
	}
	_, refusal := rule.ParseScope(string(c.Tables))
	return unlessChecked(c.Header, refusal)
}

func removeToken(v job.View, c job.RemoveToken) (job.Change, *refuse.Refusal) {
	old := v.Token(c.Token)
	if old == nil {
		return job.Change{}, refuse.New(refuse.CodeNotFound, fmt.Sprintf("there is no token %+q", safetext.Clipped(c.Token)),
			remedy.Run("if it is in a master's http.tokens_file, take it out of that file; list the cluster's tokens with", remedy.Lancemaster("token", "list")))
	}
	return job.Change{Token: &job.TokenChange{Name: old.Name, Old: old}, Answer: job.Answer{Token: old}}, nil
}
