package catalog

import (
	"cmp"
	"fmt"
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
		refusal := cat.NormalizeREST(all)
		got := "[" + cat.Root + "|" + cat.REST() + "]"
		if refusal != nil {
			got = refusal.Error()
		}
		if !strings.Contains(got, c.want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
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

func TestFollowAndOAuth(t *testing.T) {
	const address = "https://catalog.invalid/api"
	named := Option{Key: OptionREST, Value: address}
	follow := func(value string) Option { return Option{Key: OptionRESTFollow, Value: value} }
	client, secret := Option{Key: OptionOAuthClient, Value: "me"}, Option{Key: OptionOAuthSecret, Ref: "env:SECRET"}
	all := []*Catalog{{Name: "stored", Root: address, Options: []Option{follow("true"), named}}}
	for _, c := range []struct {
		name, root string
		options    []Option
		want       string // the root and whether it follows, or a part of the refusal
	}{
		{"url", address, nil, "[|true]"},
		{"declined", address, []Option{follow("false")}, "[|false]"},
		{"by hand", "s3://b", []Option{named}, "[s3://b|false]"},
		{"later", "s3://b", []Option{follow("true"), named}, "[s3://b|true]"},
		{"stored", address, []Option{client, secret, follow("true"), named}, "[" + address + "|true]"},
		{"stored", address, []Option{named}, "[|false]"},
		{"maybe", address, []Option{follow("yes")}, "true or false"},
		{"half", address, []Option{client}, "a client ID and its secret"},
		{"twice", address, []Option{client, secret, {Key: OptionRESTHeader + "authorization", Ref: "env:KEY"}}, "sets the header"},
		{"http", "http://h", []Option{client, secret}, "unencrypted"},
		{"issuer", address, []Option{client, secret, {Key: OptionOAuthURI, Value: "http://h/token"}}, "unencrypted"},
		{"user", address, []Option{client, secret, {Key: OptionOAuthURI, Value: "https://ann:hunter2@h"}}, "without a user"},
	} {
		cat := Catalog{Name: c.name, Root: c.root, Options: c.options}
		refusal := cat.NormalizeREST(all)
		got := fmt.Sprintf("[%s|%t]", cat.Root, cat.Follows())
		if refusal != nil {
			got = refusal.Error()
		}
		if !strings.Contains(got, c.want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}

}

func TestByURL(t *testing.T) {
	at := func(address string) Option { return Option{Key: OptionREST, Value: address} }
	all := []*Catalog{
		{Name: "folder", Root: "s3://b"},
		{Name: "part", Options: []Option{at("https://h/api")}},
		{Name: "whole", Options: []Option{{Key: OptionRESTFollow, Value: "true"}, at("https://h/api/")}},
		{Name: "deeper", Options: []Option{at("https://h/api/v2")}},
	}
	for address, want := range map[string]string{
		"https://h/api": "whole ", "https://h/api/a%23/t.lance": "whole whole/a#/t.lance", "https://h/api/v2/t": "deeper deeper/t", "https://h/apis": " ", "s3://b/t": " ",
	} {
		c, name := ByURL(all, address)
		if got := cmp.Or(c, &Catalog{}).Name + " " + name; got != want {
			t.Errorf("%s: got %q, want %q", address, got, want)
		}
	}
}
