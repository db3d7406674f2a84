package config

import "runtime/debug"

// Version is the version of this source tree. It ends in -dev between releases, which is valid in both semver and PEP 440.
// .make/base.mk and pyproject.toml read this line. It is a variable so that a packager can add a suffix with the linker's -X.
var Version = "0.9.0-dev"

// Build says what this binary was built from.
type Build struct {
	Version  string `json:"version"`
	Revision string `json:"revision"` // the commit, "unknown" outside a checkout
	Modified bool   `json:"modified"` // the checkout had uncommitted changes
	Go       string `json:"go"`
}

// BuildInfo returns the version, with what the Go toolchain recorded about the build.
func BuildInfo() Build {
	b := Build{Version: Version, Revision: "unknown", Go: "unknown"}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return b
	}
	b.Go = info.GoVersion
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	return b
}
