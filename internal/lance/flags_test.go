package lance

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/readers"
)

// Otherwise the master would ask for an upgrade on tables that its own workers can write.
func TestTheReaderKnowsEachFlagOfThePinnedPylance(t *testing.T) {
	if unknown := readers.AcceptedFlags() &^ understood; unknown != 0 {
		t.Errorf("pylance accepts %s; see what that changes in a manifest, and add it to `understood`", flagNames(unknown))
	}
}
