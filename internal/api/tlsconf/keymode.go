package tlsconf

import (
	"io/fs"
	"os"
)

// keyMode is who may read a key file.
type keyMode struct {
	mode       fs.FileMode
	ofRoot     bool // root owns it, so that it can only be given to us through its group
	ofOwnGroup bool // its group is one of this process's
}

// openToOthers reports whether anyone but this process's user and root has access to the key. Kubernetes (fsGroup)
// leaves a key with root and lets a group of this process read it. That counts as closed: root decides who else is in
// the group.
func (k keyMode) openToOthers() bool {
	allowed := fs.FileMode(0o700)
	if k.ofRoot && k.ofOwnGroup {
		allowed = 0o740
	}
	return k.mode&^allowed != 0
}

// OpenToOthers judges the file of any secret as that of a key.
func OpenToOthers(path string) bool { return lookAtKey(path).openToOthers() }

// lookAtKey returns nothing if the file is gone: reading it reports that.
func lookAtKey(path string) keyMode {
	info, err := os.Stat(path)
	if err != nil {
		return keyMode{}
	}
	k := keyMode{mode: info.Mode().Perm()}
	k.ofRoot, k.ofOwnGroup = owners(info)
	return k
}
