package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
)

func (a *cli) tokenCmd() *cobra.Command {
	return a.group(&cobra.Command{
		Use:   "token",
		Short: "Create, list and revoke access tokens",
		Long: `Manage access tokens. Each token has a name, which appears in the history, and one of these roles:

  read      sees everything but tokens and snapshots
  notify    only sends change notices
  maintain  reads, notifies, builds and maintains, but cannot lose rows or override a protection
  submit    also repairs, undoes jobs, and overrides rules, which can destroy data
  operate   also acts on all jobs, rules, catalogs, workers and settings
  admin     also changes the cluster, saves snapshots and manages tokens
  worker    only registers a worker
  backup    only saves snapshots`,
		Example: `  (umask 077; lancemaster token create ci --role maintain > ci.token)
  lancemaster job list --token-file ci.token`,
	}, a.tokenCreateCmd(), a.tokenListCmd(), a.tokenRevokeCmd())
}

func (a *cli) tokenCreateCmd() *cobra.Command {
	var role, tables, expires string
	cmd := a.leaf(&cobra.Command{
		Use:        "create NAME",
		SuggestFor: []string{"add"},
		Short:      "Create an access token and print it, once",
		Long: `Create an access token, and print it. The masters keep only its hash, so the token cannot be shown again. Send the
output to a file that only the token's user can read.`,
		Example: `  (umask 077; lancemaster token create ci --role maintain --tables 'lake/shop/**' --expires 90d > ci.token)`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		t := api.NewToken{Name: args[0], Tables: tables}
		if err := t.Role.UnmarshalText([]byte(role)); err != nil {
			return exit.Usagef("--role %q is not %s", role, authz.RoleNames)
		}
		if err := readSpan("--expires", expires, &t.ExpiresIn); err != nil {
			return err
		}
		err := show(a, func(c *client.Client) (api.CreatedToken, error) { return c.CreateToken(ctx, t) }, func(out *output.Page, t api.CreatedToken) {
			out.Line(t.Text)
		})
		if err == nil && t.Role == authz.RoleSubmit {
			a.Note("warning: %s\nnext: %s", flow.SubmitRisk, flow.SubmitCure)
		}
		return err
	})
	cmd.Flags().StringVar(&role, "role", "", authz.RoleNames+" (required)")
	cmd.Flags().StringVar(&tables, "tables", "", "limit it to the tables that fit a pattern, such as 'lake/shop/**'; not for operate, admin, worker and backup")
	cmd.Flags().StringVar(&expires, "expires", "", "how long it is valid, such as 90d; default: until it is revoked")
	a.complete(cmd, "role", "read", "notify", "maintain", "submit", "operate", "admin", "worker", "backup")
	return cmd
}

func (a *cli) tokenListCmd() *cobra.Command {
	return a.staleRead(a.leaf(&cobra.Command{
		Use:     "list",
		Short:   "List the access tokens, without their secrets",
		Example: `  lancemaster token list`,
	}, fetch(a, (*client.Client).Tokens, view.Tokens)))
}

func (a *cli) tokenRevokeCmd() *cobra.Command {
	var yes bool
	cmd := a.leaf(&cobra.Command{
		Use:        "revoke NAME",
		SuggestFor: []string{"remove", "delete"},
		Short:      "Revoke an access token",
		Long: `Revoke an access token, at once and for good. Workers that registered with the token are removed, and their jobs go
to other workers. The command asks before it revokes an admin token, which may be your own. To revoke a token from
http.tokens_file, remove it from that file.`,
		Example: `  lancemaster token revoke ci`,
	}, a.online(func(ctx context.Context, c *client.Client, args []string) error {
		list, err := c.Tokens(ctx)
		if err != nil {
			return err
		}
		admin := slices.ContainsFunc(list.Tokens, func(t job.Token) bool { return t.Name == args[0] && t.Role == authz.RoleAdmin })
		if err := a.Confirm(ctx, yes || !admin, fmt.Sprintf("The token %s has the role admin; if you call with it, this is the last thing that is done with it", args[0])); err != nil {
			return err
		}
		t, err := c.RevokeToken(ctx, args[0])
		if err != nil {
			return err
		}
		return a.Done(t, "revoked the token %s", t.Name)
	}))
	yesFlag(cmd, &yes)
	return cmd
}
