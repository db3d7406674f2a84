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

// behind is how far a member is behind, which stands in some rows only.
var behind = regexp.MustCompile(`\(-\d+\)`)

// normal is a line without what differs from run to run.
func normal(line string) string {
	words := strings.Fields(behind.ReplaceAllString(line, ""))
	for i, word := range words {
		if word == "-" || strings.ContainsAny(word, "0123456789") || strings.HasPrefix(word, "unverified:") {
			words[i] = "#"
		}
	}
	return strings.Join(words, " ")
}
