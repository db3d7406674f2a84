// Package readers knows the versions of Lance, and which job harms an application that runs which of them. That is
// measured by `make compatibility`.
package readers

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// LanceVersion is a release of the Lance library, without its patch number. Later releases compare greater. Zero means
// that it is not known.
type LanceVersion int32

const lanceMajor = 1000

// Lance returns the version major.minor.
func Lance(major, minor int32) LanceVersion { return LanceVersion(major*lanceMajor + minor) }

// AncientLance stands for a release that is older than all that were measured.
const AncientLance LanceVersion = 1

var versionText = regexp.MustCompile(`^\s*(@lancedb/lancedb|node|vectordb|lancedb|pylance|lance)?[-=@: ]*[v^~]?(\d{1,3})(?:\.(\d{1,3}))?(?:\.(\d{1,3}))?(?:[-+a-z][-.\w]*)?\s*$`)

// UnmarshalText reads a library and its version, such as lancedb-0.30.0, node-0.15.0, @lancedb/lancedb@0.15.0,
// pylance==3.0.1 or lance-3.
func (v *LanceVersion) UnmarshalText(text []byte) error {
	m := versionText.FindStringSubmatch(safetext.Lower(string(text)))
	if m == nil || m[1] == "" {
		return fmt.Errorf("%.40q does not name a library and its version; write it like lancedb-0.30.0 for Python, node-0.26.2 for LanceDB's Node client, or lance-3.0", text)
	}
	number := func(i int) int32 {
		n, _ := strconv.ParseInt(m[i], 10, 32) // a part that is left out is 0
		return int32(n)
	}
	major := number(2)
	minor := number(3)
	patch := number(4)
	*v = AncientLance
	if strings.HasSuffix(m[1], "lance") {
		*v = max(*v, Lance(major, minor))
		return nil
	}
	if m[1] == "node" && major > 0 {
		return fmt.Errorf("%.40q looks like the version of Node.js; give that of the package @lancedb/lancedb, like node-0.26.2", text)
	}
	// A release between two measured ones counts as the one before it.
	for _, r := range measured.Releases {
		release := r.Node
		if m[1] == "lancedb" {
			release = r.LanceDB
		}
		if release != "" && slices.Compare(numbers(release), []int32{major, minor, patch}) <= 0 {
			*v = r.Lance.Version()
		}
	}
	return nil
}

func numbers(release string) []int32 {
	n := make([]int32, 3)
	_, _ = fmt.Sscanf(release, "%d.%d.%d", &n[0], &n[1], &n[2]) // a test reads each
	return n
}

// MarshalText writes the version like lance-3.0.
func (v LanceVersion) MarshalText() ([]byte, error) { return []byte("lance-" + v.Number()), nil }

// Number is major.minor.
func (v LanceVersion) Number() string { return fmt.Sprintf("%d.%d", v/lanceMajor, v%lanceMajor) }

// String names the version for people, most of whom know only their lancedb's.
func (v LanceVersion) String() string {
	if v == Unreleased {
		return "a future Lance"
	}
	for _, r := range measured.Releases {
		if r.Lance.Version() == v {
			return fmt.Sprintf("Lance %s (%s)", v.Number(), r.names())
		}
	}
	return "Lance " + v.Number()
}

func (r LanceDBRelease) names() string {
	switch {
	case r.LanceDB == "":
		return "Node client " + r.Node
	case r.Node == "", r.Node == r.LanceDB:
		return "lancedb " + r.LanceDB
	}
	return fmt.Sprintf("lancedb %s, Node client %s", r.LanceDB, r.Node)
}

// ChecksMetricSince is the first Lance from which on a query for another metric does not use an index.
func ChecksMetricSince() (since LanceVersion) {
	for _, r := range slices.Backward(measured.Releases) {
		if !r.ChecksMetric {
			break
		}
		since = r.Lance.Version()
	}
	return since
}

// IgnoresMetric reports whether the version answers a query from an index that is for another metric.
func (v LanceVersion) IgnoresMetric() bool { return v.Before(ChecksMetricSince()) }

// OtherMetricEffect says what happens to queries that name another metric than the index's.
func (v LanceVersion) OtherMetricEffect() string {
	if v.IgnoresMetric() {
		return "get the index's distances all the same with Lance " + v.Number()
	}
	return "bypass the index"
}

// Before reports whether the version is known, and older than another.
func (v LanceVersion) Before(other LanceVersion) bool { return v != 0 && v < other }

// Older returns the older of two versions, or the one that is known.
func Older(a, b LanceVersion) LanceVersion {
	if b == 0 || a.Before(b) {
		return a
	}
	return b
}
