package view

import (
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
)

// Forgotten says which rules run --forget has removed, which it has kept, and what follows from that.
func Forgotten(out *output.Page, r flow.RemovedRules) {
	if len(r.Patterns) > 0 {
		out.Printf("removed the rule for %s\n", strings.Join(r.Patterns, ", "))
	}
	RemovedRules(out, r.Before, r.After)
	for _, kept := range r.After.Rules {
		if heir, lost := kept.Exposure(r.After.Rules); slices.Contains(r.Kept, kept.Tables) && len(lost) > 0 {
			out.Printf("kept the rule for %s, since that for %s lacks a protection: %s; name it to remove it\n", kept.Tables, heir, lost[0])
		}
	}
	if len(r.After.Rules) == 0 {
		out.Printf("No rule is left, so nothing is maintained. Another run would create the default rule again.\n")
	}
}
