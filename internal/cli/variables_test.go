package cli

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/cli/output"
)

func TestUnknownVariablesAreNamedWithoutTheirValues(t *testing.T) {
	env := []string{"LANCEMASTER_PASSWORD=hunter2", "LANCEMASTER_COLOUR=required", "LANCEMASTER_ADDR=127.0.0.1:1", "LANCEMASTER_PORT=1"}
	for _, command := range []string{"config show", "worker --engine none"} {
		var out, errs strings.Builder
		Run(t.Context(), strings.Fields(command), env, output.Streams{Out: &out, Err: &errs})
		if said := errs.String(); strings.Count(said, "warning:") != 2 || !strings.Contains(said, "LANCEMASTER_PASSWORD") ||
			!strings.Contains(said, "LANCEMASTER_COLOUR") || strings.Contains(said, "hunter2") {
			t.Errorf("%s: %s", command, said)
		}
	}
}
