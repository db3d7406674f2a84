// Package safetext compares, shortens, quotes and masks text that comes from outside.
package safetext

import (
	"net/netip"
	"strconv"
	"strings"
)

// Lower lower-cases ASCII letters only. Comparisons that decide what is journaled must not depend on a build's Unicode
// tables.
func Lower(s string) string {
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r + 'a' - 'A'
		}
		return r
	}, s)
}

// Upper is the other way round of lower.
func Upper(s string) string {
	return strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' {
			return r - 'a' + 'A'
		}
		return r
	}, s)
}

// Capital begins one of our own texts with a capital letter.
func Capital(s string) string {
	n := min(len(s), 1)
	return Upper(s[:n]) + s[n:]
}

// IsAlnum reports whether b is an ASCII letter or digit.
func IsAlnum(b byte) bool {
	return 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z' || '0' <= b && b <= '9'
}

// IsHostName accepts DNS names and IPv4 addresses.
func IsHostName(s string) bool {
	good := s != "" && len(s) <= MaxHost && s[0] != '-' && s[0] != '.'
	for i := range len(s) {
		good = good && (IsAlnum(s[i]) || strings.IndexByte("_.-", s[i]) >= 0)
	}
	return good
}

// MaxHost bounds a host's name, in bytes.
const MaxHost = 253

// IsHostPort accepts host:port, [IPv6]:port and, where the port is not needed, a
// host alone.
func IsHostPort(s string, needPort bool) bool {
	host := s
	port := ""
	if i := strings.LastIndexByte(s, ':'); i >= 0 && i > strings.LastIndexByte(s, ']') {
		host = s[:i]
		port = s[i+1:]
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil || n == 0 {
			return false
		}
	}
	if needPort && port == "" {
		return false
	}
	if inner, ok := strings.CutPrefix(host, "["); ok {
		inner, closed := strings.CutSuffix(inner, "]")
		a, err := netip.ParseAddr(inner)
		return closed && err == nil && a.Is6()
	}
	return IsHostName(host)
}
