//go:build !linux

package app

func releasePages(uintptr, int64) {}
