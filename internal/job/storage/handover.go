package storage

import (
	"maps"
	"net/url"
	"slices"
	"strings"
)

// DefaultPrefix marks an option of a job that counts only on a worker whose own environment names no other store.
const DefaultPrefix = "lancemaster.default."

// usualEndpoint is an option of a job. It says that the master has reached the provider itself, by no other endpoint.
const usualEndpoint = "lancemaster.usual_endpoint"

// PinsUsualEndpoint reports whether a job's options rule out the endpoint of the worker's machine.
func (o Options) PinsUsualEndpoint() bool { return o[usualEndpoint] != "" }

// HandOver returns the options that a master sends to a worker: the given ones, and how the master has resolved that the
// store is addressed. The master's own credentials are never among them, and its loopback endpoint only for a worker on
// the same machine.
//
// With credentials or an endpoint, the given options are meant for the store that the master has reached, so the worker
// must go there, too. Without, the worker signs in by its own environment, and the master's findings are only defaults.
func (l Location) HandOver(given map[string]string, resolved Options, sameMachine bool) map[string]string {
	own, out := l.Canonical(given), map[string]string{}
	maps.Copy(out, given)
	if u, err := url.Parse(resolved.Endpoint()); own.Endpoint() == "" && (err != nil || u.User != nil || Loopback(u.Hostname()) && !sameMachine) {
		return out
	}
	prefix := DefaultPrefix
	if l.has(own, signIn|endpoint) {
		prefix = ""
	}
	if prefix == "" && resolved.Endpoint() == "" {
		out[usualEndpoint] = "true"
	}
	for _, o := range l.Provider.options {
		if (o.is(addressing) || o.name == S3Region) && own[o.name] == "" && resolved.sets(o) {
			out[prefix+o.name] = resolved[o.name]
		}
	}
	if l.Provider == S3 && resolved.Endpoint() != "" && resolved[S3VirtualHosted] == "" {
		out[prefix+S3VirtualHosted] = "false" // it says what the endpoint means
	}
	return out
}

// TakeOver returns the options with which a worker runs Lance, from those that it was sent.
func (l Location) TakeOver(sent map[string]string, environ []string) map[string]string {
	given, defaults := map[string]string{}, Options{}
	for _, key := range slices.Sorted(maps.Keys(sent)) {
		if name, isDefault := strings.CutPrefix(key, DefaultPrefix); isDefault {
			defaults[name] = sent[key]
		} else {
			given[key] = sent[key]
		}
	}
	out, own := l.Canonical(given), l.Resolve(given, environ)
	if out.On(OpenDAL) { // which has names of its own
		return given
	}
	differs := func(own, masters string) bool { return own != "" && own != masters }
	elsewhere := differs(own.Endpoint(), defaults.Endpoint()) || own.On(AzureEmulator) ||
		defaults[AzureAccount] != "" && differs(own[AzureAccount], defaults[AzureAccount])
	for _, o := range l.Provider.options {
		if !elsewhere && (own[o.name] == "" || o.is(endpoint) && out[o.name] == "") && defaults[o.name] != "" {
			out[o.name] = defaults[o.name]
		}
		if out[o.name] != "" {
			out[o.name] = out.spelled(o)
		}
	}
	if endpoint := out[S3OwnEndpoint]; endpoint != "" { // older versions of Lance know only the other name
		out[S3Endpoint] = endpoint
	}
	return out
}
