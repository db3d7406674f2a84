package safetext

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Quoted is a word as a shell takes it. It is printable, so that what is shown can be pasted.
func Quoted(word string) string {
	if !utf8.ValidString(word) || strings.ContainsFunc(word, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return dollarQuoted(word)
	}
	if word != "" && !strings.ContainsFunc(word, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("-_./:,=@%+", r)
	}) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// dollarQuoted writes a word as $'...', the form of POSIX shells that has escapes.
func dollarQuoted(word string) string {
	var b strings.Builder
	for word != "" {
		r, size := utf8.DecodeRuneInString(word)
		switch {
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\'' || r == '\\':
			b.WriteString(`\` + string(r))
		case unicode.IsPrint(r) && r != utf8.RuneError:
			b.WriteRune(r)
		default:
			for _, c := range []byte(word[:size]) {
				fmt.Fprintf(&b, `\%03o`, c) // some shells read on after two hexadecimal digits
			}
		}
		word = word[size:]
	}
	return "$'" + b.String() + "'"
}
