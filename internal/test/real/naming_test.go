//go:build real && linux

package real

import (
	"os"
	"testing"
)

func TestATableWithBothNamingSchemesGetsItsNextStep(t *testing.T) {
	t.Parallel()
	tb := newTable(t, 100, nil)
	tb.writeHistories()
	kept := tb.folder + "/kept.lance"
	const short, long = "/_versions/7.manifest", "/_versions/18446744073709551608.manifest"
	must(t, os.Rename(kept+long, kept+short))
	const step = "7.manifest to 18446744073709551608.manifest"

	tb.answers(3, "verify "+kept, step)
	tb.answers(3, "repair --yes "+kept, step)
	tb.answers(3, "run "+tb.folder, step)

	must(t, os.Rename(kept+short, kept+long))
	tb.answers(0, "verify "+kept)
}
