package storage

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// Vended is an option of a job. It names the catalog that has vended the key among the options, which the leader renews.
	Vended = "lancemaster.vended"
	// Expiry is the end of a key's use, in milliseconds since 1970.
	Expiry = "expires_at_millis"
)

// keyParts are the options that a vended key consists of.
var keyParts = []string{S3KeyID, S3Secret, S3Token, GoogleToken, GoogleBearer, AzureKey, AzureSAS, AzureToken}

// vendable are the other options that a catalog may set, beside those for addressing. None names a file, a proxy or a way
// to this machine's identity.
var vendable = []string{
	S3Anonymous, GoogleAnonymous, AzureAnonymous, S3Region, S3DefaultRegion, S3Encryption, S3CustomerKey, S3KMSKey, S3BucketKey,
}

// identities are the options, beside those with the trait signIn, that say as whom a store is called.
var identities = []string{S3KeyID, S3Token, S3Provider, AzureClient, AzureCredential, AzureObject, AzureResource}

// customerKeys are sent to the store as they are.
var customerKeys = []string{S3CustomerKey, AzureCustomerKey}

// SignsIn reports whether options say as whom the store is called.
func (l Location) SignsIn(given map[string]string) bool {
	o := l.Canonical(given)
	return l.has(o, signIn) || slices.ContainsFunc(identities, func(name string) bool { return o[name] != "" })
}

// Offer is what a catalog says of the way to one table.
type Offer struct {
	at      Location
	options Options
}

// Offered returns the part of a catalog's storage options that is heeded.
func (l Location) Offered(options map[string]string) Offer {
	heeded := l.Canonical(options)
	maps.DeleteFunc(heeded, func(name, _ string) bool {
		o := l.Provider.byName[name]
		return o == nil || !o.is(addressing) && !slices.Contains(keyParts, name) && !slices.Contains(vendable, name)
	})
	return Offer{l, heeded}
}

// Endpoint returns the one that the catalog names, or nothing.
func (o Offer) Endpoint() string { return o.options.Endpoint() }

// With returns the offer, overridden by own options that have no key. It returns false unless the result has a whole key, or
// says that none is needed: Lance would make up for it with the key of its machine.
func (o Offer) With(own map[string]string) (Options, bool) {
	merged := maps.Clone(o.options)
	given := o.at.Canonical(own)
	if given.Endpoint() != "" {
		for _, name := range []string{S3OwnEndpoint, S3VirtualHosted} {
			delete(merged, name)
		}
	}
	maps.Copy(merged, given)
	whole := o.at.has(merged, signIn) && (merged[S3Secret] == "") == (merged[S3KeyID] == "")
	return merged, whole
}

// Exposes returns an own option whose secret would go to a host that only the catalog has named, or nothing.
func (o Offer) Exposes(own map[string]string) string {
	given := o.at.Canonical(own)
	namesHost := o.Endpoint() != "" || o.options[AzureAccount] != "" && given[AzureAccount] == ""
	if !namesHost || given.Endpoint() != "" {
		return ""
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if slices.Contains(customerKeys, name) || strings.HasPrefix(name, HeaderPrefix) {
			return name
		}
	}
	return ""
}

func isOfKey(name string) bool { return name == Expiry || slices.Contains(keyParts, name) }

// Key returns the options of a vended key, with its expiry.
func (o Options) Key() Options {
	key := maps.Clone(o)
	maps.DeleteFunc(key, func(name, _ string) bool { return !isOfKey(name) })
	return key
}

// WithoutKey returns the options that stay the same when a vended key is renewed.
func (o Options) WithoutKey() Options {
	rest := maps.Clone(o)
	maps.DeleteFunc(rest, func(name, _ string) bool { return isOfKey(name) })
	return rest
}

// Expires returns the time of the option Expiry, if there is one.
func (o Options) Expires() (time.Time, bool) {
	millis, err := strconv.ParseInt(o[Expiry], 10, 64)
	return time.UnixMilli(millis), err == nil
}

// SetExpiry sets the option Expiry.
func (o Options) SetExpiry(at time.Time) { o[Expiry] = strconv.FormatInt(at.UnixMilli(), 10) }
