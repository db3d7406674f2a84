package readers

import (
	_ "embed"
	"encoding/json"
	"slices"
	"strings"
)

// FormatsJSON is what the engine's tests/test_formats.py has measured of the pinned pylance. The engine reads it too.
//
//go:embed formats.json
var FormatsJSON string

var formats = func() (f struct {
	Flags    []int            // bits
	Data     []string         // versions of the file format
	Unstable []string         // those of them that each release changes
	Indexes  map[string]int32 // the newest version of each type, by the message that holds its details
}) {
	if err := json.Unmarshal([]byte(FormatsJSON), &f); err != nil {
		panic("formats.json: " + err.Error())
	}
	return f
}()

// AcceptedFlags returns the feature flags that the pinned pylance accepts.
func AcceptedFlags() (flags uint64) {
	for _, bit := range formats.Flags {
		flags |= 1 << bit
	}
	return flags
}

// AcceptsData reports whether the pinned pylance reads a version of the file format, such as 2.1.
func AcceptsData(version string) bool { return slices.Contains(formats.Data, version) }

// IsUnstable reports whether each release of Lance changes a version of the file format, under the same name.
func IsUnstable(version string) bool { return slices.Contains(formats.Unstable, version) }

// NewestIndex returns the last version of a type of index that the pinned pylance reads, if it knows that type.
func NewestIndex(details string) (version int32, known bool) {
	for name, newest := range formats.Indexes { //order: at most one matches
		if strings.EqualFold(name, details) {
			return newest, true
		}
	}
	return 0, false
}

// IsNewer reports whether the version is of a later major release than the pinned pylance, so that nothing is measured of it.
func (v LanceVersion) IsNewer() bool { return v/lanceMajor > CurrentLance/lanceMajor }
