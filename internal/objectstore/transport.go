package objectstore

import (
	"crypto/x509"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"golang.org/x/net/http/httpproxy"

	"github.com/lancemaster/lancemaster/internal/job/storage"
)

// All attempts at a request end well within ReadTime, so that the store's answer is reported, and not a timeout.
const (
	attempts       = 3
	longestBackoff = time.Second
)

func retryer() aws.Retryer {
	return retry.NewStandard(func(o *retry.StandardOptions) {
		o.MaxAttempts, o.Backoff = attempts, retry.NewExponentialJitterBackoff(longestBackoff)
	})
}

// AtOnce is the number of concurrent requests for which connections stay open.
const AtOnce = 64

// connections keeps as many connections open as there are requests at once.
var connections = awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) { t.MaxIdleConnsPerHost = AtOnce })

// route is how connections are made. Each has a client of its own.
type route struct {
	base                     *awshttp.BuildableClient
	proxy, excludes, proxyCA string
	trustsAll                bool
}

// transport returns the HTTP client that the options ask for.
func (c *Client) transport(options storage.Options) (aws.HTTPClient, error) {
	return c.transportFrom(connections, options)
}

func (c *Client) transportFrom(base *awshttp.BuildableClient, options storage.Options) (aws.HTTPClient, error) {
	out := bounded{HTTPClient: base, headers: http.Header{}}
	for key, value := range options {
		if name, isHeader := strings.CutPrefix(key, storage.HeaderPrefix); isHeader {
			out.headers.Set(name, value)
		}
	}
	way := route{base, options[storage.ProxyURL], options[storage.ProxyExcludes], options[storage.ProxyCA], options.On(storage.AllowInvalidCerts)}
	if way.proxy == "" && !way.trustsAll {
		return out, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forget()
	if c.clients[way] == nil {
		client, err := way.client()
		if err != nil {
			return nil, err
		}
		if c.clients == nil {
			c.clients = map[route]aws.HTTPClient{}
		}
		c.clients[way] = client
	}
	out.HTTPClient = c.clients[way]
	return out, nil
}

func (w route) client() (aws.HTTPClient, error) {
	if w.proxy != "" && !strings.Contains(w.proxy, "://") {
		w.proxy = "http://" + w.proxy
	}
	proxy, err := url.Parse(w.proxy)
	if err != nil {
		return nil, misconfigured("proxy_url is no URL like http://host:port")
	}
	roots, err := x509.SystemCertPool()
	if w.proxyCA != "" && (err != nil || !roots.AppendCertsFromPEM([]byte(w.proxyCA))) {
		return nil, misconfigured("proxy_ca_certificate is no certificate in PEM")
	}
	return w.base.WithTransportOptions(func(t *http.Transport) {
		t.TLSClientConfig.InsecureSkipVerify = w.trustsAll //nolint:gosec // only if the storage options ask for it, as in Lance
		if w.proxyCA != "" {
			t.TLSClientConfig.RootCAs = roots
		}
		switch {
		case w.proxy == "":
		case w.excludes == "":
			t.Proxy = http.ProxyURL(proxy)
		default:
			choose := (&httpproxy.Config{HTTPProxy: w.proxy, HTTPSProxy: w.proxy, NoProxy: w.excludes}).ProxyFunc()
			t.Proxy = func(r *http.Request) (*url.URL, error) { return choose(r.URL) }
		}
	}), nil
}

// bounded is an HTTP client whose answers are never longer than maxResponse.
type bounded struct {
	aws.HTTPClient
	headers http.Header // added after signing, as in Lance
}

// Do sends a request.
func (b bounded) Do(request *http.Request) (*http.Response, error) {
	for name, values := range b.headers {
		if request.Header.Get(name) == "" {
			request.Header[name] = values
		}
	}
	response, err := b.HTTPClient.Do(request)
	if err == nil {
		response.Body = http.MaxBytesReader(nil, response.Body, maxResponse)
	}
	return response, err
}

// parseEndpoint refuses an endpoint that Lance refuses, so that a job does not fail later. It does not show it in its error.
func parseEndpoint(given string, options storage.Options) (*url.URL, error) {
	u, err := url.Parse(given)
	switch {
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		return nil, misconfigured("the endpoint of the catalog, or of this machine's environment, is no URL like https://host:port")
	case u.Scheme == "http" && !options.On(storage.AllowHTTP) && !options.On(storage.OpenDAL):
		return nil, misconfigured("the endpoint is not encrypted; change it to https, or set the storage option allow_http=true")
	}
	return u, nil
}
