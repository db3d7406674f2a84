package discover

import (
	"time"

	"golang.org/x/sys/unix"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Two changes within a tick of the file system's clock can get the same time. Some count whole seconds.
const fineTick, coarseTick = 100 * time.Millisecond, 2 * time.Second

// stamp tells one state of a file or a folder from all later ones. No program can set the time of the last change.
type stamp struct {
	device, inode uint64
	changed       int64 // nanoseconds since 1970
}

// stampOf does not follow a link. It is zero for one, and for what cannot be seen.
func stampOf(path string) stamp {
	var info unix.Stat_t
	if unix.Lstat(path, &info) != nil || info.Mode&unix.S_IFMT == unix.S_IFLNK {
		return stamp{}
	}
	return stamp{device: uint64(info.Dev), inode: info.Ino, changed: info.Ctim.Nano()} //nolint:unconvert,gosec,nolintlint // the types differ by system
}

// settledAt reports whether each change since a time would have given another stamp.
func (s stamp) settledAt(at time.Time) bool {
	tick := fineTick
	if s.changed%int64(time.Second) == 0 {
		tick = coarseTick
	}
	return s != stamp{} && time.Unix(0, s.changed).Add(tick).Before(at)
}

// proof shows that a local table still has the same subfolders and the same newest version, for less than reading it costs.
type proof struct {
	manifest string   // the path of the newest one
	stamps   [3]stamp // of the table's folder, that of its versions, and that manifest
}

// prove returns the proof for what was read of a table from some time on, if there is one.
func prove(in tablefs.Folder, manifest string, began time.Time) (p proof, ok bool) {
	local, onDisk := in.(tablefs.Dir)
	if !onDisk || manifest == "" || !stampsChanges(string(local)) {
		return proof{}, false
	}
	p = proof{manifest: manifest, stamps: stampsOf(local, manifest)}
	for _, s := range p.stamps {
		if !s.settledAt(began) || s.device != p.stamps[0].device {
			return proof{}, false
		}
	}
	return p, true
}

func (p proof) isValid(in tablefs.Folder) bool {
	local, onDisk := in.(tablefs.Dir)
	return onDisk && stampsOf(local, p.manifest) == p.stamps
}

func stampsOf(d tablefs.Dir, manifest string) [3]stamp {
	return [3]stamp{stampOf(string(d)), stampOf(string(d) + "/" + lance.VersionsDir), stampOf(string(d) + "/" + manifest)}
}
