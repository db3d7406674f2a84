package config

import (
	"cmp"
	"slices"
	"strings"
)

// FormerAdminListen is where release 0.1.0 served its command line by default.
const FormerAdminListen = "127.0.0.1:9021"

// formerKeys are the keys of release 0.1.0 that no later one documents.
func formerKeys() []key {
	return []key{
		{"admin.listen", "", "", text(func(c *Config) *string { return &c.AdminListen })},
		{"admin.tls", "off", "", word(func(c *Config) *string { return &c.AdminTLS }, tlsModes...)},
		{"admin.auth", "none", "", word(func(c *Config) *string { return &c.adminAuth }, "none", "required")},
		{"admin.tokens_file", "", "", path(func(c *Config) *string { return &c.adminTokensFile })},
		{"raft.trusted_network", "false", "", truth(func(c *Config) *bool { return &c.trustedRaft })},
	}
}

// FormerFlags are like Flags, for the keys that stay out of the help and the documentation.
func FormerFlags() []Flag { return flagsOf(formerKeys()) }

// apiKeys say that http.listen is meant to serve the API. Release 0.1.0 did not have them.
var apiKeys = []string{"http.auth", "http.tokens_file"}

// Shown lists the keys of a file that gives this configuration.
func (c *Config) Shown() []Flag {
	flags := slices.DeleteFunc(Flags(), func(f Flag) bool { return c.ProbesOnly && slices.Contains(apiKeys, f.Key) })
	for _, f := range FormerFlags() {
		if c.Values[f.Key] != f.Default {
			section, _, _ := strings.Cut(f.Key, ".") // a file has each section once
			at := slices.IndexFunc(flags, func(g Flag) bool { return strings.HasPrefix(g.Key, section+".") })
			if at < 0 {
				at = len(flags)
			}
			flags = slices.Insert(flags, at, f)
		}
	}
	return flags
}

// ofFirstRelease reports whether the configuration was written for release 0.1.0, whose http.listen served no API.
func (c *Config) ofFirstRelease() bool {
	given := func(key string) bool { return c.Sources[key] != SourceDefault }
	former := func(from ...Source) bool {
		return slices.ContainsFunc(formerKeys(), func(k key) bool { return slices.Contains(from, c.Sources[k.name]) })
	}
	open := !Loopback(c.HTTPListen)
	switch {
	case slices.ContainsFunc(apiKeys, given):
		return false
	case former(SourceFile, SourceFlag), c.HTTPTLS == "mutual", open && c.HTTPTLS == "off" && !c.TrustedNetwork:
		return true // release 0.2.0 refused these
	case given("trusted_network"):
		return false // release 0.1.0 did not know it
	}
	// Release 0.2.0 ignored the variables. They take the API away only if they name its place, or if it would be open.
	return c.AdminListen != "" || open && former(SourceEnvironment)
}

// settleFormer decides where the API is served.
func (l *loader) settleFormer() {
	c := &l.c
	if _, err := checkAddress(c.HTTPListen, true); err != nil && !Loopback(c.HTTPListen) {
		return // it is reported, and tells nothing
	}
	if c.Sources["admin.listen"] == SourceEnvironment && !c.adminListenFits() {
		c.AdminListen, c.Values["admin.listen"] = "", "" // as release 0.2.0, which started with it
	}
	if c.ProbesOnly = c.ofFirstRelease(); c.ProbesOnly {
		c.AdminListen = cmp.Or(c.AdminListen, FormerAdminListen)
		c.Values["admin.listen"] = c.AdminListen
	}
	l.inheritRestrictions()
}

// inheritRestrictions has the former keys restrict the API wherever it is served. They lift no restriction.
func (l *loader) inheritRestrictions() {
	c := &l.c
	inherit := func(field *string, key, value, from string) {
		overridden := c.AdminListen == "" && c.Sources[key] == SourceFlag && c.Sources[from] != SourceFlag
		if *field != value && !overridden {
			*field, c.Values[key], c.Sources[key], l.origin[key] = value, value, c.Sources[from], from
		}
	}
	if c.adminAuth == "required" {
		inherit(&c.HTTPAuth, "http.auth", "required", "admin.auth")
	}
	if c.AdminTLS == "mutual" {
		inherit(&c.HTTPAuth, "http.auth", "required", "admin.tls")
	}
	// The socket kept other local users out. Only an http.auth beside it or above it lets them in.
	if isSocket(c.AdminListen) && !c.ProbesOnly && !isSocket(c.HTTPListen) && c.Sources["http.auth"].below(c.Sources["admin.listen"]) {
		inherit(&c.HTTPAuth, "http.auth", "required", "admin.listen")
	}
	if c.adminTokensFile != "" && c.TokensFile == "" {
		inherit(&c.TokensFile, "http.tokens_file", c.adminTokensFile, "admin.tokens_file")
	}
	if c.AdminListen == "" && c.AdminTLS != "off" && c.AdminTLS != "" {
		inherit(&c.HTTPTLS, "http.tls", "server", "admin.tls")
	}
}

// adminListenFits reports whether release 0.1.0 could have listened there.
func (c *Config) adminListenFits() bool {
	taken := c.AdminListen == c.HTTPListen && !strings.HasSuffix(c.AdminListen, ":0")
	return !taken && (Loopback(c.AdminListen) || c.AdminTLS != "off")
}

// validateFormer checks what the general checks of listeners and of TLS leave.
func (c *Config) validateFormer(fault faulter) {
	if c.HTTPTLS == "mutual" && !c.ProbesOnly {
		fault(on("http.tls"), "is mutual, which only a port for health and metrics takes; for the API, set http.tls: server and http.auth: required, and callers need a certificate or a token")
	}
	if c.AdminListen != "" && c.AdminTLS == "off" && !Loopback(c.AdminListen) {
		fault(on("admin.tls", "admin.listen"), "is off, and other machines can reach %s and hear access tokens; set admin.tls: server (see `lancemaster tls`), or listen on 127.0.0.1", c.AdminListen)
	}
}
