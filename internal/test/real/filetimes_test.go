//go:build real

package real

import "testing"

func TestACleanupDeletesWhatWasAnnouncedWhateverTheFileTimes(t *testing.T) {
	t.Parallel()
	for _, times := range []string{"kept", "reset", "epoch", "future", "shuffled"} {
		t.Run(times, func(t *testing.T) {
			t.Parallel()
			f := newSharedFolder(t, times)

			f.says(0, "now: 8 versions", "run", "--keep-versions", "7d", "--dry-run")
			f.says(0, "in 8 versions", "run", "--keep-versions", "7d")
		})
	}
}
