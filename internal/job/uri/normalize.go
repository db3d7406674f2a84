// Package uri gives each table's URI the one spelling under which it is locked and sent. The code calls that a locator.
package uri

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/storage"
)

// SchemeFile is the scheme of local tables.
const SchemeFile = "file"

// DatasetSuffix ends the folder of a table that LanceDB has created.
const DatasetSuffix = ".lance"

// Normalize returns the one spelling of a dataset's locator under which it is fenced and sent. It has no white
// space around it, the scheme in lower case, local paths as file:///..., the escapes of [EscapePath] and no others, and
// no slash at the end. As in Lance, a URI is percent-decoded, and a bare path is not. What could be another name of the
// same place, or carry a credential, is refused. The error is a *Refusal and never repeats the locator, which may hold a
// password.
func Normalize(s string) (string, error) {
	n, refusal := Parse(s)
	if refusal != nil {
		return "", refusal
	}
	return n, nil
}

// Parse is Normalize for callers that return a refusal.
func Parse(s string) (string, *refuse.Refusal) {
	s = strings.TrimFunc(s, unicode.IsSpace)
	if refusal := refuse.CheckName("the URI", s); refusal != nil {
		return "", refusal
	}
	if strings.HasPrefix(s, "/") {
		s = strings.NewReplacer("%", "%25", "#", "%23", "?", "%3F").Replace(s)
	}
	if strings.ContainsAny(s, "?#") {
		return "", refuse.With(refuse.CodeInvalid, "the URI has a query or a fragment", "leave it out; if it is part of a name, write ? as %3F and # as %23")
	}
	scheme, authority, path, refusal := splitLocator(s)
	if refusal != nil {
		return "", refusal
	}
	if strings.Contains(authority, "%") {
		return "", refuse.Invalid("the URI's authority is malformed")
	}
	path = strings.TrimRight(path, "/")
	if authority == "" && path == "" {
		return "", refuse.Invalid("the URI names no table: it has neither an authority nor a path")
	}
	if last, _ := utf8.DecodeLastRuneInString(path); unicode.IsSpace(last) {
		return "", refuse.With(refuse.CodeInvalid, "the URI's path ends in white space", "leave it out; if it is part of the name, write a URI with %20")
	}
	path = UnescapePath(path)
	if refusal := checkPath(path); refusal != nil {
		return "", refusal
	}
	// A bare path has grown by its scheme.
	n := scheme + "://" + authority + EscapePath(path)
	return n, refuse.CheckName("the normalized URI", n)
}

// splitLocator takes a locator apart: a path begins with a slash or is empty.
func splitLocator(s string) (scheme, authority, path string, refusal *refuse.Refusal) {
	if strings.HasPrefix(s, "/") {
		return SchemeFile, "", s, nil
	}
	scheme, rest, ok := strings.Cut(s, "://")
	if !ok || !isScheme(scheme) {
		return "", "", "", refuse.With(refuse.CodeInvalid, "the URI is neither an absolute path nor a URI with an authority",
			"write it like /data/t.lance, file:///data/t.lance or s3://bucket/t.lance")
	}
	scheme = safetext.Lower(scheme)
	authority = rest
	if i := strings.IndexByte(rest, '/'); i >= 0 {
		authority = rest[:i]
		path = rest[i:]
	}
	if scheme == SchemeFile {
		if authority != "" && safetext.Lower(authority) != "localhost" {
			return "", "", "", refuse.With(refuse.CodeInvalid, "the URI is a file: URI of another host, or a relative one",
				"write it like file:///data/t.lance")
		}
		return scheme, "", path, nil
	}
	return scheme, authority, path, checkAuthority(authority)
}

// checkPath refuses segments by which one dataset would have several names, and what Lance refuses.
func checkPath(path string) *refuse.Refusal {
	if path == "" {
		return nil
	}
	for segment := range strings.SplitSeq(path[1:], "/") {
		switch segment {
		case "":
			return refuse.Invalid("the URI has an empty segment")
		case ".", "..":
			return refuse.Invalid("the URI has a segment . or ..")
		}
	}
	if !utf8.ValidString(path) || strings.ContainsFunc(path, unicode.IsControl) {
		return refuse.With(refuse.CodeInvalid, "Lance cannot open a path with a control character or invalid UTF-8", "rename the folder")
	}
	return nil
}

func isScheme(s string) bool {
	good := s != "" && safetext.IsAlnum(s[0]) && (s[0] < '0' || s[0] > '9')
	for i := range len(s) {
		good = good && (safetext.IsAlnum(s[i]) || strings.IndexByte("+-.", s[i]) >= 0)
	}
	return good
}

func withUser() *refuse.Refusal {
	return refuse.With(refuse.CodeInvalid, "the URI carries a user or password",
		"take it out; credentials belong to the catalog, by reference")
}

func checkAuthority(s string) *refuse.Refusal {
	if strings.Contains(s, "@") && !storage.NamesAccount(s) {
		return withUser()
	}
	// A port is digits; anything else after a colon may be a password with a slash.
	host, port, hasPort := strings.Cut(s, ":")
	if strings.HasPrefix(s, "[") {
		end := strings.IndexByte(s, ']') + 1
		host = s[:end]
		port = strings.TrimPrefix(s[end:], ":")
		hasPort = strings.HasPrefix(s[end:], ":")
		if end == 0 || !hasPort && s[end:] != "" {
			return refuse.Invalid("the URI's authority is malformed")
		}
	}
	if hasPort && (host == "" || port == "" || strings.Trim(port, "0123456789") != "") {
		return refuse.Invalid("the URI's authority is malformed")
	}
	if strings.ContainsFunc(s, unicode.IsSpace) || strings.Contains(s, `\`) {
		return refuse.Invalid("the URI's authority is malformed")
	}
	return nil
}
