package catalog

import (
	"strings"
	"testing"
)

func TestNormalizeREST(t *testing.T) {
	const address = "https://catalog.invalid/api"
	key := Option{Key: "rest.header.x-auth", Ref: "env:KEY"}
	named := Option{Key: OptionREST, Value: address}
	all := []*Catalog{{Name: "stored", Root: address}}
	for _, c := range []struct {
		name, root string
		options    []Option
		want       string // the root and the namespace, or a part of the refusal
	}{
		{"url", address + "/", []Option{key}, "[|" + address + "]"},
		{"option", "s3://b", []Option{named}, "[s3://b|" + address + "]"},
		{"plain", "s3://b", nil, "[s3://b|]"},
		{"stored", address, nil, "[" + address + "|]"},
		{"stored", address, []Option{key}, "[|" + address + "]"},
		{"literal", address, []Option{{Key: key.Key, Value: "hunter2"}}, "secrets are not stored"},
		{"pylance", address, []Option{{Key: "header.x", Ref: key.Ref}}, "would be sent to workers"},
		{"store's", address, []Option{{Key: "headers.x", Ref: key.Ref}}, "would be sent to workers"},
		{"misspelled", address, []Option{{Key: "REST.headers.x", Ref: key.Ref}}, "is unknown"},
		{"no name", address, []Option{{Key: OptionRESTHeader, Ref: key.Ref}}, "names no HTTP header"},
		{"no url", "s3://b", []Option{key}, "needs a URL"},
		{"user", "s3://b", []Option{{Key: OptionREST, Value: "https://ann:hunter2@h"}}, "needs a URL"},
		{"http", "http://h", []Option{key}, "unencrypted"},
		{"allowed", "http://h", []Option{key, {Key: "allow_http", Value: "true"}}, "[|http://h]"},
	} {
		cat := Catalog{Name: c.name, Root: c.root, Options: c.options}
		refusal := cat.NormalizeREST(all, levelREST)
		got := "[" + cat.Root + "|" + cat.REST() + "]"
		if refusal != nil {
			got = refusal.Error()
		}
		if !strings.Contains(got, c.want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
	if (&Catalog{Root: address}).NormalizeREST(nil, levelREST-1) == nil {
		t.Error("a REST catalog is accepted beside masters that would send its key to workers")
	}
}

func TestParseLocation(t *testing.T) {
	c := Catalog{Root: "s3://b", Options: []Option{{Key: OptionDynamoDB, Value: "commits"}}}
	for location, want := range map[string]string{
		"s3a://b/t/": "s3://b/t", "s3+ddb://b/t?ddbTableName=commits": "s3://b/t", "s3+ddb://b/t?ddbTableName=other": "", "s3://b/../t": "", "t": "",
	} {
		if got, refusal := c.ParseLocation(location); got != want || (refusal != nil) != (want == "") {
			t.Errorf("%s is %q, want %q: %v", location, got, want, refusal)
		}
	}
}
