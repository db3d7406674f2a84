package web_test

import (
	"net/url"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

func TestAPersonsFailedJobIsAFindingOfItsTable(t *testing.T) {
	b := open(t, authz.RoleAdmin)
	create := url.Values{"table": {"file://" + b.root + "/typed.lance"}, "column": {"id"}}
	b.send("/do/create", create, 200, "<h1>Job 1")
	b.attempt(job.Complete{Code: job.OutcomeRefused.Code(), Outcome: job.OutcomeRefused, Message: "it would not build"})

	b.see("/tables/lake/typed", 200, `<a href="/jobs/1">Job 1</a>: `, "it would not build")
}

func TestPagesSayWhatARuleOfLearnDoes(t *testing.T) {
	b := open(t, authz.RoleAdmin)
	seen := usage.Seen{Learned: []rule.Use{{Column: "vec", Metrics: []string{"l2"}}, {Column: "id", Key: true}}}
	anonymous := job.Header{At: b.header().At, Actor: job.ActorAnonymous}
	b.master.Must(t, job.Observe{Header: anonymous, Reports: []usage.Report{{Seen: seen, Table: "lake/indexed", ID: "1"}}, Adopt: []string{"lake/indexed"}})
	b.awaitRead("indexed")

	b.see("/rules", 200, "on vec, id", "follows from <code>lancemaster learn</code>")
	b.lacks("by anonymous", "anonymous added", "existing and learned")
	b.see("/rules", 200, "all, no compaction")
}
