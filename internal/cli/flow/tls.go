package flow

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/tlsconf"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/smallfile"
)

const (
	caCertFile = "ca.crt"
	caKeyFile  = "ca.key"
	maxPEM     = 1 << 20 // bytes
)

// CertFolder is where certificates and keys are written.
type CertFolder struct {
	Dir, Group string
	Force      bool
}

// CertFile is a file that was written, and where its path belongs.
type CertFile struct {
	Path string `json:"path"`
	Goes string `json:"goes_to"`

	content []byte
	secret  bool
}

// Issued is a new certificate. Keys are in files only.
type Issued struct {
	Name     string       `json:"name"`
	NotAfter times.Millis `json:"not_after"`
	Files    []CertFile   `json:"files"`
	Private  bool         `json:"-"` // it is a master's, and only its owner can read the key
}

// MakeCA writes a new certificate authority.
func (v CertFolder) MakeCA(name string, validity time.Duration) (*Issued, error) {
	ca, err := tlsconf.NewCA(name, time.Now(), validity)
	if err != nil {
		return nil, err
	}
	return v.write(ca, []CertFile{
		{Path: caKeyFile, Goes: "nowhere: it stays here, for tls cert --ca", content: ca.Key(), secret: true},
		{Path: caCertFile, Goes: "tls.ca_file of each master, --tls-ca of its callers", content: ca.Cert},
	})
}

// MakeCert writes a certificate of the authority in caDir.
func (v CertFolder) MakeCert(caDir string, r tlsconf.Request) (*Issued, error) {
	cert, _, certErr := smallfile.Read(filepath.Join(caDir, caCertFile), maxPEM)
	key, _, keyErr := smallfile.Read(filepath.Join(caDir, caKeyFile), maxPEM)
	if err := cmp.Or(certErr, keyErr); err != nil {
		return nil, exit.With(exit.Failed, "there is no CA in %s: %v", caDir, err).Next("make one", remedy.Lancemaster("tls", "ca", "--out", caDir)...)
	}
	pair, err := tlsconf.Issue(tlsconf.NewPair(cert, key), r, time.Now())
	if err != nil {
		return nil, fmt.Errorf("cannot issue a certificate with the CA in %s: %w", caDir, err)
	}
	trust, err := trusted(filepath.Join(v.Dir, caCertFile), cert)
	if err != nil {
		return nil, err
	}
	goes := []string{"--tls-key or LANCEMASTER_TLS_KEY", "--tls-cert or LANCEMASTER_TLS_CERT", "--tls-ca or LANCEMASTER_TLS_CA"}
	switch r.Role {
	case tlsconf.RoleMaster:
		goes = []string{"tls.key_file of " + r.Node, "tls.cert_file of " + r.Node, "tls.ca_file of " + r.Node}
	case tlsconf.RoleBackend:
		goes = []string{"--tls-key of the worker", "--tls-cert of the worker", "--tls-ca of the worker"}
	default:
	}
	issued, err := v.write(pair, []CertFile{
		{Path: r.Name + ".key", Goes: goes[0], content: pair.Key(), secret: true}, {Path: r.Name + ".crt", Goes: goes[1], content: pair.Cert},
		{Path: caCertFile, Goes: goes[2], content: trust},
	})
	if err == nil {
		issued.Private = v.Group == "" && r.Role == tlsconf.RoleMaster
	}
	return issued, err
}

// write writes all files or, where one is there already and may not be replaced, none.
func (v CertFolder) write(pair tlsconf.Pair, files []CertFile) (*Issued, error) {
	leaf, err := pair.Leaf()
	if err != nil {
		return nil, err
	}
	mode, gid := fs.FileMode(0o600), -1
	if v.Group != "" {
		group, err := user.LookupGroup(v.Group)
		if err == nil {
			gid, err = strconv.Atoi(group.Gid)
		}
		if err != nil {
			return nil, exit.Usagef("--group: %v", err)
		}
		mode = 0o640
	}
	for i := range files {
		files[i].Path = filepath.Join(v.Dir, files[i].Path)
		if _, err := os.Lstat(files[i].Path); err == nil && !v.Force && files[i].content != nil {
			return nil, local.Exists(files[i].Path)
		}
	}
	if err := makeDir(v.Dir, gid); err != nil {
		return nil, fmt.Errorf("cannot make the directory: %w", err)
	}
	for _, f := range files {
		if f.content == nil {
			continue
		}
		wanted := fs.FileMode(0o644)
		if f.secret {
			wanted = mode
		}
		err := local.WriteFile(f.Path, wanted, v.Force, func(w *os.File) error {
			_, err := w.Write(f.content)
			if f.secret && gid >= 0 {
				err = errors.Join(err, w.Chown(-1, gid))
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return &Issued{Name: leaf.Subject.CommonName, NotAfter: times.MillisOf(leaf.NotAfter), Files: files}, nil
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
