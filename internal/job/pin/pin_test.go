package pin

import (
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

func TestNames(t *testing.T) {
	for name, valid := range map[string]bool{
		"a": true, "run-42": true, "v1.0_b": true, strings.Repeat("a", 128): true, strings.Repeat("a", 129): false,
		"": false, ".a": false, "a.": false, "-a": false, "a..b": false, "a.lock": false, "a/b": false, "é": false, "a\n": false,
	} {
		if refusal := CheckName(name); (refusal == nil) != valid {
			t.Errorf("%q: %v", name, refusal)
		}
	}
}

func TestWhichRequestsFitWhichJobs(t *testing.T) {
	const hour = times.Duration(time.Hour)
	for _, c := range []struct {
		kind    mutation.Kind
		request Request
		want    string
	}{
		{mutation.Pin, Request{Name: "a", For: hour, Tag: "b"}, ""},
		{mutation.Pin, Request{Name: "a"}, "a name and a duration"},
		{mutation.Pin, Request{For: hour}, "cannot be the name"},
		{mutation.Pin, Request{Name: "a", For: -hour}, "from 1s to"},
		{mutation.Pin, Request{Name: "a", For: times.Forever}, "from 1s to"},
		{mutation.Pin, Request{Name: "a", For: hour, Tag: "../b"}, "cannot be the name"},
		{mutation.Pin, Request{Name: "a", For: hour, Tag: "b", Version: 1}, "both a version and a tag"},
		{mutation.Pin, Request{Name: "a", For: hour, Version: -1}, "begin at 1"},
		{mutation.Pin, Request{Name: "a", For: hour, Force: true}, "UNPIN only"},
		{mutation.Unpin, Request{}, ""},
		{mutation.Unpin, Request{Name: "a", Force: true}, ""},
		{mutation.Unpin, Request{Force: true}, "cannot be the name"},
		{mutation.Unpin, Request{Name: "a", For: hour}, "only the name"},
		{mutation.Compact, Request{}, ""},
		{mutation.Compact, Request{Name: "a"}, "PIN and UNPIN only"},
	} {
		if refusal := c.request.CheckJob(c.kind); (refusal == nil) != (c.want == "") || refusal != nil && !strings.Contains(refusal.Message, c.want) {
			t.Errorf("%s with %+v: %v", c.kind, c.request, refusal)
		}
	}
}
