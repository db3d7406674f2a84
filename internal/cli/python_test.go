package cli

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/output"
)

func TestAWrongPythonGetsItsCauseAndANextStep(t *testing.T) {
	var out, errs strings.Builder
	args := []string{"up", t.TempDir(), "--listen", "127.0.0.1:0", "--python", "/no/python"}

	status := Run(t.Context(), args, nil, output.Streams{Out: &out, Err: &errs})

	const want = "lancemaster: cannot run the Python /no/python: no such file or directory\nnext: leave out --python"
	if status != exit.Failed || !strings.Contains(errs.String(), want) {
		t.Errorf("got %d: %s", status, &errs)
	}
}

func TestAnErrorWithSeveralCausesKeepsItsOwnWords(t *testing.T) {
	first, second := errors.New("first"), errors.New("second")

	parts := exit.Parts(errors.Join(first, fmt.Errorf("%w and %w; do this", first, second)))

	if got := fmt.Sprintf("%q", parts); got != `["first" "first and second; do this"]` {
		t.Errorf("got %s", got)
	}
}
