package discover

import "golang.org/x/sys/unix"

// stampsChanges reports whether a folder's file system notes each change, by this machine's clock. Network and FUSE file
// systems may not.
func stampsChanges(folder string) bool {
	var disk unix.Statfs_t
	return unix.Statfs(folder, &disk) == nil && unix.ByteSliceToString(disk.Fstypename[:]) == "apfs"
}
