package lance

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

const (
	VersionsDir    = "_versions"
	ManifestSuffix = ".manifest"
	// v2NameLen is twenty digits and the suffix. No version that fits an i64
	// needs twenty digits in V1, so the length alone tells the schemes apart.
	v2NameLen = 20 + len(ManifestSuffix)
	// MaxVersionFiles bounds one listing.
	MaxVersionFiles = 1_000_000
)

// NamingScheme is how a dataset names its manifests.
type NamingScheme int

const (
	// V1 names a manifest by its version.
	V1 NamingScheme = iota + 1
	// V2 names it by 2^64-1 minus its version, in twenty digits.
	V2
)

func (s NamingScheme) String() string {
	switch s {
	case V1:
		return "V1"
	case V2:
		return "V2"
	}
	return "unknown naming scheme " + strconv.Itoa(int(s))
}

// Manifest returns the file name of a version.
func (s NamingScheme) Manifest(version int64) string {
	if s == V2 {
		return fmt.Sprintf("%020d%s", math.MaxUint64-uint64(version), ManifestSuffix)
	}
	return strconv.FormatInt(version, 10) + ManifestSuffix
}

// ManifestName is one decoded file name.
type ManifestName struct {
	Name    string
	Version int64
	Scheme  NamingScheme
}

// ParseManifestName decodes a file name. Other names than digits and the suffix give ok = false: detached versions,
// which begin with d, temporary files, and the hint file. Digits that decode to no version are an error: with such a
// name present, the latest version is not certain.
func ParseManifestName(name string) (m ManifestName, ok bool, err error) {
	digits, found := strings.CutSuffix(name, ManifestSuffix)
	if !found || digits == "" || strings.Trim(digits, "0123456789") != "" {
		return ManifestName{}, false, nil
	}
	m = ManifestName{Name: name, Scheme: V1}
	n, parseErr := strconv.ParseUint(digits, 10, 64)
	if len(name) == v2NameLen {
		m.Scheme = V2
		n = math.MaxUint64 - n
	}
	if parseErr != nil || n == 0 || n > math.MaxInt64 {
		return m, true, &Error{
			Code: ManifestDamaged, File: ManifestPath(name),
			Reason: fmt.Sprintf("the %v file name stands for no version between 1 and 2^63-1", m.Scheme),
		}
	}
	m.Version = int64(n)
	return m, true, nil
}

// ManifestPath is the file's place within the dataset. The name could be anything, so it is cut to fit into a message.
func ManifestPath(name string) string { return VersionsDir + "/" + safetext.ShortEscape(name) }

// LatestVersion picks the newest manifest out of a listing, one name at a time.
type LatestVersion struct {
	newest, twin ManifestName // twin: another name of the newest version
	seen         [V2 + 1]string
	names        int
	conflictCopy string
	sidecars     [V2 + 1]string // by the scheme that Lance sees in their names
}

// Add takes in the next name.
func (l *LatestVersion) Add(name string) error {
	if l.names++; l.names > MaxVersionFiles {
		return &Error{Code: Unsupported, Reason: fmt.Sprintf("%s/ holds more than %d files", VersionsDir, MaxVersionFiles)}
	}
	m, ok, err := ParseManifestName(name)
	if err != nil {
		return err
	}
	if !ok {
		l.addOther(name)
		return nil
	}
	l.seen[m.Scheme] = name
	switch {
	case m.Version > l.newest.Version:
		l.newest, l.twin = m, ManifestName{}
	case m.Version == l.newest.Version:
		l.twin = m
	}
	return nil
}

// Result returns the newest manifest; ok is false when there was none.
func (l *LatestVersion) Result() (m ManifestName, ok bool, err error) {
	if l.conflictCopy != "" && l.newest.Version == 0 {
		return m, false, conflictCopyError(l.conflictCopy)
	}
	if l.seen[V1] != "" && l.seen[V2] != "" {
		return m, false, l.mixedSchemes()
	}
	if l.twin.Version != 0 {
		return m, false, &Error{Code: ManifestDamaged, Reason: fmt.Sprintf(
			"%s and %s both stand for version %d", ManifestPath(l.newest.Name), ManifestPath(l.twin.Name), l.newest.Version)}
	}
	return l.newest, l.newest.Version != 0, nil
}

// mixedSchemes advises a renaming by hand, since Lance does not open the latest version in order to migrate it.
func (l *LatestVersion) mixedSchemes() error {
	short, _, _ := ParseManifestName(l.seen[V1]) // Add has parsed it
	shown := safetext.ShortEscape(short.Name)
	step := fmt.Sprintf("in %s/, give each N.manifest its 20-digit name, 2**64-1-N: rename %s to %s", VersionsDir, shown, V2.Manifest(short.Version))
	return &Error{
		Code: Unsupported, Reason: fmt.Sprintf("%s/ mixes the V1 and V2 naming schemes (%s and %s)", VersionsDir, shown, l.seen[V2]),
		Step: remedy.Do(step),
	}
}
