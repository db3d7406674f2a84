package api

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

var lookAtTokens = remedy.Run("look at the tokens before asking again, and revoke one whose text was lost", remedy.Lancemaster("token", "list"))

func (s *Server) registerTokens() {
	register(s, operation{id: "list-tokens", method: http.MethodGet, path: "/tokens", role: authz.RoleAdmin, access: reads,
		summary: "List access tokens"}, s.listTokens)
	register(s, operation{id: "create-token", method: http.MethodPost, path: "/tokens", role: authz.RoleAdmin, access: writes,
		summary: "Create an access token", lost: lookAtTokens}, s.createToken)
	register(s, operation{id: "revoke-token", method: http.MethodDelete, path: "/tokens/{name}", role: authz.RoleAdmin, access: writes,
		summary: "Revoke an access token", lost: lookAtTokens}, s.revokeToken)
}

func (s *Server) listTokens(context.Context, *struct{}) (Tokens, error) {
	out := Tokens{Tokens: []job.Token{}}
	s.cfg.State.Read(func(l *job.Live) {
		for _, t := range l.Tokens() {
			out.Tokens = append(out.Tokens, *t)
		}
	})
	return out, nil
}

// createToken makes a token. Its text is in the answer and nowhere else; the journal gets its hash.
func (s *Server) createToken(ctx context.Context, in *struct{ Body NewToken }) (CreatedToken, error) {
	if err := auth.CheckCaller(in.Body.Name); err != nil {
		return CreatedToken{}, problem(refuse.CodeInvalid, "a token cannot have this name: "+err.Error(), "choose another name")
	}
	put := job.PutToken{Header: s.header(ctx), Token: in.Body.Name, Role: in.Body.Role}
	var refusal *refuse.Refusal
	if put.Tables, refusal = rule.ParseScope(in.Body.Tables); refusal != nil {
		return CreatedToken{}, refusal
	}
	if in.Body.ExpiresIn != 0 {
		put.ExpiresAt = times.MillisOf(put.At.Time().Add(time.Duration(in.Body.ExpiresIn)))
	}
	text := auth.NewToken()
	hash, err := auth.HashToken(text)
	if err != nil {
		return CreatedToken{}, err
	}
	put.Hash = hash
	answer, err := s.cfg.Journal.Propose(ctx, put)
	if err != nil {
		return CreatedToken{}, err
	}
	return CreatedToken{Token: *answer.Token, Text: text}, nil
}

type tokenName struct {
	Name string `path:"name"`
}

func (s *Server) revokeToken(ctx context.Context, in *tokenName) (job.Token, error) {
	answer, err := s.cfg.Journal.Propose(ctx, job.RemoveToken{Header: s.header(ctx), Token: in.Name})
	if refuse.Is(err, refuse.CodeNotFound) && strings.HasPrefix(in.Name, auth.TokenPrefix) { // the refusal would repeat it
		return job.Token{}, refused(refuse.New(refuse.CodeNotFound, "this looks like a token, not like its name", remedy.Run("find the name with", remedy.Lancemaster("token", "list"))))
	}
	if err != nil {
		return job.Token{}, err
	}
	s.removeWorkersOf(ctx, answer.Token)
	return *answer.Token, nil
}
