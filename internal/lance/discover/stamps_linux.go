package discover

import "golang.org/x/sys/unix"

const zfsMagic = 0x2fc12fc1

// stampsChanges reports whether a folder's file system notes each change, by this machine's clock. Network and FUSE file
// systems may not.
func stampsChanges(folder string) bool {
	var disk unix.Statfs_t
	if unix.Statfs(folder, &disk) != nil {
		return false
	}
	switch disk.Type {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.TMPFS_MAGIC, unix.OVERLAYFS_SUPER_MAGIC, zfsMagic:
		return true
	}
	return false
}
