//go:build unix

package hermetic

import "syscall"

func resetUmask() { syscall.Umask(0o022) }
