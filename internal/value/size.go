package value

import (
	"fmt"
	"strings"
)

var sizeUnits = []struct {
	name  string
	bytes int64
}{
	{"TiB", 1 << 40}, {"TB", 1e12}, {"GiB", 1 << 30}, {"GB", 1e9}, {"MiB", 1 << 20}, {"MB", 1e6}, {"KiB", 1 << 10}, {"kB", 1e3}, {"B", 1},
}

// sizeNames has each unit with and without its B. Without any, a number counts bytes.
var sizeNames = func() map[string]int64 {
	names := map[string]int64{}
	for _, u := range sizeUnits {
		name := strings.ToLower(u.name)
		names[name] = u.bytes
		names[strings.TrimSuffix(name, "b")] = u.bytes
	}
	return names
}()

// leastBareSize is the least number without a unit that nobody means as megabytes.
const leastBareSize = 1_000_000

// Size reads a number of bytes: 500MB, 1.5 GiB, 4G or 4Gi. As in Kubernetes, 4G is 4GB, and 4Gi is 4GiB.
func Size(s string) (int64, error) {
	const kind = "a size like 500MB or 2GiB"
	exact, err := quantity(s, sizeNames, true)
	if err != nil {
		return 0, explain(err, s, kind)
	}
	n, ok := rounded(exact)
	switch {
	case !ok || n < 1:
		return 0, isNot(s, kind)
	case n < leastBareSize && !HasUnit(s):
		return 0, &AmbiguousError{s, Clean(s) + "MB", Clean(s) + "B"}
	}
	return n, nil
}

// HasUnit reports whether a number is followed by a unit.
func HasUnit(s string) bool {
	parts := quantityText.FindStringSubmatch(Clean(s))
	return parts != nil && parts[2] != ""
}

// FormatSize is the shortest exact spelling of a size, or nothing for 0.
func FormatSize(n int64) (text string) {
	for _, u := range sizeUnits {
		if next := fmt.Sprintf("%d%s", n/u.bytes, u.name); n > 0 && n%u.bytes == 0 && (text == "" || len(next) < len(text)) {
			text = next
		}
	}
	return text
}

// ShortSize writes a size with three digits, for people.
func ShortSize(n int64) string {
	size, units := float64(n), []string{"bytes", "kB", "MB", "GB", "TB", "PB", "EB"}
	for size >= 999.5 {
		size, units = size/1000, units[1:]
	}
	return fmt.Sprintf("%.3g %s", size, units[0])
}
