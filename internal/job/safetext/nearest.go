package safetext

import (
	"cmp"
	"slices"
	"strings"
)

// Nearest returns the one of some names that is most like a given one, or nothing if there are none.
func Nearest(name string, names []string) (nearest string) {
	var least [2]int
	for i, other := range names {
		d := [2]int{EditDistance(Lower(name), Lower(other)), EditDistance(name, other)}
		if i == 0 || cmp.Or(slices.Compare(d[:], least[:]), cmp.Compare(other, nearest)) < 0 {
			nearest = other
			least = d
		}
	}
	return nearest
}

// Meant returns the one of some names that a given one may be a slip for, or nothing if none is like it.
func Meant(name string, names []string) string {
	const typos = 2
	nearest := Nearest(name, names)
	a, b := Lower(name), Lower(nearest)
	if EditDistance(a, b) <= typos || strings.Contains(a, b) || strings.Contains(b, a) {
		return nearest
	}
	return ""
}

// EditDistance counts the insertions, deletions and substitutions between two short names.
func EditDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := 1; i <= len(a); i++ {
		diagonal := row[0]
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			diagonal, row[j] = row[j], min(row[j]+1, row[j-1]+1, diagonal+cost)
		}
	}
	return row[len(b)]
}
