package app

import "syscall"

// maxResident is the size of a file whose pages may stay mapped.
const maxResident = 64 << 20

// releasePages takes the pages of a file's read-only map out of the resident set, which would otherwise grow to the size
// of the file. They stay in the page cache, and the next read maps them again.
func releasePages(address uintptr, size int64) {
	if size > maxResident {
		_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, address, uintptr(size), syscall.MADV_DONTNEED) // it is advice only
	}
}
