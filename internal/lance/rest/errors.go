package rest

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// Next steps.
const (
	checkServer  = "see the log of the REST catalog"
	checkAddress = "check the REST catalog's URL (the option " + catalog.OptionREST + "), which ends before /v1"
	checkListed  = "let the key describe that table, or deregister it; until then it may be any table, with managed versions"
	checkKey     = "check the key and its permissions; it is given as --option " + catalog.OptionRESTHeader + "NAME=env:VARIABLE or =file:PATH"
)

// The protocol's error codes that a reader meets.
const (
	codeUnsupported       = 0
	codeNamespaceNotFound = 1
	codeTableNotFound     = 4
)

var (
	errNotFound    = errors.New("it does not exist")
	errUnsupported = errors.New("it is not supported")
	errInvalid     = errors.New("the request is not valid there")
	errForeign     = errors.New("it is no Lance table")
)

func busy(status int) bool {
	return status == http.StatusTooManyRequests || status >= http.StatusBadGateway && status <= http.StatusGatewayTimeout
}

// passes reports whether a status is that of an outage. Servers answer 500 while their own database or token service is away.
func passes(status int) bool { return busy(status) || status == http.StatusInternalServerError }

func denies(status int) bool {
	return status == http.StatusUnauthorized || status == http.StatusForbidden
}

// isTransportError reports whether a request got no answer.
func isTransportError(err error) bool {
	_, is := errors.AsType[*url.Error](err)
	return is
}

func (c *Client) failure(what, next string) *lance.Error {
	return &lance.Error{Code: lance.Unreadable, OfCatalog: true, Reason: "the REST catalog at " + c.address + " " + what, Step: remedy.Do(next)}
}

func (c *Client) malformed(r request) error {
	return c.failure("does not answer like a Lance namespace for "+r.String(), checkAddress)
}

func (c *Client) unreachable(cause error) error { return c.noAnswer("", cause) }

// noAnswer explains the error of a connection. prefix names the server, if that is not the namespace.
func (c *Client) noAnswer(prefix string, cause error) error {
	if untrusted, is := errors.AsType[*tls.CertificateVerificationError](cause); is {
		return c.failure(prefix+"is not trusted: "+untrusted.Err.Error(), "add its CA to the masters' trust store, or name it in their SSL_CERT_FILE")
	}
	what := "closed the connection, or speaks another protocol" // net/http would quote what it has received
	if network, is := errors.AsType[*net.OpError](cause); is {
		what = "cannot be reached: " + network.Err.Error()
	} else if errors.Is(cause, context.DeadlineExceeded) {
		what = "did not answer in time"
	}
	err := c.failure(prefix+what, "check that the REST catalog runs at that URL, and that the masters can reach it")
	err.Down = true
	return err
}

// saysForeign recognizes the refusal of a catalog that also has tables of other formats. The protocol has no code for it.
func saysForeign(message any) bool {
	return strings.Contains(strings.ToLower(fmt.Sprint(message)), "not a lance table")
}

// refused explains a status. Only the protocol's code proves that something is missing: any proxy can answer 404.
func (c *Client) refused(r request, status int, body []byte) error {
	problem := struct {
		Code  int `json:"code"`
		Error any `json:"error"`
	}{Code: -1}
	_ = json.Unmarshal(body, &problem) // the status has to do then
	answer := fmt.Sprintf("%d %s for %s", status, http.StatusText(status), r)
	err := c.failure("answers "+answer, checkServer)
	switch {
	case denies(status):
		err = c.failure("denies access: "+answer, checkKey)
		err.Denied = true
	case status >= http.StatusMultipleChoices && status < http.StatusBadRequest:
		return c.failure("answers "+answer+", and redirects are not followed", checkAddress)
	case (status == http.StatusBadRequest || status == http.StatusNotFound) && saysForeign(problem.Error):
		err.Err = errForeign
	case status == http.StatusNotFound && (problem.Code == codeNamespaceNotFound || problem.Code == codeTableNotFound):
		err.Err = errNotFound
	case status == http.StatusNotFound:
		err.Step = remedy.Do(checkAddress)
	case status == http.StatusBadRequest:
		err.Err = errInvalid
	case status == http.StatusNotAcceptable && problem.Code == codeUnsupported, status == http.StatusNotImplemented:
		err.Err = errUnsupported
	}
	err.Down = busy(status) || r.vends && passes(status) // in a listing, a 500 for one table must not hide the others
	return err
}
