package uri

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// EscapePath spells a file's path, or an object's key, as the path of a locator. It percent-encodes only what a URI could
// not hold, or would take for something else, so that each path has one spelling.
func EscapePath(path string) string {
	var b strings.Builder
	for i := 0; i < len(path); {
		r, size := utf8.DecodeRuneInString(path[i:])
		if r == '%' || r == '#' || r == '?' || unicode.IsControl(r) || r == utf8.RuneError && size == 1 || unicode.IsSpace(r) && i+size == len(path) {
			for _, c := range []byte(path[i : i+size]) {
				fmt.Fprintf(&b, "%%%02X", c)
			}
		} else {
			b.WriteString(path[i : i+size])
		}
		i += size
	}
	return b.String()
}

// UnescapePath is the inverse of [EscapePath]. As in Lance, a percent sign that begins no escape stands for itself.
func UnescapePath(path string) string {
	var b strings.Builder
	for {
		before, after, found := strings.Cut(path, "%")
		b.WriteString(before)
		if !found {
			return b.String()
		}
		if c, err := strconv.ParseUint(after[:min(len(after), 2)], 16, 8); err == nil && len(after) >= 2 {
			b.WriteByte(byte(c))
			path = after[2:]
		} else {
			b.WriteByte('%')
			path = after
		}
	}
}
