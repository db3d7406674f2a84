package worker

import (
	"errors"
	"syscall"

	"golang.org/x/sys/unix"
)

// attributes make a child lead a process group. When its worker dies, it sees its standard input close, and ends.
func attributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

func awaitEnd(int) bool { return false }

func keepCapabilities() (restore func()) { return func() {} }

func preferAsVictim(int) {}

func memoryOf(pid int) int64 { return memoryByPS(pid) }

func totalMemory() (int64, error) {
	total, err := unix.SysctlUint64("hw.memsize")
	return int64(total), err
}

type limits struct{}

type group struct{}

func newLimits(int64, float64) (*limits, error) { return nil, errors.New("only Linux has cgroups") }

func (*limits) group() (*group, error) { return nil, nil }
func (*group) add(int) error           { return nil }
func (*group) outOfMemory() bool       { return false }
func (*group) remove() error           { return nil }
