package inspect

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// retiredPrefix begins the name of a manifest whose version a cleanup has removed, and whose files it has yet to delete.
// The engine's maintenance/retirement.py explains that.
const retiredPrefix = lance.VersionsDir + "/retired."

// AsRetired reports whether a file is the manifest of a retired version.
func AsRetired(f tablefs.Entry) (Manifest, bool) {
	number, found := strings.CutPrefix(f.Path, retiredPrefix)
	if !found {
		return Manifest{}, false
	}
	name, ok, err := lance.ParseManifestName(number + lance.ManifestSuffix)
	return Manifest{f, name}, ok && err == nil
}

// ListWithRetired lists all versions that a cleanup can still keep for a clone, ascending.
func ListWithRetired(ctx context.Context, in tablefs.Folder) (list []Manifest, err error) {
	err = in.Walk(ctx, lance.VersionsDir+"/", func(f tablefs.Entry) bool {
		if m, ok := AsManifest(f); ok {
			list = append(list, m)
		} else if m, ok := AsRetired(f); ok {
			list = append(list, m)
		}
		return true
	})
	return ByVersion(list), err
}

// ByVersion sorts manifests in place, ascending.
func ByVersion(list []Manifest) []Manifest {
	slices.SortFunc(list, func(a, b Manifest) int { return cmp.Compare(a.Version, b.Version) })
	return list
}
