package testcluster

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// guarded forms a cluster that asks everybody for a token. Each master has the token root in its own file.
func guarded(t *testing.T) (c *Cluster, leader *Master, root string) {
	t.Helper()
	root = auth.NewToken()
	file := filepath.Join(t.TempDir(), "tokens")
	check(t, os.WriteFile(file, fmt.Appendf(nil, "root admin %x\n", sha256.Sum256([]byte(root))), 0o600))
	c, leader = form(t, Config{Overrides: map[string]string{"http.auth": "required", "http.tokens_file": file}})
	return c, leader, root
}

func refusedAs(t *testing.T, err error, code refuse.Code, doing string) {
	t.Helper()
	if p, ok := errors.AsType[*api.Problem](err); !ok || p.Code != code {
		t.Errorf("%s: %v, want %s", doing, err, code)
	}
}

// A new token works at every master at once, even if the master has not received its entry yet.
func TestANewTokenIsKnownEverywhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader, root := guarded(t)
		follower := c.others(leader)[0]
		admin := c.clientOf(t, 0, leader, root)
		c.Net.Slow(leader.Addr, follower.Addr, 200*time.Millisecond)
		for i := range 30 {
			made, err := admin.CreateToken(t.Context(), api.NewToken{Name: fmt.Sprint("t-", i), Role: authz.RoleRead})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := c.clientOf(t, 1, follower, made.Text).Settings(t.Context()); err != nil {
				t.Fatalf("token %d: %v", i, err)
			}
		}
		_, err := c.clientOf(t, 1, follower, auth.NewToken()).Settings(t.Context())
		refusedAs(t, err, refuse.CodeUnauthenticated, "a token that nobody made")
	})
}

// Once a revocation has been acknowledged, the token can neither change anything nor read current data. This holds on
// every master, although followers learn of the revocation a moment later.
func TestARevokedTokenIsWorthlessEverywhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader, root := guarded(t)
		ctx, admin := t.Context(), c.caller(t, root, leader)
		c.Net.Slow(leader.Addr, c.others(leader)[0].Addr, 200*time.Millisecond)
		for _, m := range c.Masters {
			// Each call follows its revocation at once, so the slow follower still knows the token.
			revoked := func(name string) *client.Client {
				token, err := admin.CreateToken(ctx, api.NewToken{Name: name, Role: authz.RoleAdmin})
				check(t, err)
				holder := c.caller(t, token.Text, m)
				_, err = holder.Tokens(ctx)
				check(t, err)
				_, err = admin.RevokeToken(ctx, name)
				check(t, err)
				return holder
			}
			_, err := revoked("writer-"+m.Name).CreateToken(ctx, api.NewToken{Name: "new", Role: authz.RoleAdmin})
			refusedAs(t, err, refuse.CodeUnauthenticated, "a change through "+m.Name)
			_, err = revoked("reader-" + m.Name).Tokens(ctx)
			refusedAs(t, err, refuse.CodeUnauthenticated, "a read through "+m.Name)
		}
		if tokens, err := admin.Tokens(ctx); err != nil || len(tokens.Tokens) != 0 {
			t.Errorf("there are %+v, %v", tokens, err)
		}
	})
}

// A master that is cut off cannot tell whether a token is new. So the client goes on to the other masters.
func TestANewTokenAndAMasterThatIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, root := guarded(t)
		ctx, alone := t.Context(), c.Masters[0]
		c.awaitVoters(t, root, alone, masters)
		check(t, alone.Stop())
		token, err := c.caller(t, root, c.others(alone)...).CreateToken(ctx, api.NewToken{Name: "new", Role: authz.RoleAdmin})
		check(t, err)
		for _, m := range c.others(alone) {
			c.Net.Cut(alone.Addr, m.Addr)
			c.Net.Cut(m.Addr, alone.Addr)
		}
		check(t, alone.Start(ctx))
		_, err = c.caller(t, token.Text, alone).Catalogs(ctx)
		refusedAs(t, err, refuse.CodeNotLeader, "a read at the one that is cut off")
		wantCatalogs(t, c.caller(t, token.Text, c.Masters...))
		putCatalog(t, c.caller(t, token.Text, c.Masters...), "x")
	})
}
