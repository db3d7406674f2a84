package admission_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/admission"
)

// Whatever prevents reading a table, the refusal says what to do.
func TestDatasetRefusal(t *testing.T) {
	for code, want := range map[lance.Code]struct {
		code refuse.Code
		next string
	}{
		lance.DatasetMissing:    {refuse.CodeDatasetMissing, "catalog tables"},
		lance.ManifestDamaged:   {refuse.CodeDatasetDamaged, "lancemaster repair"},
		lance.NotLocal:          {refuse.CodeDatasetUnreadable, "--schema-contract"},
		lance.Unsupported:       {refuse.CodeDatasetUnreadable, "--schema-contract"},
		lance.Unreadable:        {refuse.CodeDatasetUnreadable, "may read"},
		lance.ColumnMissing:     {refuse.CodeColumn, "table inspect"},
		lance.ColumnAmbiguous:   {refuse.CodeColumn, "table inspect"},
		lance.ColumnUnsupported: {refuse.CodeColumn, "table inspect"},
		lance.IndexAmbiguous:    {refuse.CodeIndexExists, "drop or rename"},
	} {
		refusal, ok := refuse.As(admission.DatasetRefusal(fmt.Errorf("wrapped: %w", &lance.Error{Code: code, Reason: "why"})))
		if !ok || refusal.Code != want.code || !strings.Contains(refusal.Message, "why") || !strings.Contains(refusal.Next, want.next) {
			t.Errorf("%s: %+v", code, refusal)
		}
	}
	if other := errors.New("the caller's context ended"); admission.DatasetRefusal(other) != other { //nolint:errorlint // the very same
		t.Error("another error is changed")
	}
}
