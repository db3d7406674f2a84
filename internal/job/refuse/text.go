package refuse

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// CheckText refuses text that is too long or not UTF-8. It never repeats the
// text, which may be large, hostile or secret.
func CheckText(what, s string, limit int) *Refusal {
	if len(s) > limit {
		return Invalid("%s must have at most %d bytes; %d were given", what, limit, len(s))
	}
	if !utf8.ValidString(s) {
		return Invalid("%s must be valid UTF-8", what)
	}
	return nil
}

// CheckLine is CheckText for text that names something: no control characters.
func CheckLine(what, s string, limit int) *Refusal {
	if r := CheckText(what, s, limit); r != nil {
		return r
	}
	if strings.ContainsFunc(s, unicode.IsControl) {
		return Invalid("%s must not hold a control character", what)
	}
	return nil
}

// CheckName is CheckLine for what must be there.
func CheckName(what, s string) *Refusal {
	if s == "" {
		return Invalid("%s must not be empty", what)
	}
	if s == "." || s == ".." { // paths and addresses of the API would lose it
		return Invalid("%s must not be %s", what, s)
	}
	return CheckLine(what, s, safetext.MaxName)
}

// CheckNote is for what an operator must say in words.
func CheckNote(what, s string) *Refusal {
	if strings.TrimSpace(s) == "" {
		return With(CodeInvalid, what+" must not be empty", "give it in words; it is kept")
	}
	return CheckText(what, s, safetext.MaxNote)
}
