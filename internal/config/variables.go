package config

import (
	"slices"
	"strings"
)

// renamed are the variables of the former admin service, with the keys that replace them.
var renamed = map[string]string{
	"LANCEMASTER_ADMIN_AUTH": "http.auth", "LANCEMASTER_ADMIN_LISTEN": "http.listen",
	"LANCEMASTER_ADMIN_TLS": "http.tls", "LANCEMASTER_ADMIN_TOKENS_FILE": "http.tokens_file",
}

// deprecated applies the restrictions that renamed variables ask for, so that an upgrade opens nothing. They lift none,
// and only a flag overrides them.
func (l *loader) deprecated(env []string) {
	for _, kv := range env {
		name, value, _ := strings.Cut(kv, "=")
		key := renamed[name]
		set := func(key, value string) {
			if l.c.Sources[key] != SourceFlag {
				l.put(key, value, SourceEnvironment, name)
			}
		}
		switch {
		case key == "" || value == "" || value == l.known[key].value:
		case key == "http.tls" && value == "mutual":
			set(key, "server")
			set("http.auth", "required")
		case key == "http.tokens_file" && l.c.Values[key] != "":
		case key == "http.listen" && (!strings.HasPrefix(value, "unix:") || strings.HasPrefix(l.c.Values[key], "unix:")):
		case key == "http.listen" && l.c.Sources[key] != SourceDefault: // the socket kept other local users out
			set("http.auth", "required")
		default:
			set(key, value)
		}
	}
}

// Deprecated returns the variable that replaces a deprecated one, or "".
func Deprecated(variable string) string {
	if key, ok := renamed[variable]; ok {
		return envName(key)
	}
	return ""
}

// Unread returns the names of the variables with our prefix that are not among those read, sorted.
func Unread(env, read []string) (names []string) {
	for _, kv := range env {
		name, _, _ := strings.Cut(kv, "=")
		if strings.HasPrefix(name, EnvPrefix) && !slices.Contains(read, name) && !platformVariable.MatchString(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
