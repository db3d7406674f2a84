//go:build !unix

package hermetic

func resetUmask() {}
