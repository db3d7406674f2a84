package web_test

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

func TestARemovedRuleNamesItsJobs(t *testing.T) {
	b := open(t, authz.RoleAdmin)
	b.put(rule.Rule{Tables: "lake/**", KeepVersions: rule.UsualRetention})
	s := intake.Submission{Actor: job.ActorSystem, Table: "lake/behind", Mutation: mutation.Compact, Origin: job.Origin{Rule: "lake/**"}}
	if _, err := b.master.Config.Submit(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	b.see("/rules/edit?tables=lake/**", http.StatusOK)
	b.send("/do/forget", url.Values{"tables": {"lake/**"}}, http.StatusOK, "stopped job 1", "no rule asks")
}
