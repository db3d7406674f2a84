package worker

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// totalMemory returns how many bytes this process and its children can have.
func totalMemory() (int64, error) {
	var machine unix.Sysinfo_t
	if err := unix.Sysinfo(&machine); err != nil {
		return 0, err
	}
	return min(int64(machine.Totalram)*int64(machine.Unit), cgroupMemory(os.DirFS("/"))), nil
}

// cgroupMemory returns the lowest memory limit of this process's cgroup and those above it, in cgroup v1 or v2.
// A container may have its own group at the top of the mount, whatever its path says; the walk ends there too.
func cgroupMemory(root fs.FS) int64 {
	lowest := int64(math.MaxInt64)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, own, _ := strings.Cut(rest, ":")
		file := "memory.max"
		if slices.Contains(strings.Split(controllers, ","), "memory") {
			file = "memory.limit_in_bytes"
		}
		for dir, below := path.Join("/", own), ""; dir != below; dir, below = path.Dir(dir), dir {
			text, _ := fs.ReadFile(root, path.Join("sys/fs/cgroup", controllers, dir, file))
			if limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil { // else "max"
				lowest = min(lowest, limit)
			}
		}
	}
	return lowest
}

// memoryOf returns the anonymous resident bytes of a process and its descendants, since --python may be a wrapper; 0 is not known.
// Mapped files, such as libraries, do not count: the kernel takes their pages back, and how many it maps depends on the machine.
func memoryOf(pid int) int64 {
	var mapped, resident, ofFiles int64
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if _, err := fmt.Sscan(string(text), &mapped, &resident, &ofFiles); err != nil {
		return 0
	}
	used := (resident - ofFiles) * int64(os.Getpagesize())
	text, _ = os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid))
	for field := range strings.FieldsSeq(string(text)) {
		if id, err := strconv.Atoi(field); err == nil {
			used += memoryOf(id)
		}
	}
	return used
}

// preferAsVictim asks the kernel to kill this process, and not the application, when memory runs out all the same.
func preferAsVictim(pid int) { _ = write(fmt.Sprintf("/proc/%d", pid), "oom_score_adj", "1000") }
