package cli

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api/tlsconf"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

func (a *cli) tlsCmd() *cobra.Command {
	return a.group(&cobra.Command{
		Use:   "tls",
		Short: "Create a certificate authority, and issue certificates",
		Long: `Create your own certificate authority, and issue certificates with it. No master is called. To use an existing PKI
instead, see docs/reference/security.md.`,
		Example: `  lancemaster tls ca --out pki
  lancemaster tls cert --ca pki --out m1 --name m1 --role master --node m1 --host 10.0.0.1,m1.example.com`,
	}, a.tlsCACmd(), a.tlsCertCmd())
}

const day = 24 * time.Hour

// tlsFlags are those that both commands have.
type tlsFlags struct {
	flow.CertFolder
	days int
}

func (v *tlsFlags) add(cmd *cobra.Command, validity time.Duration) {
	f := cmd.Flags()
	f.StringVar(&v.Dir, "out", "", "directory to write to, which is created if needed (required)")
	f.IntVar(&v.days, "days", int(validity/day), "days until it expires; never later than its CA")
	f.BoolVar(&v.Force, "force", false, "replace existing files; the old key is lost")
	f.StringVar(&v.Group, "group", "", "a group that may read the key, such as lancemaster for the systemd unit")
	required(cmd, "out")
}

func required(cmd *cobra.Command, flags ...string) {
	for _, name := range flags {
		if err := cmd.MarkFlagRequired(name); err != nil {
			panic(err) // the flag is not there: a mistake in this package that any run shows
		}
	}
}

func (v *tlsFlags) validity() (time.Duration, error) {
	if most := int(tlsconf.MaxValidity / day); v.days < 1 || v.days > most {
		return 0, exit.Usagef("--days %d is not from 1 to %d", v.days, most)
	}
	return time.Duration(v.days) * day, nil
}

func (a *cli) tlsCACmd() *cobra.Command {
	var v tlsFlags
	var name string
	cmd := a.leaf(&cobra.Command{
		Use:   "ca",
		Short: "Create a certificate authority",
		Long: `Create a certificate authority. Give ca.crt to everybody. Whoever has ca.key can issue a certificate for any role,
so keep that file away from masters, workers and scripts.`,
		Example: `  lancemaster tls ca --out pki`,
	}, func(context.Context, *cobra.Command, []string) error {
		validity, err := v.validity()
		if err != nil {
			return err
		}
		if err := tlsconf.CheckName(name); err != nil {
			return exit.Usagef("--name: %v", err)
		}
		issued, err := v.MakeCA(name, validity)
		if err != nil {
			return err
		}
		return a.Print(issued, func(out *output.Page) { view.Issued(out, issued) })
	})
	v.add(cmd, tlsconf.CAValidity)
	cmd.Flags().StringVar(&name, "name", "lancemaster-ca", "the authority's name")
	return cmd
}

func (a *cli) tlsCertCmd() *cobra.Command {
	var v tlsFlags
	var caDir, role string
	var r tlsconf.Request
	cmd := a.leaf(&cobra.Command{
		Use:   "cert",
		Short: "Issue a certificate for a master, a worker or a user",
		Long: `Create a key and a certificate, and put a copy of ca.crt beside them.

  --role master     --node is the master's node_id, and --host has all its names and addresses
  --role worker     --host is where masters reach the worker, which also needs a token
  --role backend    the same certificate as a worker's, for a third-party backend
  any other role    for a user or a program, whose --name appears in the history

A running master loads new files within 30 seconds. An existing ca.crt keeps its CAs, and --force adds this CA to
them. A certificate cannot be revoked, so give it a short lifetime.`,
		Example: `  lancemaster tls cert --ca pki --out m1 --name m1 --role master --node m1 --host 10.0.0.1,m1.example.com
  lancemaster tls cert --ca pki --out w1 --name w1 --role worker --host 10.0.0.9
  lancemaster tls cert --ca pki --out ada --name ada --role operate --days 90`,
	}, func(_ context.Context, cmd *cobra.Command, _ []string) (err error) {
		if err := filled(cmd, "host", "node", "group"); err != nil {
			return err
		}
		if r.Role, err = certRole(role); err != nil {
			return err
		}
		if r.Validity, err = v.validity(); err != nil {
			return err
		}
		if strings.EqualFold(r.Name, "ca") {
			return exit.Usagef("--name ca would take the names of the CA's files; choose another")
		}
		if err := r.Check(); err != nil {
			return exit.Usagef("%v", err)
		}
		issued, err := v.MakeCert(caDir, r)
		if err != nil {
			return err
		}
		if err := a.Print(issued, func(out *output.Page) { view.Issued(out, issued) }); err != nil || !strings.EqualFold(role, roleWorker) {
			return err
		}
		if len(r.Hosts) == 0 {
			a.Note("warning: without --host, masters cannot reach this worker over TLS; add it, with --force")
		}
		a.Note("next: the worker registers with a token: %v", remedy.Lancemaster("token", "create", r.Name, "--role", "worker"))
		return nil
	})
	v.add(cmd, tlsconf.CertValidity)
	f := cmd.Flags()
	f.StringVar(&caDir, "ca", "", "directory with the CA's ca.crt and ca.key (required)")
	f.StringVar(&r.Name, "name", "", "the name of the certificate and of its files (required)")
	f.StringVar(&role, "role", "", "read, notify, maintain, submit, operate, admin, backup, worker, backend or master (required)")
	f.StringSliceVar(&r.Hosts, "host", nil, "host names and IP addresses at which the holder is reached, separated by commas")
	f.StringVar(&r.Node, "node", "", "of a master: its node_id")
	required(cmd, "ca", "name", "role")
	a.complete(cmd, "role", "read", "notify", "maintain", "submit", "operate", "admin", "backup", roleWorker, "backend", "master")
	return cmd
}

// roleWorker is another name for the role backend, which is the one that masters of all releases know.
const roleWorker = "worker"

func certRole(name string) (tlsconf.Role, error) {
	if name = strings.ToLower(name); name == roleWorker {
		return tlsconf.RoleBackend, nil
	}
	role, err := tlsconf.ParseRole(name)
	if err != nil {
		return "", exit.Usagef("--role %.64q is not read, notify, maintain, submit, operate, admin, backup, worker, backend or master", name)
	}
	return role, nil
}
