package main

import (
	"fmt"
	"regexp"
	"strings"
)

const dots = "..."

func compare(want, got []string) error {
	left := map[string]int{}
	for _, line := range got {
		left[normal(line)]++
	}
	var missing []string
	partial := false
	for _, line := range want {
		switch n := normal(line); {
		case line == dots:
			partial = true
		case left[n] > 0:
			left[n]--
		default:
			missing = append(missing, line)
		}
	}
	surplus := 0
	for line, n := range left {
		if line != "" {
			surplus += n
		}
	}
	if len(missing) == 0 && (partial || surplus == 0) {
		return nil
	}
	return fmt.Errorf("the page shows what is not printed, or not all of it; make docs-test REWRITE=1\n  not printed:\n    %s\n  printed:\n    %s",
		strings.Join(missing, "\n    "), strings.Join(got, "\n    "))
}

var (
	// behind is how far a member is behind, which stands in some rows only.
	behind = regexp.MustCompile(`\(-\d+\)`)
	// quantity is a number with its unit, or several, as in "1 min 5 s". A slower machine prints other units.
	quantity = regexp.MustCompile(`#( #| (ms|s|min|bytes|[kMG]B)\b[,;.)]*)*`)
)

// normal is a line without what differs from run to run.
func normal(line string) string {
	words := strings.Fields(behind.ReplaceAllString(line, ""))
	for i, word := range words {
		if word == "-" || strings.ContainsAny(word, "0123456789") || strings.HasPrefix(word, "unverified:") {
			words[i] = "#"
		}
	}
	return quantity.ReplaceAllString(strings.Join(words, " "), "#")
}
