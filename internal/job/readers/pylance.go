package readers

import (
	_ "embed"
	"strings"
)

// pinFile is the only place that names the shipped pylance. The engine, the wheel and the scripts read it too, and
// docs/contributing/lance.md says how to move it.
//
//go:embed pylance.txt
var pinFile string

var (
	// Pylance is the release that lancemaster installs. Its workers write with no other major version.
	Pylance = strings.TrimSpace(pinFile)
	// CurrentLance is the Lance of that release. It moves with the pin, so what holds since a certain Lance is written
	// with that number instead.
	CurrentLance = measuredVersion(Pylance).Version()
)

// Major returns the major version of a release of pylance.
func Major(release string) string {
	major, _, _ := strings.Cut(release, ".")
	return major
}
