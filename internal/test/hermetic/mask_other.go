//go:build !linux

package hermetic

// Go unblocks the signals that end a process by itself, and only tests for Linux send others.
func unblockSignals() error { return nil }
