package rest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
)

// Login says how a client signs in.
type Login struct {
	Headers map[string]string
	OAuth   OAuth // zero: none
}

// OAuth has the client credentials of OAuth 2.
type OAuth struct {
	ID, Secret string
	Scope      string // several are separated by spaces
	URL        string // empty: the namespace issues the tokens
}

// token is the one that was last issued.
type token struct {
	turn    chan struct{} // a lock that can be waited for within a context
	of      OAuth
	bearer  string
	renewAt time.Time // zero: when it is refused
}

// headers returns those of a request. refused is the Authorization of one that got a 401, or nothing.
func (c *Client) headers(ctx context.Context, refused string) (_ http.Header, usesOAuth bool, _ error) {
	login, err := c.login(ctx)
	if err != nil {
		return nil, false, err
	}
	headers := http.Header{"Accept": {"application/json"}, "Content-Type": {"application/json"}}
	for name, value := range login.Headers {
		if !httpguts.ValidHeaderFieldValue(value) {
			return nil, false, c.failure("cannot be sent the header "+name+", whose value has a line break or a control character",
				"correct the file or the variable that its reference names")
		}
		headers.Set(name, value)
	}
	if login.OAuth == (OAuth{}) {
		return headers, false, nil
	}
	bearer, err := c.bearer(ctx, login.OAuth, refused)
	headers.Set("Authorization", bearer)
	return headers, true, err
}

// bearer returns the Authorization header. All requests share a token for nine tenths of its life.
func (c *Client) bearer(ctx context.Context, client OAuth, refused string) (string, error) {
	t := &c.token
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
	case <-ctx.Done():
		return "", c.unreachable(ctx.Err())
	}
	if t.of == client && t.bearer != refused && (t.renewAt.IsZero() || time.Now().Before(t.renewAt)) {
		return t.bearer, nil
	}
	issued, err := c.issue(ctx, client)
	if err != nil {
		return "", err
	}
	t.of = client
	t.bearer = "Bearer " + issued.AccessToken
	t.renewAt = issued.Expiry
	if !issued.Expiry.IsZero() {
		t.renewAt = issued.Expiry.Add(-time.Until(issued.Expiry) / 10)
	}
	return t.bearer, nil
}

func (c *Client) issue(ctx context.Context, client OAuth) (*oauth2.Token, error) {
	config := clientcredentials.Config{ClientID: client.ID, ClientSecret: client.Secret, Scopes: strings.Fields(client.Scope), TokenURL: client.URL}
	if client.URL == "" {
		config.TokenURL = c.address + "/oauth/token"
	}
	withoutRedirects := &http.Client{Transport: c.transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	issued, err := config.Token(context.WithValue(ctx, oauth2.HTTPClient, withoutRedirects))
	if err == nil && httpguts.ValidHeaderFieldValue(issued.AccessToken) {
		return issued, nil
	}
	return nil, c.notIssued(config.TokenURL, err)
}

// notIssued does not quote the library's error, which quotes the answer.
func (c *Client) notIssued(issuer string, cause error) error {
	const checkIssuer = "give the URL that issues tokens as --option " + catalog.OptionOAuthURI + "=URL"
	prefix := "needs a token, and " + issuer + " "
	refusal, answered := errors.AsType[*oauth2.RetrieveError](cause)
	if !answered {
		if !isTransportError(cause) {
			return c.failure(prefix+"does not answer with one", checkIssuer)
		}
		return c.noAnswer(prefix, cause)
	}
	status := refusal.Response.StatusCode
	answer := fmt.Sprintf("%d %s", status, http.StatusText(status))
	if refusal.ErrorCode != "" && status < http.StatusInternalServerError && !busy(status) || denies(status) {
		err := c.failure(prefix+"denies access: "+answer, "check the options "+catalog.OptionOAuthClient+", "+catalog.OptionOAuthSecret+" and "+catalog.OptionOAuthScope)
		err.Denied = true
		return err
	}
	err := c.failure(prefix+"answers "+answer, checkIssuer)
	err.Down = passes(status)
	return err
}
