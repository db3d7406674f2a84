// Package long marks the tests that `make test` has no time for. `make test-full` runs them, and so does the verdict.
package long

import "testing"

// Test skips a test under -short. It is for those that take more than about a second of CPU time.
func Test(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("it is long; make test-full runs it")
	}
}
