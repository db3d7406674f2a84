package liveness

import (
	"fmt"
	"strings"
)

// sparers name the reasons for which an expired version stays. The first that fits counts. Open handles stand before jobs,
// since [Terms.JobsFrom] may include them.
var sparers = []struct {
	keeper Keeper
	words  string
}{
	{newest, "the table itself"},
	{tags, "tags or pins"},
	{branches, "branches"},
	{clones, "clones"},
	{detached, "detached versions"},
	{recoverable, "a repair"},
	{lostTags, "unreadable tags"},
	{handles, "open handles"},
	{jobs, "unfinished jobs"},
	{lateDeletes | columnChange | conflicts, "the conflict checks of stale handles"},
	{^Keeper(0), "a later cleanup"},
}

// Spared are the versions that stay although they are older than the retention.
type Spared struct {
	Count int64  `json:"spared_versions,omitzero" doc:"old enough, but needed by a tag, a branch, a clone, a job or an open handle"`
	For   string `json:"spared_for,omitzero" doc:"which of those need them, in words"`
}

// Spared counts the expired versions that stay, and says for what: "open handles", or "branches (1) and open handles (2)".
func (p *Plan) Spared() (s Spared) {
	var words, counted []string
	var named Keeper
	for _, sparer := range sparers {
		versions := p.numbers(func(v *Version) bool {
			return v.Number < p.retained && !v.Retired && v.keeper&sparer.keeper != 0 && v.keeper&named == 0
		})
		named |= sparer.keeper
		if len(versions) > 0 {
			s.Count += int64(len(versions))
			words = append(words, sparer.words)
			counted = append(counted, fmt.Sprintf("%s (%d)", sparer.words, len(versions)))
		}
	}
	if last := len(counted) - 1; last > 0 {
		words = []string{strings.Join(counted[:last], ", "), counted[last]}
	}
	s.For = strings.Join(words, " and ")
	return s
}
