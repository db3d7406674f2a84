// Package enum gives names to the values of enums, and reads them back.
package enum

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/value"
)

// Name returns the name of a value, or unknown(N).
func Name[E interface {
	comparable
	~uint8
}](names map[E]string, v E) string {
	if n, ok := names[v]; ok {
		return n
	}
	return fmt.Sprintf("unknown(%d)", uint8(v))
}

// Has reports whether a value has a name.
func Has[E comparable](names map[E]string, v E) bool { _, ok := names[v]; return ok }

// Parse returns the value that has exactly this name.
func Parse[E comparable](names map[E]string, name string) (E, bool) {
	//order: names are unique, so at most one entry matches
	for v, n := range names {
		if n == name {
			return v, true
		}
	}
	var none E
	return none, false
}

// Unmarshal reads the name of an enum's value.
func Unmarshal[E interface {
	comparable
	~uint8
}](into *E, names map[E]string, text []byte) error {
	if v, exact := Parse(names, string(text)); exact { // as in all that programs send
		*into = v
		return nil
	}
	all := slices.Sorted(maps.Values(names))
	name, _ := value.Word(string(text), all...)
	v, ok := Parse(names, name)
	if !ok {
		return fmt.Errorf("%.40q is none of %s", text, strings.Join(all, ", "))
	}
	*into = v
	return nil
}
