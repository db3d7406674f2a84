package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/tlsconf"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// maxTokenFile bounds a file with a token, and maxCAFile one with certificates.
const (
	maxTokenFile = 4 << 10
	maxCAFile    = 1 << 20
)

// access is how a caller shows who it is, and knows whom it talks to.
type access struct {
	tokenFile, ca, cert, key, serverName, clientName string

	flags  *pflag.FlagSet
	getenv func(name, otherwise string) string
}

func (a *cli) accessFlags(f *pflag.FlagSet) {
	a.access.flags = f
	a.access.getenv = a.Getenv
	f.StringVar(&a.access.tokenFile, "token-file", a.Getenv("LANCEMASTER_TOKEN_FILE", ""), "file with your access token; also LANCEMASTER_TOKEN_FILE, or the token itself in LANCEMASTER_TOKEN")
	f.StringVar(&a.access.ca, "tls-ca", a.Getenv("LANCEMASTER_TLS_CA", ""), "use TLS, and trust the CAs in this PEM file; also LANCEMASTER_TLS_CA")
	f.StringVar(&a.access.cert, "tls-cert", a.Getenv("LANCEMASTER_TLS_CERT", ""), "use TLS, with your certificate from this PEM file; also LANCEMASTER_TLS_CERT")
	f.StringVar(&a.access.key, "tls-key", a.Getenv("LANCEMASTER_TLS_KEY", ""), "PEM file of your certificate's key; also LANCEMASTER_TLS_KEY")
	f.StringVar(&a.access.serverName, "tls-server-name", a.Getenv("LANCEMASTER_TLS_SERVER_NAME", ""), "the name to expect in a master's certificate, instead of its host; also LANCEMASTER_TLS_SERVER_NAME")
	f.StringVar(&a.access.clientName, "client-name", a.Getenv("LANCEMASTER_CLIENT_NAME", ""), "your name in the history, if you have no token or certificate; also LANCEMASTER_CLIENT_NAME")
}

// source names where the value of a flag came from: the flag, or the variable that gives its default.
func (x access) source(flag string) string {
	variable := "LANCEMASTER_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
	if x.flags == nil || x.flags.Changed(flag) || x.getenv(variable, "") == "" {
		return "--" + flag
	}
	return variable
}

// namesMaster reports whether --addr was given, itself or by its variable.
func (x access) namesMaster() bool {
	return x.flags == nil || x.flags.Changed("addr") || x.source("addr") != "--addr"
}

// token returns the caller's token: of the file that a flag names, else of the environment. Nothing that is said of a token
// shows it.
func (a *cli) token() (string, error) {
	x := a.access
	token, source := x.getenv("LANCEMASTER_TOKEN", ""), "LANCEMASTER_TOKEN"
	switch {
	case x.tokenFile != "" && token != "" && !x.flags.Changed("token-file"):
		return "", exit.Usagef("LANCEMASTER_TOKEN and LANCEMASTER_TOKEN_FILE are both set; unset one")
	case x.tokenFile != "":
		source = x.source("token-file") + ": " + x.tokenFile
		b, err := local.ReadFile(x.source("token-file"), x.tokenFile, maxTokenFile)
		if err != nil {
			return "", err
		}
		token = strings.TrimSpace(string(b))
		if token == "" {
			return "", exit.Usagef("%s is empty; put a token into it, as lancemaster token create prints it", source)
		}
		if info, err := os.Stat(x.tokenFile); err == nil && info.Mode().IsRegular() && info.Mode().Perm()&0o044 != 0 && tlsconf.OpenToOthers(x.tokenFile) {
			a.Note("warning: others can read your access token; next: %v", remedy.Command{"chmod", "600", x.tokenFile})
		}
	}
	if !oneWord(token) {
		return "", exit.Usagef("%s is not one word; put a token there and nothing else", source)
	}
	return token, nil
}

func oneWord(token string) bool {
	return !strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' })
}

// tls makes the configuration of connections, nil for plain TCP.
func (x access) tls() (*tls.Config, error) {
	if x.ca == "" && x.cert == "" && x.key == "" && !client.WantsTLS(x.flags.Lookup("addr").Value.String()) {
		return nil, nil //nolint:nilnil // nil is what the client wants for plain TCP
	}
	return x.secure()
}

// secure makes the configuration of connections that speak TLS in any case.
func (x access) secure() (*tls.Config, error) {
	if (x.cert == "") != (x.key == "") {
		return nil, exit.Usagef("%s and %s go together: a certificate is of no use without its key", x.source("tls-cert"), x.source("tls-key"))
	}
	cfg := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: x.serverName}
	if x.ca != "" {
		pem, err := local.ReadFile(x.source("tls-ca"), x.ca, maxCAFile)
		if err != nil {
			return nil, err
		}
		cfg.RootCAs = x509.NewCertPool()
		if !cfg.RootCAs.AppendCertsFromPEM(pem) {
			return nil, exit.Usagef("%s: %s holds no certificate; give a PEM file of the CA's certificate, such as lancemaster tls ca makes", x.source("tls-ca"), x.ca)
		}
	}
	if x.cert != "" {
		pair, err := tls.LoadX509KeyPair(x.cert, x.key)
		if err != nil {
			return nil, exit.Usagef("%s and %s: %v", x.source("tls-cert"), x.source("tls-key"), err)
		}
		cfg.Certificates = []tls.Certificate{pair}
	}
	return cfg, nil
}

// connect makes a client for the addresses given; the caller closes it.
func (a *cli) connect() (*client.Client, error) {
	cfg, err := a.connection()
	if err != nil {
		return nil, err
	}
	return client.New(cfg)
}

// connection reads the addresses and credentials given.
func (a *cli) connection() (client.Config, error) {
	addresses, err := client.ParseAddresses(a.addr)
	if err != nil {
		return client.Config{}, exit.Usagef("%s: %v", a.access.source("addr"), err)
	}
	cfg := a.clientConfig(addresses...)
	if cfg.Token, err = a.token(); err != nil {
		return client.Config{}, err
	}
	if cfg.TLS, err = a.access.tls(); err != nil {
		return client.Config{}, err
	}
	if cfg.TLS == nil && !a.trusted && !a.access.namesMaster() {
		cfg.Dial = local.DialUnnamed
	}
	return cfg, nil
}

func (a *cli) clientConfig(addresses ...string) client.Config {
	return client.Config{Addresses: addresses, Stale: a.stale, TrustedNetwork: a.trusted, Alias: a.access.clientName}
}

// show calls a master and prints its answer.
func show[T any](a *cli, call func(*client.Client) (T, error), render func(*output.Page, T)) error {
	return a.withClient(func(c *client.Client) error {
		answer, err := call(c)
		if err != nil {
			return err
		}
		return a.Print(answer, func(out *output.Page) { render(out, answer) })
	})
}

// withClient runs f with a client.
func (a *cli) withClient(f func(*client.Client) error) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	return f(c)
}

// online is an action that has a client.
func (a *cli) online(run func(ctx context.Context, c *client.Client, args []string) error) action {
	return func(ctx context.Context, _ *cobra.Command, args []string) error {
		return a.withClient(func(c *client.Client) error { return run(ctx, c, args) })
	}
}

// fetch is an action that makes one call without arguments, and prints its answer.
func fetch[T any](a *cli, call func(*client.Client, context.Context) (T, error), render func(*output.Page, T)) action {
	return func(ctx context.Context, _ *cobra.Command, _ []string) error {
		return show(a, func(c *client.Client) (T, error) { return call(c, ctx) }, render)
	}
}

// onJob is an action whose first argument is a job.
func onJob(run func(ctx context.Context, cmd *cobra.Command, id job.ID, rest []string) error) action {
	return func(ctx context.Context, cmd *cobra.Command, args []string) error {
		id, err := parseID[job.ID]("job", args[0])
		if err != nil {
			return err
		}
		return run(ctx, cmd, id, args[1:])
	}
}
