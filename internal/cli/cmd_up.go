package cli

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

func (a *cli) upCmd() *cobra.Command {
	var flags localFlags
	var u local.Up
	cmd := a.leaf(&cobra.Command{
		Use:        "up [DIR|URI]",
		SuggestFor: []string{"dev"},
		Short:      "Keep running, maintain the tables, and serve a web UI",
		Long: `Run a master and a worker on this machine, until Ctrl-C. DIR is the folder with your tables, by default the current
folder. DIR/items.lance is then called local/items. Tables are maintained only if they have a rule, from
"lancemaster learn", "keep" or "run". Only you and root can call the master; other users need a token.

For a URI such as s3://lake/db, the credentials and the endpoint come from the environment, such as AWS_PROFILE and
AWS_ENDPOINT_URL.

The worker needs Python 3.10 or newer. If that Python has no suitable pylance, a private copy is installed into your
cache folder. Your own packages stay as they are.

The journal is in DIR/.lancemaster, or for a URI or a synced folder in ~/.local/state/lancemaster. The next start
resumes from the journal, even if DIR was moved or copied.

Exit status: 0 stopped on request, 1 failed or could not start, 2 wrong usage.`,
		Example: `  lancemaster up
  lancemaster up ~/tables
  lancemaster up s3://lake/db`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		if err := callsNobody(cmd); err != nil {
			return err
		}
		var err error
		if u.Tables, err = a.ParseFolder(append(args, ".")[0]); err != nil {
			return err
		}
		if u.Tables.IsTable() {
			return exit.Usagef("%s is a table; name the folder that it is in", u.Tables)
		}
		if path, isSocket := strings.CutPrefix(u.Listen, "unix:"); isSocket {
			if path, err = filepath.Abs(a.ExpandHome(path)); err != nil {
				return err
			}
			u.Listen = "unix:" + path
		}
		if u.Options, err = a.localOptions(&flags); err != nil {
			return err
		}
		if err := u.CheckFor(u.Tables); err != nil {
			return err
		}
		u.Ready = func(address, data string) error { return a.ready(ctx, address, u.Tables, data) }
		return a.Serve(ctx, u)
	})
	a.addLocalFlags(cmd, &flags)
	f := cmd.Flags()
	f.StringVar(&u.Listen, "listen", local.DefaultAddress, "host:port or unix:PATH of the API, which the other commands call")
	f.BoolVar(&u.Stub, "stub", false, "run a stub in place of the worker: it builds nothing, and every job ends NOT_COMMITTED")
	cmd.MarkFlagsMutuallyExclusive("python", "stub")
	return cmd
}

// ready says where the master is. If it cannot read its store it goes on, so that the catalog can be given options.
func (a *cli) ready(ctx context.Context, address string, tables local.Folder, data string) error {
	at := struct {
		Address     string `json:"address"`
		Tables      string `json:"tables"`
		Data        string `json:"data"`
		remedy.Step        // the command that starts maintenance, if no rule does it
	}{Address: address, Tables: tables.String(), Data: data}
	maintained := someMaintained
	if c, err := client.New(client.Config{Addresses: []string{address}}); err == nil {
		defer c.Close()
		if !tables.OnDisk() {
			if err := local.CheckStore(ctx, c, "local"); err != nil {
				a.Report(err)
			}
		}
		if all, err := c.Rules(ctx); err == nil {
			maintained = maintenanceUnder(all.Rules)
		}
	}
	if maintained == noneMaintained {
		command := remedy.Lancemaster("keep", "local/**")
		if address != local.DefaultAddress {
			command = command.With("--addr", address)
		}
		at.Step = remedy.Run("", command)
	}
	return a.Print(at, func(out *output.Page) {
		out.Printf("Ready: the tables in %s are served under the names local/TABLE.\n\n", at.Tables)
		if at.Next != "" {
			out.Printf("%s To start, run this in another terminal:\n\n  %s\n\n", maintained, at.Step)
			out.Printf("New rows are then indexed. Add --keep-versions 7d to compact, too, and to delete older versions.\n")
			out.Printf("Or start your application under lancemaster learn --yes, which also finds the indexes that it needs. Also try:\n\n")
		} else {
			out.Printf("%s Try, in another terminal:\n\n", maintained)
		}
		if at.Address != local.DefaultAddress {
			out.Printf("  export LANCEMASTER_ADDR=%s\n", safetext.Quoted(at.Address))
		}
		out.Printf("  lancemaster table list\n  lancemaster index create local/TABLE COLUMN --wait\n  lancemaster status\n\n")
		if !strings.HasPrefix(at.Address, "unix:") {
			out.Printf("In a browser:  http://%s/\nIn LanceDB:    lancedb.connect(\"db://local\", api_key=\"any\", host_override=\"http://%s\")\n\n", at.Address, at.Address)
		}
		out.Printf("Ctrl-C stops it.\n")
	})
}

// What up says of its tables. someMaintained is true of any rules, so it also stands for those that could not be read.
const (
	noneMaintained = "Nothing is maintained yet, as they have no rule."
	someMaintained = "Only those that a rule matches are maintained; table list --state no-rule shows the others."
	allMaintained  = "They are maintained as their rules say."
)

// maintenanceUnder says which tables of the catalog local are maintained.
func maintenanceUnder(rules []rule.Rule) string {
	switch {
	case slices.ContainsFunc(rules, func(r rule.Rule) bool { return r.Tables == "local/**" }):
		return allMaintained
	case slices.ContainsFunc(rules, func(r rule.Rule) bool { return strings.HasPrefix(r.Tables, "local/") }):
		return someMaintained
	}
	return noneMaintained
}
