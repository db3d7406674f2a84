package indextype

import (
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

const (
	// UsualLimit is that of the queries by which every vector index is measured.
	UsualLimit = 10
	// MaxLimit is the largest limit of a query under which recall is measured.
	MaxLimit = 100
	// MaxLimits are the smallest and the largest one of an application.
	MaxLimits = 2
)

// OtherLimits returns those of an application's limits that need a measurement of their own, in ascending order.
func OtherLimits(limits []int64) (others []int64) {
	for _, limit := range slices.Compact(slices.Sorted(slices.Values(limits))) {
		if limit != UsualLimit {
			others = append(others, limit)
		}
	}
	return others
}

// LimitWords names limits in a sentence: "limit 1 and 50".
func LimitWords(limits []int64) string {
	numbers := make([]string, len(limits))
	for i, limit := range limits {
		numbers[i] = strconv.FormatInt(limit, 10)
	}
	return "limit " + strings.Join(numbers, " and ")
}

// checkLearned refuses what a rule has learned of queries on a job that cannot use it.
func (g Goal) checkLearned(m mutation.Kind) *refuse.Refusal {
	if g.Calls != nil && !m.Builds() {
		return refuse.Invalid("only a build is tried on the application's calls")
	}
	if !m.Builds() && (g.ExactDistances || len(g.Limits) > 0 && m != mutation.Check) {
		return refuse.Invalid("%s takes no limits or distance ranges", m)
	}
	return nil
}

func checkLimits(limits []int64) *refuse.Refusal {
	if len(limits) > MaxLimits || slices.ContainsFunc(limits, func(limit int64) bool { return limit < 1 || limit > MaxLimit }) {
		return refuse.Invalid("limits takes the smallest and the largest one, from 1 to %d", MaxLimit)
	}
	return nil
}

// Estimates reports whether a vector index of this type computes its distances from compressed vectors.
func (t Type) Estimates() bool { return t.IsVector() && !strings.HasSuffix(string(t), "FLAT") }
