package uri

import "strings"

// Scheme returns the scheme of a normalized locator, or nothing.
func Scheme(locator string) string {
	scheme, _, ok := strings.Cut(locator, "://")
	if !ok {
		return ""
	}
	return scheme
}

// IsAddress reports whether a table is given by its address or path, and not as CATALOG/NAME.
func IsAddress(table string) bool {
	return strings.HasPrefix(table, "/") || strings.Contains(table, "://")
}

// LocalPath returns the file system path of a normalized locator, if it has one.
func LocalPath(locator string) (path string, local bool) {
	path, local = strings.CutPrefix(locator, SchemeFile+"://")
	return UnescapePath(path), local
}

// Within reports whether a locator or path is a folder, or lies in it.
func Within(locator, folder string) bool {
	rest, inside := strings.CutPrefix(locator, folder)
	return inside && (rest == "" || rest[0] == '/')
}

// Overlap reports whether one of two folders is the other, or lies in it.
func Overlap(a, b string) bool { return Within(a, b) || Within(b, a) }

// Below returns the locator of a relative path in a folder.
func Below(folder, path string) string {
	if i := strings.LastIndexByte(folder, '/'); i >= 0 && strings.Contains(folder[i:], "%") { // white space is no longer at the end
		return folder[:i] + EscapePath(UnescapePath(folder[i:])+"/"+path)
	}
	return folder + EscapePath("/"+path)
}

// Rebase returns a locator as it is after a folder has moved, and whether it is that folder or lies in it.
func Rebase(locator, from, to string) (string, bool) {
	if !Within(locator, from) {
		return locator, false
	}
	return to + strings.TrimPrefix(locator, from), true
}
