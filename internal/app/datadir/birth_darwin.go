package datadir

import (
	"os"

	"golang.org/x/sys/unix"
)

// birthTime returns when a file was created, in nanoseconds, or 0 if its file system does not tell.
func birthTime(f *os.File) int64 {
	var disk unix.Statfs_t
	if unix.Fstatfs(int(f.Fd()), &disk) != nil || unix.ByteSliceToString(disk.Fstypename[:]) != "apfs" { // on others it may change
		return 0
	}
	var info unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &info); err != nil {
		return 0
	}
	return max(info.Btim.Nano(), 0)
}
