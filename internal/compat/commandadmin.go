package compat

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/settings"
)

// runOldCatalog turns --secret-option and --unset-option into --option.
func runOldCatalog(ctx context.Context, l *Line, today func([]string) error) error {
	options := l.list("secret-option")
	for _, option := range options {
		// Nothing of it is repeated: it may be the secret itself.
		if _, ref, _ := strings.Cut(option, "="); !strings.HasPrefix(ref, "file:/") && !strings.HasPrefix(ref, "env:") {
			return l.program.Usagef("--secret-option is not KEY=file:/absolute/path or KEY=env:NAME")
		}
	}
	if l.given("unset-option") {
		err := l.withClient(func(c *client.Client) error {
			k, err := c.Catalog(ctx, l.args[0])
			for _, key := range slices.Compact(slices.Sorted(slices.Values(l.list("unset-option")))) {
				if err == nil && !slices.ContainsFunc(k.Options, func(o catalog.Option) bool { return o.Key == key }) {
					err = l.program.Usagef("catalog %s has no option %q", k.Name, key)
				}
				options = append(options, key+"=")
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	for _, option := range options {
		if err := l.flags().Set("option", option); err != nil {
			return err
		}
	}
	return today(l.args)
}

// runOldSetting takes an unknown name for a failure, which today is wrong usage.
func runOldSetting(_ context.Context, l *Line, today func([]string) error) error {
	if l.old && !slices.ContainsFunc(settings.Defaults(), func(s settings.Value) bool { return s.Name == l.args[0] }) {
		return &api.Problem{Code: refuse.CodeNotFound, Detail: fmt.Sprintf("there is no setting %q", l.args[0]), Step: remedy.Run("list them with", remedy.Lancemaster("settings", "list"))}
	}
	return today(l.args)
}

// runOldDoctor bounds the doctor by --timeout. --http named the pages of metrics that it read; today each master reports
// the same faults by itself.
func runOldDoctor(ctx context.Context, l *Line, today func([]string) error) error {
	if !l.old {
		return today(l.args)
	}
	if l.duration("timeout") <= 0 {
		return l.program.Usagef("--timeout %s is not positive", l.duration("timeout"))
	}
	for _, address := range l.list("http") {
		if _, _, err := net.SplitHostPort(address); err != nil {
			return l.program.Usagef("--http %q is not host:port", address)
		}
	}
	if err := l.filled("http"); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, l.duration("timeout"))
	defer cancel()
	l.cmd.SetContext(ctx)
	return today(l.args)
}

// oldProbe is the answer of health --http.
type oldProbe struct {
	Address string `json:"address"`
	Ready   bool   `json:"ready"`
	Reason  string `json:"reason,omitempty"`
}

const (
	oldProbeTime  = 5 * time.Second
	oldProbeBytes = 4096
)

// runOldHealth asks the probe that --http names.
func runOldHealth(ctx context.Context, l *Line, today func([]string) error) error {
	if !l.given("http") {
		if l.on("standby-ok") {
			return l.program.Usagef("--standby-ok goes with --http")
		}
		return today(l.args)
	}
	if err := cmp.Or(l.exclusive("http", "addr"), l.exclusive("live", "standby-ok")); err != nil {
		return err
	}
	path, state := "/readyz", "ready"
	if l.on("live") {
		path, state = "/livez", "alive"
	} else if l.on("standby-ok") {
		path, state = "/readyz?standbyok", "ready or standing by"
	}
	answer, err := l.probe(ctx, path)
	if err != nil {
		return err
	}
	l.known = oldCommand{} // its answer is no table of masters
	if answer.Ready {
		return l.program.Print(answer, fmt.Sprintf("%s is %s", answer.Address, state))
	}
	return cmp.Or(l.program.Print(answer, fmt.Sprintf("%s is not %s: %s", answer.Address, state, answer.Reason)), l.program.Exit(exitFailed, "", ""))
}

func (l *Line) probe(ctx context.Context, path string) (oldProbe, error) {
	ctx, cancel := context.WithTimeout(ctx, oldProbeTime)
	defer cancel()
	scheme, address, hasScheme := strings.Cut(l.text("http"), "://")
	if !hasScheme {
		scheme, address = "http", scheme
	}
	address = strings.TrimSuffix(address, "/")
	if _, _, err := net.SplitHostPort(address); err != nil || scheme != "http" && scheme != "https" || strings.Contains(address, "@") {
		return oldProbe{}, l.program.Usagef("--http is not host:port, nor https://host:port")
	}
	var secure *tls.Config
	if scheme == "https" {
		var err error
		if secure, err = l.program.TLS(); err != nil {
			return oldProbe{}, err
		}
	} else if !hasScheme && client.OwnMachine(address) {
		// TLS first, since plain HTTP would count as a failed handshake where it is spoken.
		unchecked := &tls.Config{InsecureSkipVerify: true} //nolint:gosec // nobody else answers at a loopback address, and no secret is sent
		if answer, err := askProbe(ctx, "https", address, path, unchecked); err == nil {
			return answer, nil
		}
	}
	return askProbe(ctx, scheme, address, path, secure)
}

func askProbe(ctx context.Context, scheme, address, path string, secure *tls.Config) (oldProbe, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://"+address+path, http.NoBody)
	if err != nil {
		return oldProbe{}, err
	}
	response, err := (&http.Transport{DisableKeepAlives: true, TLSClientConfig: secure}).RoundTrip(request)
	if err != nil {
		return oldProbe{}, &api.Problem{
			Code: refuse.CodeUnavailable, Detail: fmt.Sprintf("%s does not answer: %v", address, err),
			Step: remedy.Do("check that the master runs, that this is its http.listen, and whether it speaks TLS"),
		}
	}
	defer response.Body.Close()
	answer := oldProbe{Address: address, Ready: response.StatusCode == http.StatusOK}
	if !answer.Ready {
		body, _ := io.ReadAll(io.LimitReader(response.Body, oldProbeBytes)) // what arrived of the text is enough
		answer.Reason = response.Status + ": " + strings.Join(strings.Fields(string(body)), " ")
	}
	return answer, nil
}
