package redaction_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/redaction"
)

func TestAFilterIsNeitherPrintedNorHashed(t *testing.T) {
	request := intake.Submission{Mutation: mutation.Erase, Table: "lake/train", Where: "owner = 'ada'"}
	var printed strings.Builder
	fmt.Fprintf(&printed, "%v %+v %#v %q", request, request, request, request.Where)
	slog.New(slog.NewJSONHandler(&printed, nil)).Info("submitted", "where", request.Where)
	if strings.Contains(printed.String(), "ada") {
		t.Errorf("the filter is printed: %s", &printed)
	}
	other := request
	other.Where = "owner = 'bob'"
	if intake.RequestHash(request) != intake.RequestHash(other) {
		t.Error("the hash in the journal tells filters apart")
	}
}

func TestWhichFiltersGoWithAJob(t *testing.T) {
	for _, c := range []struct {
		kind    mutation.Kind
		where   redaction.Filter
		refusal string
	}{
		{mutation.Erase, "id = 1", ""},
		{mutation.Compact, "", ""},
		{mutation.Compact, "id = 1", "FIND and ERASE only"},
		{mutation.Find, " \r\n", "empty"},
		{mutation.Erase, redaction.Filter(strings.Repeat("1", redaction.MaxFilter+1)), "more than"},
		{mutation.Erase, "name = '\xe9'", "UTF-8"},
	} {
		refusal := c.where.Check(c.kind)
		if (refusal == nil) != (c.refusal == "") || refusal != nil && !strings.Contains(refusal.Message, c.refusal) {
			t.Errorf("%s with %d bytes: got %v, want %q", c.kind, len(c.where), refusal, c.refusal)
		}
	}
	if authz.RoleFor(mutation.Find) != authz.RoleSubmit || authz.RoleFor(mutation.Erase) != authz.RoleSubmit {
		t.Error("a lesser role than submit may give a filter")
	}
}
