package cli

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

func (a *cli) catalogCmd() *cobra.Command {
	return a.group(&cobra.Command{
		Use:   "catalog",
		Short: "Manage catalogs: where tables are, and how to reach them",
		Example: `  lancemaster catalog create local /srv/tables
  lancemaster catalog list`,
	}, a.catalogCreateCmd(), a.catalogListCmd(), a.catalogShowCmd(), a.catalogTablesCmd(), a.catalogUpdateCmd(), a.catalogRemoveCmd())
}

const catalogHelp = `--option sets a storage option. Give each secret as a reference, file:/absolute/path or env:NAME, which the masters
resolve and never store. The master tests the access. If the test fails or an option is unknown, you get a warning.
Only a new REST catalog that cannot be listed is refused.

If your writers commit through DynamoDB (s3+ddb://), give --option ddbTableName=TABLE, or use their URI as the root.
lancemaster cannot detect such writers, and would otherwise corrupt their tables.

--refresher says how a query engine is notified of a changed table: http sends a POST to --refresh-url, and doris
sends REFRESH TABLE to the frontends of a Doris cluster.`

func (a *cli) catalogCreateCmd() *cobra.Command {
	var k catalog.Catalog
	var options []string
	cmd := a.leaf(&cobra.Command{
		Use:        "create NAME [ROOT]",
		SuggestFor: []string{"add", "register"},
		Short:      "Create a catalog",
		Long: `Create a catalog of the tables below ROOT, which is a folder or a URI. With the root s3://lake/db, the table
s3://lake/db/items.lance is called NAME/items.

ROOT may also be the URL of a Lance REST namespace. The catalog then has all tables of that namespace, and opens
them with the storage keys that the namespace vends. Sign in with --option rest.header.NAME=env:VARIABLE, or with
the options rest.oauth.client_id and rest.oauth.client_secret.

` + catalogHelp,
		Example: `  lancemaster catalog create local /srv/tables
  lancemaster catalog create lake s3://lake/db --option region=eu --option aws_secret_access_key=file:/etc/lake.key
  lancemaster catalog create shop https://catalog.example.com --option rest.header.x-api-key=env:CATALOG_KEY`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) (err error) {
		k.Name = args[0]
		if len(args) > 1 {
			if k.Root, err = api.LocalPath(args[1]); err != nil {
				return err
			}
		}
		if err := setOptions(&k, options); err != nil {
			return err
		}
		return show(a, func(c *client.Client) (api.Catalog, error) {
			made, err := c.PutCatalog(ctx, k)
			if err == nil && uri.Scheme(made.Root) == "s3" && !made.UsesDynamoDB() {
				a.Note("writers that commit through DynamoDB (s3+ddb://) cannot be detected, and maintenance would corrupt their tables;"+
					" if you have any, first run: %v", remedy.Lancemaster("catalog", "update", made.Name, "--option", catalog.OptionDynamoDB+"=TABLE"))
			}
			if err == nil {
				a.warnOfCatalog(ctx, c, made.Name)
			}
			return made, err
		}, view.Catalog)
	})
	a.catalogFlags(cmd, &k, &options)
	return cmd
}

func (a *cli) catalogUpdateCmd() *cobra.Command {
	var given catalog.Catalog
	var options []string
	cmd := a.leaf(&cobra.Command{
		Use:   "update NAME",
		Short: "Change a catalog",
		Long: `Change the properties of a catalog that you give as flags. To remove an option, give it no value, as in --option
region=.

` + catalogHelp,
		Example: `  lancemaster catalog update lake --option region=us
  lancemaster catalog update lake --refresher none`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		return show(a, func(c *client.Client) (api.Catalog, error) {
			present, err := c.Catalog(ctx, args[0])
			if err != nil {
				return present, err
			}
			k := present.Catalog
			if cmd.Flags().Changed("refresher") && given.Refresher.Kind != k.Refresher.Kind {
				k.Refresher = catalog.Refresher{} // what another kind needed means nothing to this one
			}
			if err := overlay(cmd.Flags(), &k); err != nil {
				return present, err
			}
			if err := setOptions(&k, options); err != nil {
				return present, err
			}
			changed, err := c.PutCatalog(ctx, k)
			if err == nil {
				a.warnOfCatalog(ctx, c, changed.Name)
			}
			return changed, err
		}, view.Catalog)
	})
	a.catalogFlags(cmd, &given, &options)
	return cmd
}

func (a *cli) warnOfCatalog(ctx context.Context, c *client.Client, name string) {
	for _, w := range flow.CatalogWarnings(ctx, c, name).Warnings {
		a.Note("warning: %s", w.Message)
		a.Note("next: %s", w.Next)
	}
}

func (a *cli) catalogFlags(cmd *cobra.Command, k *catalog.Catalog, options *[]string) {
	cmd.Flags().StringArrayVar(options, "option", nil, "KEY=VALUE, a storage option; may be repeated")
	bindCatalog(cmd.Flags(), k)
	a.complete(cmd, "refresher", "none", "http", "doris")
}

// bindCatalog makes flags that change a catalog.
func bindCatalog(f *pflag.FlagSet, k *catalog.Catalog) {
	r := &k.Refresher
	f.StringVar(&k.Root, "root", k.Root, "the folder or URI that contains the catalog's tables")
	f.StringVar(&k.Store, "store", k.Store, "a name for the store, which several catalogs may share; default: the endpoint option, else the URI's scheme")
	f.StringVar((*string)(&r.Kind), "refresher", string(r.Kind), "none, http or doris")
	f.StringVar(&r.URL, "refresh-url", r.URL, "the URL that the http refresher posts to")
	f.StringSliceVar(&r.Frontends, "refresh-frontend", r.Frontends, "host:port of a Doris frontend; may be repeated")
	f.StringVar(&r.User, "refresh-user", r.User, "the Doris user")
	f.StringVar(&r.PasswordRef, "refresh-password", r.PasswordRef, "reference to the Doris password, or to the token for http")
	f.StringVar(&r.CARef, "refresh-ca", r.CARef, "reference to the CA certificates to trust")
	f.BoolVar(&r.TLS, "refresh-tls", r.TLS, "use TLS with Doris")
	f.DurationVar((*time.Duration)(&r.Timeout), "refresh-timeout", time.Duration(r.Timeout), "time limit of one refresh; default: 30s")
}

// overlay changes a catalog as the flags that were given say, and leaves the rest.
func overlay(given *pflag.FlagSet, k *catalog.Catalog) error {
	var err error
	fields := pflag.NewFlagSet("", pflag.ContinueOnError)
	bindCatalog(fields, k)
	given.Visit(func(f *pflag.Flag) {
		field := fields.Lookup(f.Name)
		if field == nil || err != nil {
			return
		}
		from, isList := f.Value.(pflag.SliceValue)
		if to, ok := field.Value.(pflag.SliceValue); ok && isList {
			err = to.Replace(from.GetSlice())
		} else {
			err = field.Value.Set(f.Value.String())
		}
	})
	return err
}

// setOptions sets storage options, and removes those without a value.
func setOptions(k *catalog.Catalog, list []string) error {
	options, err := parseOptions(list)
	k.Change(options...)
	return err
}

// parseOptions reads those of --option. A value that is written as a reference is one.
func parseOptions(list []string) (options []catalog.Option, _ error) {
	pairs, err := parsePairs("--option", list)
	for key, value := range pairs {
		if strings.HasPrefix(value, "file:/") || strings.HasPrefix(value, "env:") {
			options = append(options, catalog.Option{Key: key, Ref: value})
		} else {
			options = append(options, catalog.Option{Key: key, Value: value})
		}
	}
	return options, err
}

func (a *cli) catalogListCmd() *cobra.Command {
	return a.staleRead(a.leaf(&cobra.Command{
		Use:     "list",
		Short:   "List catalogs",
		Example: `  lancemaster catalog list`,
	}, fetch(a, (*client.Client).Catalogs, view.Catalogs)))
}

func (a *cli) catalogShowCmd() *cobra.Command {
	return a.staleRead(a.leaf(&cobra.Command{
		Use:        "show NAME",
		SuggestFor: []string{"get", "describe", "inspect"},
		Short:      "Show a catalog: its options, its refresher, and how many jobs use it",
		Example:    `  lancemaster catalog show lake`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		return show(a, func(c *client.Client) (api.Catalog, error) { return c.Catalog(ctx, args[0]) }, view.Catalog)
	}))
}

func (a *cli) catalogTablesCmd() *cobra.Command {
	var limit int
	cmd := a.leaf(&cobra.Command{
		Use:     "tables NAME",
		Short:   "List all tables of a catalog, with or without a rule",
		Example: `  lancemaster catalog tables lake`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		return show(a, func(c *client.Client) (api.TableNames, error) { return c.CatalogTables(ctx, args[0], limit) }, func(out *output.Page, list api.TableNames) {
			for _, name := range list.Tables {
				out.Printf("%s/%s\n", args[0], name)
			}
			if list.Next != "" {
				out.Line("There are more: raise --limit.")
			}
			for _, s := range list.Skipped { // on standard error, so that a script reads only names
				a.Note("skipped %s: %s", s.Table, s.Reason)
			}
		})
	})
	cmd.Flags().IntVar(&limit, "limit", 1000, "how many tables to list, 1 to 10000")
	return cmd
}

func (a *cli) catalogRemoveCmd() *cobra.Command {
	return a.leaf(&cobra.Command{
		Use:        "remove NAME",
		SuggestFor: []string{"delete", "drop"},
		Short:      "Remove a catalog that no open job uses. Its tables stay as they are",
		Example:    `  lancemaster catalog remove lake`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		return show(a, func(c *client.Client) (api.Catalog, error) { return c.RemoveCatalog(ctx, args[0]) }, func(out *output.Page, k api.Catalog) {
			out.Printf("removed catalog %s\n", k.Name)
		})
	})
}
