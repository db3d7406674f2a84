package lance

import (
	"cmp"
	"context"
	"slices"
	"strings"
)

// retiredPrefix begins the name of a manifest whose version a cleanup has removed, and whose files it has yet to delete.
// The engine's maintenance/retirement.py explains that.
const retiredPrefix = versionsDir + "/retired."

func asRetired(f entry) (manifest, bool) {
	number, found := strings.CutPrefix(f.path, retiredPrefix)
	if !found {
		return manifest{}, false
	}
	name, ok, err := parseManifestName(number + manifestSuffix)
	return manifest{f, name}, ok && err == nil
}

// listWithRetired lists all versions that a cleanup can still keep for a clone, ascending.
func listWithRetired(ctx context.Context, in folder) (list []manifest, err error) {
	err = in.walk(ctx, versionsDir+"/", func(f entry) bool {
		if m, ok := asManifest(f); ok {
			list = append(list, m)
		} else if m, ok := asRetired(f); ok {
			list = append(list, m)
		}
		return true
	})
	return byVersion(list), err
}

func byVersion(list []manifest) []manifest {
	slices.SortFunc(list, func(a, b manifest) int { return cmp.Compare(a.version, b.version) })
	return list
}
