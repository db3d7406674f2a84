package datadir

import (
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

const zfsMagic = 0x2fc12fc1

// keepBirthTimes are the file systems on which a birth time never changes. Over SMB or FUSE it may, and each start would
// then pass for a restore.
var keepBirthTimes = []int64{
	unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, zfsMagic, unix.TMPFS_MAGIC, unix.OVERLAYFS_SUPER_MAGIC,
}

// birthTime returns when a file was created, in nanoseconds, or 0 if its file system does not tell.
func birthTime(f *os.File) int64 {
	var disk unix.Statfs_t
	if unix.Fstatfs(int(f.Fd()), &disk) != nil || !slices.Contains(keepBirthTimes, int64(disk.Type)) { //nolint:unconvert // the types differ by system
		return 0
	}
	var info unix.Statx_t
	err := unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_BTIME, &info)
	if err != nil || info.Mask&unix.STATX_BTIME == 0 {
		return 0
	}
	return time.Unix(info.Btime.Sec, int64(info.Btime.Nsec)).UnixNano()
}
