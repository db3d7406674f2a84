package jobtest

import (
	"fmt"
	"strings"
)

// FirstDifference shows the first line in which two texts differ.
func FirstDifference(want, got string) string {
	w, g := strings.Split(want, "\n"), strings.Split(got, "\n")
	for i := range max(len(w), len(g)) {
		wantLine, gotLine := "(end)", "(end)"
		if i < len(w) {
			wantLine = w[i]
		}
		if i < len(g) {
			gotLine = g[i]
		}
		if wantLine != gotLine {
			return fmt.Sprintf("line %d\nwant: %s\ngot:  %s", i+1, wantLine, gotLine)
		}
	}
	return "no difference"
}
