package lance

import (
	"regexp"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/readers"
)

// Other programs leave files among the manifests: sync tools leave conflict copies, and file servers and desktops leave
// sidecar files. The engine's damage/strays.py applies the same rules, and a repair sets such files aside.

var (
	// ownManifest matches what Lance itself names a version, also a detached one, a staged one and an upload.
	ownManifest = regexp.MustCompile(`^d?\d+\.manifest($|[-#])`)
	// inVersions matches a visible file among the manifests of a table or a branch.
	inVersions = regexp.MustCompile(`^(?:tree/.+/)?_versions/([^./][^/]*)$`)
)

// skipsOtherNames is the first Lance that is measured to skip a name in which it finds no version.
var skipsOtherNames = readers.Lance(6, 0)

// IsManifestCopy reports whether a path in a table is what a sync tool or a person has made of a manifest. It may hold
// another machine's commit, so a cleanup keeps the files that it names.
func IsManifestCopy(path string) bool {
	if !strings.Contains(path, ManifestSuffix) {
		return false
	}
	name := inVersions.FindStringSubmatch(path)
	return name != nil && !ownManifest.MatchString(name[1])
}

// addOther takes in a name that is no version's. Sync tools keep the extension of a conflict copy, and hide their
// unfinished files.
func (l *LatestVersion) addOther(name string) {
	switch {
	case strings.Contains(name, "/"), ownManifest.MatchString(name):
	case strings.HasSuffix(name, ManifestSuffix) && !strings.HasPrefix(name, "."):
		l.conflictCopy = max(l.conflictCopy, name)
	default:
		l.sidecars[schemeSeenIn(name)] = name
	}
}

// schemeSeenIn returns the naming scheme that Lance sees in any name, or 0. It takes each d for that of a detached version.
func schemeSeenIn(name string) NamingScheme {
	switch {
	case strings.HasPrefix(name, "d"):
		return V2
	case !strings.HasSuffix(name, "manifest"):
		return 0
	case len(name) == v2NameLen:
		return V2
	}
	return V1
}

// conflictCopyError counts the copy as damage also where the newest Lance skips its name: the table lacks that commit.
func conflictCopyError(name string) error {
	return &Error{
		Code: ManifestDamaged, File: ManifestPath(name),
		Reason: "it is a conflict copy, such as a sync tool leaves; it may hold another machine's commit, and keep Lance from opening the table",
	}
}

// CheckStrays refuses a table with a conflict copy, and one in which the Lance of its last writer sees two naming schemes.
func (l *LatestVersion) CheckStrays(writer readers.LanceVersion) error {
	if l.conflictCopy != "" {
		return conflictCopyError(l.conflictCopy)
	}
	name := l.sidecars[V1]
	if l.newest.Scheme == V1 {
		name = l.sidecars[V2]
	}
	if name == "" || !writer.Before(skipsOtherNames) {
		return nil
	}
	return &Error{Code: ManifestDamaged, File: ManifestPath(name), Reason: "it is a file of another program, with which " + writer.String() + " cannot open the table"}
}
