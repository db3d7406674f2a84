package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api/smallfile"
	"github.com/lancemaster/lancemaster/internal/api/tlsconf"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

func (a *cli) tlsCmd() *cobra.Command {
	return a.group(&cobra.Command{
		Use:   "tls",
		Short: "Create a certificate authority and certificates for masters, workers and people",
		Long: `Create a certificate authority of your own, and certificates that it signs. No master is asked. If you
have a PKI, use that: docs/reference/security.md says what a certificate must have.`,
		Example: `  lancemaster tls ca --out pki
  lancemaster tls cert --ca pki --out m1 --name m1 --role master --node m1 --host 10.0.0.1,m1.example.com`,
	}, a.tlsCACmd(), a.tlsCertCmd())
}

const (
	caCertFile = "ca.crt"
	caKeyFile  = "ca.key"
	// maxPEM bounds a file that is read, in bytes.
	maxPEM = 1 << 20
	day    = 24 * time.Hour
)

// tlsFile is a file that was written, and where its path belongs.
type tlsFile struct {
	Path string `json:"path"`
	Goes string `json:"goes_to"`

	content []byte
	secret  bool
}

// issued is what the commands print. Keys are in files only.
type issued struct {
	Name     string       `json:"name"`
	NotAfter times.Millis `json:"not_after"`
	Files    []tlsFile    `json:"files"`
}

// tlsFlags are those that both commands have.
type tlsFlags struct {
	out, group string
	days       int
	force      bool
}

func (v *tlsFlags) add(cmd *cobra.Command, validity time.Duration) {
	f := cmd.Flags()
	f.StringVar(&v.out, "out", "", "directory to write to; made when it is not there (required)")
	f.IntVar(&v.days, "days", int(validity/day), "days until it expires; never later than its CA")
	f.BoolVar(&v.force, "force", false, "replace the files that are there; a key that is replaced is lost")
	f.StringVar(&v.group, "group", "", "group that may read the key, such as lancemaster, as which systemd runs a master")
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
		Long: `Create a certificate authority: ca.crt, which everybody is given, and ca.key, which signs
certificates. Whoever has ca.key can make themselves a certificate of any role. Keep it where no
master, worker or script runs.`,
		Example: `  lancemaster tls ca --out pki`,
	}, func(context.Context, *cobra.Command, []string) error {
		validity, err := v.validity()
		if err != nil {
			return err
		}
		if err := tlsconf.CheckName(name); err != nil {
			return exit.Usagef("--name: %v", err)
		}
		ca, err := tlsconf.NewCA(name, time.Now(), validity)
		if err != nil {
			return err
		}
		return a.keep(v, ca, []tlsFile{
			{Path: caKeyFile, Goes: "nowhere: it stays here, for tls cert --ca", content: ca.Key(), secret: true},
			{Path: caCertFile, Goes: "tls.ca_file of each master, --tls-ca of its callers", content: ca.Cert},
		})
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
		Long: `Make a key and a certificate for it, signed by the CA of tls ca, with a copy of the CA's certificate
beside them.

  --role read, notify, maintain, submit, operate, admin
                                        a user or a program; the history shows its --name
  --role worker                         a worker: --host is where masters reach it; it also needs a token
  --role backend                        a third-party backend; the certificate is the same as a worker's
  --role master                         a master: --node is its node_id, --host all names and addresses
                                        under which others reach it

A running master notices new files within 30s. A ca.crt that is there keeps its CAs, and with
--force is given this one too. A certificate cannot be revoked: give it a short lifetime.`,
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
		if err := a.tlsCert(caDir, v, r); err != nil || !strings.EqualFold(role, roleWorker) {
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
	f.StringVar(&r.Name, "name", "", "the holder's name, also of the files (required)")
	f.StringVar(&role, "role", "", "read, notify, maintain, submit, operate, admin, worker, backend or master (required)")
	f.StringSliceVar(&r.Hosts, "host", nil, "host names and IP addresses at which the holder is reached, separated by commas")
	f.StringVar(&r.Node, "node", "", "of a master: its node_id")
	required(cmd, "ca", "name", "role")
	a.complete(cmd, "role", "read", "notify", "maintain", "submit", "operate", "admin", roleWorker, "backend", "master")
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
		return "", exit.Usagef("--role %.64q is not read, notify, maintain, submit, operate, admin, worker, backend or master", name)
	}
	return role, nil
}

func (a *cli) tlsCert(caDir string, v tlsFlags, r tlsconf.Request) error {
	cert, _, err := smallfile.Read(filepath.Join(caDir, caCertFile), maxPEM)
	var key []byte
	if err == nil {
		key, _, err = smallfile.Read(filepath.Join(caDir, caKeyFile), maxPEM)
	}
	if err != nil {
		return exit.With(exit.Failed, "there is no CA in %s: %v", caDir, err).Next("make one", remedy.Lancemaster("tls", "ca", "--out", caDir)...)
	}
	pair, err := tlsconf.Issue(tlsconf.NewPair(cert, key), r, time.Now())
	if err != nil {
		return fmt.Errorf("cannot issue a certificate with the CA in %s: %w", caDir, err)
	}
	trust, err := trusted(filepath.Join(v.out, caCertFile), cert)
	if err != nil {
		return err
	}
	goes := []string{"--tls-key or LANCEMASTER_TLS_KEY", "--tls-cert or LANCEMASTER_TLS_CERT", "--tls-ca or LANCEMASTER_TLS_CA"}
	switch r.Role {
	case tlsconf.RoleMaster:
		goes = []string{"tls.key_file of " + r.Node, "tls.cert_file of " + r.Node, "tls.ca_file of " + r.Node}
	case tlsconf.RoleBackend:
		goes = []string{"--tls-key of the worker", "--tls-cert of the worker", "--tls-ca of the worker"}
	case tlsconf.RoleRead, tlsconf.RoleNotify, tlsconf.RoleMaintain, tlsconf.RoleSubmit, tlsconf.RoleOperate, tlsconf.RoleAdmin:
	}
	return a.keep(v, pair, []tlsFile{
		{Path: r.Name + ".key", Goes: goes[0], content: pair.Key(), secret: true}, {Path: r.Name + ".crt", Goes: goes[1], content: pair.Cert},
		{Path: caCertFile, Goes: goes[2], content: trust},
	})
}

// trusted returns the content of a CA file with one more CA; nil if it has that already. A file that cannot be loaded
// is refused: replacing it could drop CAs whose certificates are in use.
func trusted(path string, ca []byte) ([]byte, error) {
	there, _, err := smallfile.Read(path, maxPEM)
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && len(bytes.TrimSpace(there)) == 0:
		return ca, nil
	case err == nil:
		err = tlsconf.CheckCAs(there)
	}
	if err != nil {
		return nil, exit.With(exit.Failed, "nothing was written: the CAs in %s cannot be read: %v", path, err).
			Next("correct it, move it away, or name another directory with --out")
	}
	if bytes.Contains(there, bytes.TrimSpace(ca)) {
		return nil, nil
	}
	return slices.Concat(bytes.TrimRight(there, "\n"), []byte("\n"), ca), nil
}

// keep writes all files or, where one is there already and may not be replaced, none.
func (a *cli) keep(v tlsFlags, pair tlsconf.Pair, files []tlsFile) error {
	leaf, err := pair.Leaf()
	if err != nil {
		return err
	}
	mode, gid := fs.FileMode(0o600), -1
	if v.group != "" {
		group, err := user.LookupGroup(v.group)
		if err == nil {
			gid, err = strconv.Atoi(group.Gid)
		}
		if err != nil {
			return exit.Usagef("--group: %v", err)
		}
		mode = 0o640
	}
	for i := range files {
		files[i].Path = filepath.Join(v.out, files[i].Path)
		if _, err := os.Lstat(files[i].Path); err == nil && !v.force && files[i].content != nil {
			return local.Exists(files[i].Path)
		}
	}
	if err := makeDir(v.out, gid); err != nil {
		return fmt.Errorf("cannot make the directory: %w", err)
	}
	for _, f := range files {
		if f.content == nil {
			continue
		}
		wanted := fs.FileMode(0o644)
		if f.secret {
			wanted = mode
		}
		err := local.WriteFile(f.Path, wanted, v.force, func(w *os.File) error {
			_, err := w.Write(f.content)
			if f.secret && gid >= 0 {
				err = errors.Join(err, w.Chown(-1, gid))
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return a.Print(issued{leaf.Subject.CommonName, times.Millis(leaf.NotAfter.UnixMilli()), files}, func(out *output.Page) {
		t := out.Table("FILE", "GOES TO")
		for _, f := range files {
			t.Row(f.Path, f.Goes)
		}
		t.End()
		out.Printf("\n%s is valid until %s\n", leaf.Subject.CommonName, leaf.NotAfter.UTC().Format(time.DateOnly))
		if v.group == "" && strings.HasPrefix(files[0].Goes, "tls.key_file") {
			out.Line("only you can read the key; if another user runs the master, as with systemd: --group lancemaster --force")
		}
	})
}

// makeDir makes a directory that others than its owner, and a group if one is given, cannot read. One that is there stays as it is.
func makeDir(path string, gid int) error {
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	if err := os.MkdirAll(path, 0o700); err != nil || gid < 0 {
		return err
	}
	return errors.Join(os.Chown(path, -1, gid), os.Chmod(path, 0o750)) //nolint:gosec // the group is to read a key in it
}
