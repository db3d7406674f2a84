//go:build !nextlevel

package job

// later has the fields that the next feature level adds: none in this build.
type later struct{}
