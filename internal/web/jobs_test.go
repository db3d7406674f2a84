package web_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/settings"
)

func TestFailures(t *testing.T) {
	b := open(t, authz.RoleAdmin)
	failed := job.Complete{
		Code: job.CodeResourceRejected, Outcome: job.OutcomeRefused,
		Message: "file://" + b.root + "/typed.lance/data/01000011010011010101110055fc554fc1b0b261d7bfbaf42e.lance is <locked>",
	}
	b.send("/do/create", url.Values{"table": {"lake/typed"}, "column": {"id"}}, 200)
	b.attempt(failed)
	for _, id := range []string{"1", "2"} {
		b.send("/do/retry", url.Values{"job": {id}, "request_id": {"retry" + id}}, 200, "pending")
		b.attempt(failed)
	}
	b.send("/do/retry", url.Values{"job": {"2"}, "request_id": {"retry2"}}, 200, "<h1>Job 3", `class="state bad">failed`, "<dt>Duration</dt><dd>1.0 s")
	story, protocol, _ := strings.Cut(b.page, `<details id="protocol">`)
	for _, code := range []string{"PRE_INVOCATION", "CHILD_REAPED"} {
		if strings.Contains(story, code) || !strings.Contains(protocol, code) {
			t.Errorf("%s is not only among the details:\n%s", code, b.page)
		}
	}
	b.send("/do/create", url.Values{"table": {"lake/typed"}, "column": {"title"}}, 200)
	b.send("/do/cancel", url.Values{"job": {"4"}}, 200, `class="state ">cancelled`)

	for _, path := range []string{"/", "/jobs", "/jobs?state=failed", "/jobs?search=YPE", "/jobs?search=id_i", "/jobs?table=ype", "/jobs?table=lake/ty", "/jobs?table=lake/typed", "/tables/lake/typed"} {
		b.see(path, 200, "#3</span>", "3 times", ">data/01000011…f42e.lance is &lt;locked&gt;", "Retry job 3")
		b.lacks("#2</span>", "Retry job 4", "PRE_INVOCATION")
	}
	b.see("/jobs?search=nothing", 200, "No job matches")
}

func TestEqualAttemptsAreFolded(t *testing.T) {
	b := open(t, authz.RoleAdmin)
	b.master.Must(t, job.ChangeSettings{Header: b.header(), Values: []settings.Value{{Name: "job.max_attempts", Value: "9"}}})
	b.send("/do/create", url.Values{"table": {"lake/typed"}, "column": {"id"}}, 200)
	for _, why := range []string{"out of memory", "out of memory", "out of memory", "the worker was stopped"} {
		b.attempt(job.Complete{Code: job.CodeResourceRejected, MayRetry: true, Message: why})
	}
	b.see("/jobs/1", 200, ">retrying<", "<b>Attempts 1 to 3 on worker 1, 3.0 s</b>: out of memory", "<b>Attempt 4 on worker 1, 1.0 s</b>: the worker was stopped")
}

func TestOneCheckAtATime(t *testing.T) {
	b := open(t, authz.RoleAdmin)
	b.send("/do/check", url.Values{"table": {"lake/indexed"}, "index": {"Vec_IvfPq"}, "back": {"/tables/lake/indexed"}}, 200, ">checking<", `"Check id_btree" disabled`)
	b.send("/do/check", url.Values{"table": {"lake/indexed"}, "index": {"id_btree"}}, 409)
	b.send("/do/cancel", url.Values{"job": {"1"}}, 200)
	b.see("/tables/lake/indexed", 200, `"Check id_btree">`)
}
