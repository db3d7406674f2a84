package readers

import (
	_ "embed"
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
)

// CompatibilityJSON is what `make compatibility` has measured of LanceDB's releases. The worker's engine reads it too.
//
//go:embed compatibility.json
var CompatibilityJSON string

// Compatibility is that table.
type Compatibility struct {
	Pylance  string           // whose jobs were measured
	Releases []LanceDBRelease // the oldest first
	Findings []Finding
}

// LanceDBRelease is a version of Lance, with the releases of LanceDB that have it. One of the two may be missing.
type LanceDBRelease struct {
	LanceDB      string // for Python
	Node         string // @lancedb/lancedb, or vectordb, which has the same numbers
	Lance        measuredVersion
	Flags        struct{ Reader, Writer uint64 } // the feature flags that it accepts
	ChecksMetric bool                            `json:"checks_metric"` // a query for another metric does not use an index

	FailsAfterCompaction []string `json:"fails_after_compaction"` // the writes that do not retry if a compaction commits first
}

// Finding says that a job harms applications up to a version of Lance, on tables that have all of the features.
type Finding struct {
	Job      string         // build, optimize, compact, compact_unindexed or cleanup
	Type     indextype.Type // empty: whatever indexes the table has
	Features Features
	UpTo     measuredVersion `json:"up_to"`
	Symptoms []string
	// SharedFrom is the oldest Lance whose own create_index or optimize() has the same faults. Empty: none is known to.
	SharedFrom measuredVersion `json:"shared_from"`
}

// sharedBy reports whether a reader's own call would do no better than the job.
func (f Finding) sharedBy(reader LanceVersion) bool {
	return f.SharedFrom != "" && reader >= f.SharedFrom.Version()
}

// measuredVersion is a version as the table spells it. LanceVersion reads its text with the help of the table.
type measuredVersion string

// Version returns it as a number.
func (m measuredVersion) Version() LanceVersion {
	major, rest, _ := strings.Cut(strings.TrimPrefix(string(m), "lance-"), ".")
	minor, _, _ := strings.Cut(rest, ".")
	number := func(digits string) int32 {
		n, _ := strconv.ParseInt(digits, 10, 32) // a test reads each
		return int32(n)
	}
	return Lance(number(major), number(minor))
}

// Unreleased stands for the Lance that will fix what the newest one still gets wrong.
const Unreleased LanceVersion = math.MaxInt32

var measured = readCompatibility()

func readCompatibility() (c Compatibility) {
	if err := json.Unmarshal([]byte(CompatibilityJSON), &c); err != nil {
		panic("compatibility.json: " + err.Error())
	}
	return c
}

// Measured returns the table.
func Measured() Compatibility {
	return Compatibility{measured.Pylance, slices.Clone(measured.Releases), slices.Clone(measured.Findings)}
}

// Since returns the first Lance that is known to be free of the finding. An application may run any Lance from its
// oldest reader on, so it does not help that a still older one is free of it, too.
func (f Finding) Since() LanceVersion {
	for _, r := range measured.Releases {
		if r.Lance.Version() > f.UpTo.Version() {
			return r.Lance.Version()
		}
	}
	return Unreleased
}
