package safetext

import (
	"regexp"
	"strings"
	"unicode"
)

// sanitizeInput bounds what SanitizeMessage looks at, and so what it costs. It is
// far more than what it returns, so that a credential cut in two here is not in the
// result.
const sanitizeInput = 8 << 10

const mask = "***"

// secretKeyPattern matches the end of a key that names a secret, from the word that gives it away. It follows
// secretWords.
const secretKeyPattern = `(?:secret|passw(?:or)?d|passphrase|token|credential|account[_-]?key|private[_-]?key|api[_-]?key|` +
	`storage[_-]?key|master[_-]?key|encryption[_-]?key|session|signature|\bsas|\bsig\b|\bpwd|_sas|_sig|_pwd|\bpass|` +
	`access[_-]?key)[\w.\-]*`

// masks match likely credentials, and say what is left of them.
var masks = []struct {
	pattern *regexp.Regexp
	left    string
	signs   string // each match has one of these characters; most texts have none, and the patterns are slow
}{
	// A PEM block, whole or cut off.
	{regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*-----|\z)`), mask, "-"},
	// The userinfo of a URL; a password may hold an @ of its own.
	{regexp.MustCompile(`([A-Za-z][A-Za-z0-9+.\-]*://)[^/?#\s"'<>]*@`), "${1}" + mask + "@", "@"},
	// An Authorization header and bearer tokens anywhere.
	{regexp.MustCompile(`(?i)(authorization["'\\]*\s*[=:]\s*)[^\r\n,;]+`), "${1}" + mask, "=:"},
	{regexp.MustCompile(`(?i)\b(bearer\s+)[A-Za-z0-9._~+/=\-]{16,}`), "${1}" + mask, "bB"},
	// key=value, key: value and "key": "value" with a key that names a secret.
	{regexp.MustCompile(`(?i)(` + secretKeyPattern + `["'\\]*\s*(?:=>|[=:])\s*)(?:\\"[^"]*"?|"(?:[^"\\]|\\.)*"?|'[^']*'?|[^\s,;&]+)`), "${1}" + mask, "=:"},
}

// wordToken finds parameters of full-text indexes, whose tokens are words.
var wordToken = regexp.MustCompile(`^(?:tokenizer=[\w/.]+|token_length=\d+)$`)

// invocationSecret also finds keys of the same shape.
var invocationSecret = regexp.MustCompile(`\b[0-9A-Fa-f]{32}\b`)

// SanitizeMessage makes text from outside fit to be stored, logged and shown. It returns at most MaxMessage bytes of
// valid UTF-8, without control characters and with likely credentials masked. Call it before such text goes into a
// command; the transitions check only the bounds.
func SanitizeMessage(s string) string {
	s = strings.ToValidUTF8(Cut(s, sanitizeInput), "\uFFFD")
	for _, m := range masks {
		if !strings.ContainsAny(s, m.signs) {
			continue
		}
		s = m.pattern.ReplaceAllStringFunc(s, func(found string) string {
			if wordToken.MatchString(found) {
				return found
			}
			return m.pattern.ReplaceAllString(found, m.left)
		})
	}
	s = invocationSecret.ReplaceAllString(s, mask)
	return Cut(strings.TrimSpace(WithoutControls(s)), MaxMessage)
}

// WithoutControls replaces control characters with spaces.
func WithoutControls(s string) string {
	return strings.Map(func(r rune) rune {
		// Line and paragraph separators and the marks that turn the direction of
		// writing are controls in all but name.
		if unicode.IsControl(r) || r == '\u2028' || r == '\u2029' || unicode.Is(unicode.Bidi_Control, r) {
			return ' '
		}
		return r
	}, s)
}
